/** The parts of rclone's destination that need no rclone. test/e2e/agent/recovery/rclone-backups.test.ts uses the real one. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { BACKUP_FLAGS } from "#agent/backup/schedule-flags.ts";
import { isRemote } from "#backup/backup-flags.ts";
import { openDestination, toBackupError } from "#backup/backup-store.ts";
import { Rclone } from "#backup/rclone.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { parseFlags } from "#lib/flags/parse.ts";

const parse = (location: string): string =>
  parseFlags({ Backups: BACKUP_FLAGS }, [`--backup-to=${location}`], {}).values.backupTo.location;

/** Replaces rclone with a shell script, or makes it missing. */
function fakeRclone(script?: string): Rclone {
  const folder = mkdtempSync(join(tmpdir(), "quorate-rclone-"));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  if (script !== undefined)
    writeFileSync(join(folder, "rclone"), `#!/bin/sh\nPATH=/usr/bin:/bin\n${script}\n`, { mode: 0o755 });
  vi.stubEnv("PATH", folder);
  return new Rclone("azure", new AbortController().signal);
}

test.for(["rclone:azure:backups/etcd", "rclone:my-sftp.1:/srv/a b,c=d", "rclone:home:"])(
  "--backup-to accepts %s as a remote location",
  (location) => {
    expect(parse(location)).toBe(location);
    expect(isRemote(location)).toBe(true);
  },
);

test.for([
  "rclone::sftp,ssh='sh -c hunter2':backups",
  'rclone:azure,key="a:b hunter2":backups',
  "rclone::local:/etc",
  "rclone:--config=hunter2:backups",
  "rclone:-v:backups",
  "rclone:/var/backups",
  "rclone:azure",
  "rclone:azure:backups/../other",
  "rclone:azure:a\nb",
  "RCLONE:azure:backups",
])("neither the flag nor the destination accepts %j, or repeats its options", async (location) => {
  for (const attempt of [Promise.resolve(location).then(parse), openDestination(location)]) {
    const message = await attempt.then(() => "accepted", getErrorMessage);
    expect(message).toContain("expected ");
    expect(message).not.toContain("hunter2");
  }
});

test("a missing rclone is reported with a way to install it", async () => {
  await expect(fakeRclone().run(["lsf"])).rejects.toThrow(/cannot find .*"rclone".*apt install rclone/);
});

test("rclone inherits its own variables, but none of our secrets", async () => {
  const rclone = fakeRclone("env");
  for (const name of ["QUORATE_JOIN_URL", "ETCDCTL_PASSWORD", "ETCD_DISCOVERY", "RCLONE_CONFIG_AZURE_KEY"])
    vi.stubEnv(name, "hunter2");
  expect((await rclone.run(["lsf"])).match(/\w+(?==hunter2)/g)).toEqual(["RCLONE_CONFIG_AZURE_KEY"]);
});

test("an error has the last entry of rclone's log in one line, without the signature of a URL", async () => {
  const log = [
    "2026/01/31 08:00:00 NOTICE: Config file not found",
    "2026/01/31 08:00:00 CRITICAL: HEAD https://example.com/backups?sv=1&sig=hunter2",
    "--------",
    "RESPONSE 403",
  ];
  const rclone = fakeRclone(`echo '${log.join("\n")}' >&2; exit 1`);
  await expect(rclone.run(["lsf"])).rejects.toMatchObject({
    problem: "rclone lsf: HEAD https://example.com/backups RESPONSE 403",
  });
});

test("an rclone that writes too much is killed", async () => {
  await expect(fakeRclone("exec yes").run(["lsf"], { bytesMax: 1000 })).rejects.toThrow(
    "more than 1000 bytes",
  );
});

test("an rclone that hangs is killed", async () => {
  await expect(fakeRclone("exec sleep 600").run(["lsf"], { timeoutMs: 50 })).rejects.toThrow("no progress");
});

test("an upload fails if rclone exits without reading all of it, whatever its exit code", async () => {
  const input = Readable.from([Buffer.alloc(8_000_000), Buffer.alloc(8_000_000)]);
  await expect(fakeRclone("exit 0").run(["rcat"], { input })).rejects.toThrow("exit code 0");
});

test("a name that a crypt remote just accepts gets a temporary name that it accepts too", async () => {
  fakeRclone(
    `case $1 in backend) echo {} ;; rcat) cat > /dev/null; [ $(basename "$2" | wc -c) -le 144 ] ;; esac`,
  );
  const destination = await openDestination("rclone:crypt:backups");
  await expect(destination.put("cluster-".padEnd(143, "x"), [Buffer.of(1)])).resolves.toBeUndefined();
});

test("a long error keeps the reason at its end", () => {
  const cause = new Error(`rclone rcat: open /${"x".repeat(900)}: file name too long`);
  expect(toBackupError("store a backup", "here", cause).reason).toMatch(
    /^here: rclone rcat: .{0,300} too long$/,
  );
});
