/** Backups through the real rclone, to Azurite, to an SFTP server and to a local remote. */
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  utimesSync,
  watch,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, type TestContext, test, vi } from "vitest";
import { getPiecesFolder } from "#agent/backup/pieces/piece-format.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { openDestination } from "#backup/backup-store.ts";
import { requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { etcd35, QUORATE, requireBoth, requireFound } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { checkDestination } from "#test/unit/backup/destination-contract.ts";
import { azurite, openLocalRemote, type Remote, rclone, startAzurite, startSftp } from "./rclone-remotes.ts";

const MIB = 1024 * 1024;
const STORE_MODULE = join(import.meta.dirname, "../../../../src/backup/backup-store.ts");

/** Starts a server, and gives this process the variables for it. */
async function openRemote(
  context: TestContext,
  kind: "Azurite" | "SFTP" | "a local remote",
): Promise<Remote & { lab: Lab; program: string }> {
  const [lab, program] = openLab(context, rclone);
  let remote = openLocalRemote(lab, program);
  if (kind === "Azurite") remote = await startAzurite(lab, program, requireFound(context, azurite));
  if (kind === "SFTP") remote = await startSftp(lab, program);
  for (const [name, value] of Object.entries(remote.env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  return { ...remote, lab, program };
}

async function listNames(location: string, prefix = "cluster-"): Promise<string[]> {
  const names = [];
  for await (const { name } of (await openDestination(location)).list(prefix)) names.push(name);
  return names;
}

/** A process that has ended may stay a zombie, if nobody reaps orphans. */
function isRunning(pid: number): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z ");
  } catch {
    return false;
  }
}

test.for(selectRows(["Azurite", "SFTP"], ["a local remote"]))(
  "%s keeps small and large files as every destination must",
  async (kind, context) => {
    const { location } = await openRemote(context, kind);
    for (const bytes of [200_000, 17 * MIB]) await checkDestination(await openDestination(location), bytes);
    expect(await listNames(location)).toEqual([]);
  },
);

test.for(selectRows(["SFTP"], ["Azurite", "a local remote"]))(
  "%s shows no file if the writer is killed and rclone outlives it",
  async (kind, context) => {
    const { lab, location, program } = await openRemote(context, kind);
    // Without setpriv on the PATH, rclone survives, and takes the end of its input for the end of the file.
    const PATH = join(lab.dir, "bin");
    mkdirSync(PATH);
    symlinkSync(program, join(PATH, "rclone"));
    await killDuringUpload(lab, location, { PATH });
    expect(await listNames(location)).toEqual([]);
    expect(await lab.ok(program, ["lsf", location.replace("rclone:", "")])).toMatch(
      /^cluster-a\.\w+\.partial$/,
    );
  },
);

test("rclone ends with a killed writer, even if it hangs", async (context) => {
  const { lab, location } = await openRemote(context, "a local remote");
  await killDuringUpload(lab, location, {}, (pid) => {
    process.kill(pid, "SIGSTOP");
    lab.onClose(() => isRunning(pid) && process.kill(pid, "SIGKILL"));
  });
  expect(await listNames(location)).toEqual([]);
});

test("a small file is also written under another name first, in case rclone itself is killed", async (context) => {
  const { lab, location } = await openRemote(context, "a local remote");
  const folder = join(lab.dir, "backups");
  mkdirSync(folder);
  const watcher = watch(folder);
  lab.onClose(() => watcher.close());
  const firstChange = once(watcher, "change");
  await (await openDestination(location)).put("cluster-a", [Buffer.alloc(MIB)]);
  expect(await firstChange).toEqual(["rename", expect.stringMatching(/\.partial$/)]);
});

/** Kills a process that has given rclone a part of a file, and waits until that rclone has ended. */
async function killDuringUpload(
  lab: Lab,
  location: string,
  env: Record<string, string>,
  beforeKill?: (rclonePid: number) => void,
): Promise<void> {
  const script = `
    const { openDestination } = await import(${JSON.stringify(STORE_MODULE)});
    async function* content() {
      yield Buffer.alloc(${17 * MIB});
      console.log("midway");
      await new Promise(() => undefined);
    }
    await (await openDestination(${JSON.stringify(location)})).put("cluster-a", content());`;
  const writer = lab.start("writer", process.execPath, ["--input-type=module", "-e", script], { env });
  await writer.waitForOutput(/^midway$/m);
  const { children } = writer;
  expect(children).toHaveLength(1);
  for (const pid of children) beforeKill?.(pid);
  await writer.stop("SIGKILL");
  await eventually("rclone has ended", () => Promise.resolve(!children.some(isRunning) || undefined));
}

test("a backup removes the unfinished backups of an earlier day, and no other file", async (context) => {
  const { lab, location } = await openRemote(context, "a local remote");
  const folder = join(lab.dir, "backups");
  mkdirSync(folder);
  const kept = ["cluster-new.12345678.partial", "cluster-old", "other.12345678.partial"];
  for (const name of [...kept, "cluster-old.12345678.partial"]) {
    writeFileSync(join(folder, name), "x");
    if (!name.includes("new")) utimesSync(join(folder, name), 1e9, 1e9);
  }
  await (await openDestination(location)).put("cluster-a", [Buffer.from("x")]);
  expect(readdirSync(folder).toSorted()).toEqual(["cluster-a", ...kept]);
});

test("a missing container, an unknown remote and a wrong signature are errors, not empty listings", async (context) => {
  const { location, env } = await openRemote(context, "Azurite");
  await expect(listNames("rclone:store:typo/etcd")).rejects.toThrow("container store:typo does not exist");
  await expect(listNames("rclone:typo:backups")).rejects.toThrow("didn't find section in config file");
  vi.stubEnv("RCLONE_CONFIG_STORE_USE_EMULATOR", "false");
  vi.stubEnv(
    "RCLONE_CONFIG_STORE_SAS_URL",
    `${env["RCLONE_CONFIG_STORE_ENDPOINT"]}/backups?sv=2020-10-02&sr=c&sp=rl&se=2099-01-01&sig=hunter2`,
  );
  await expect(listNames(location)).rejects.toThrow(/^(?!.*hunter2).*(?:403|Authorization)/);
});

test("a wrong login to an SFTP server is an error, not an empty listing", async (context) => {
  const { location } = await openRemote(context, "SFTP");
  vi.stubEnv("RCLONE_CONFIG_STORE_USER", "wrong");
  await expect(listNames(location)).rejects.toThrow("unable to authenticate");
});

test("the registry's backup to a remote must be encrypted", async (context) => {
  const { lab, location } = await openRemote(context, "a local remote");
  const { output } = await lab.run(QUORATE, ["registry", "backup", "--to", location]);
  expect(output).toContain("must be encrypted");
  expect(existsSync(join(lab.dir, "backups"))).toBe(false);
});

test("a cluster backs up to Azurite, and is restored from there", async (context) => {
  const [etcd] = requireFound(context, requireBoth(etcd35, azurite));
  const { lab, location } = await openRemote(context, "Azurite");
  const cluster = await Fleet.open(lab, etcd, 1);
  const env = { QUORATE_BACKUP_TO: location, QUORATE_BACKUP_PIECE_INTERVAL: "1s", QUORATE_BACKUP_KEEP: "1" };
  const [member] = await cluster.found({ name: "a", env });

  await member.program.waitForOutput(/saved a backup/);
  for (const value of ["before", "after"]) await cluster.put(member, "key", value);
  const from = `--backup-from=${location}`;
  await expect
    .poll(() => cluster.succeed("backup", "list", from), { timeout: 60_000, interval: SLOW_POLL_MS })
    .toMatch(/ 1 +20\S+Z +3$/m);
  expect(await cluster.succeed("up", "--revision=2", from, `--exec=${QUORATE} ctl get key`)).toContain(
    "key\nbefore",
  );
  const countPieces = async (): Promise<number> => {
    const folder = getPiecesFolder(deriveBackupKeys(requireJoinUrl(cluster.joinUrl).key));
    return (await listNames(location, folder)).length;
  };
  expect(await countPieces()).toBeGreaterThan(0);
  await cluster.succeed("restore", "--revision=2", "--yes", from);
  expect(await cluster.get(member, "key")).toBe("before");

  // The old chain goes with its backup, once the new cluster has one of its own.
  await expect.poll(countPieces, { timeout: 60_000, interval: SLOW_POLL_MS }).toBe(0);
});
