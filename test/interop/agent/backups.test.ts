/** Members back up to a real S3 server, and etcd's own tools restore the result. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { openDestination } from "#agent/backup/open-destination.ts";
import { checkDestination } from "#test/agent/backup/destination-contract.ts";
import {
  both,
  type EtcdBinaries,
  etcd35,
  etcd36,
  etcd37,
  etcdutl,
  findProgram,
  QUORATE,
} from "#test/support/lab/binaries.ts";
import { allHealthy, allReady, etcdctl, READY, startMember } from "#test/support/lab/etcd.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { type S3Server, seaweedfs, startS3 } from "#test/support/lab/s3.ts";
import { freePort } from "#test/support/ports.ts";
import { asNode, reported, underJoin } from "./under-join.ts";

const SAVED = /saved a backup/;

/** Prefers the etcdutl that came with this etcd. */
function utilityOf({ etcd }: EtcdBinaries, other: string): string {
  const own = findProgram("etcdutl", [dirname(etcd)]);
  return own.type === "found" ? own.value : other;
}

/** Imitates the instance metadata service of EC2. @returns the variables that leave a client with only these credentials. */
async function asInstance(lab: Lab, { env }: S3Server): Promise<Record<string, string>> {
  const role = JSON.stringify({
    AccessKeyId: env.AWS_ACCESS_KEY_ID,
    SecretAccessKey: env.AWS_SECRET_ACCESS_KEY,
    Token: "",
    Expiration: new Date(Date.now() + 86_400_000),
  });
  const server = createServer(({ url }, response) => response.end(url?.endsWith("/role") ? role : "role"));
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  lab.onClose(() => server.close());
  const endpoint = `http://127.0.0.1:${port}`;
  return {
    HOME: lab.dir,
    AWS_ACCESS_KEY_ID: "",
    AWS_SECRET_ACCESS_KEY: "",
    AWS_EC2_METADATA_SERVICE_ENDPOINT: endpoint,
  };
}

/** `quorate join` reads the first spelling, and `quorate node` the second. */
function settings(prefix: "QUORATE" | "ETCD", to: string): Record<string, string> {
  return { [`${prefix}_BACKUP_TO`]: to, [`${prefix}_BACKUP_INTERVAL`]: "1s", [`${prefix}_BACKUP_KEEP`]: "3" };
}

test.for([
  ["3.5", etcd35],
  ["3.6", etcd36],
  ["3.7", etcd37],
] as const)(
  "etcd %s backs up to S3, also after a member's death, and etcdutl restores the backup",
  async ([, found], context) => {
    const [lab, [[etcd, utility], weed]] = openLab(context, both(both(found, etcdutl), seaweedfs));
    const [service, s3] = await Promise.all([Quorate.start(lab), startS3(lab, weed)]);
    const [joinUrl, to] = [await service.newSignedToken(), `${s3.bucket}/etcd/`];
    const env = { ...s3.env, ...settings("QUORATE", to) };
    const members = await Promise.all(
      ["a", "b", "c"].map((name) => startMember(lab, underJoin(etcd, joinUrl), { name, flags: [], env })),
    );
    await allReady(members);
    const first = await Promise.any(members.map((it) => it.program.says(SAVED).then(() => it)));
    await reported(joinUrl, "a", "b", "c");
    await first.program.stop("SIGKILL");

    const survivors = members.filter((it) => it !== first);
    await allHealthy(survivors);
    const urls = survivors.map(({ clientUrl }) => clientUrl);
    const put = await etcdctl(lab, etcd, urls, "3", "put", "key", "after the death", "-w", "json");
    const { revision } = (JSON.parse(put) as { header: { revision: number } }).header;
    const backup = (...args: string[]): Promise<string> =>
      lab.ok(QUORATE, ["backup", "--from", to, "--discovery", joinUrl, ...args], { env: s3.env });
    const newest = /^TIME +SIZE +GENERATION +REVISION\n20\S+Z +\S+ \w+ +1 +(\d+)$/m;
    await eventually(
      "a backup has the write",
      async () => Number(newest.exec(await backup())?.[1]) >= revision || undefined,
      SLOW_POLL_MS,
    );
    // Retention would otherwise remove the backup between its listing and its download.
    for (const { program } of members) await program.stop("SIGKILL");

    const [file, dataDir] = [join(lab.dir, "snapshot.db"), join(lab.dir, "restored")];
    expect(await backup(file)).toMatch(/^Backup of 20\S+Z saved at /);
    await lab.ok(utilityOf(etcd, utility), ["snapshot", "restore", file, "--data-dir", dataDir]);
    const restored = await startMember(lab, etcd, { name: "default", dataDir, flags: [] });
    await restored.program.says(READY);
    expect(await etcdctl(lab, etcd, [restored.clientUrl], "3", "get", "", "--prefix")).toBe(
      "key\nafter the death",
    );
  },
);

test("a bucket takes files in parts, keeps nothing of a failed upload, and holds the encrypted registry", async (context) => {
  const [lab, weed] = openLab(context, seaweedfs);
  const s3 = await startS3(lab, weed);
  for (const [name, value] of Object.entries(s3.env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  await checkDestination(await openDestination(`${s3.bucket}/a b/c`), 17 * 1024 * 1024);
  expect(await s3.send("GET", "/backups?uploads=")).not.toContain("<Upload>");

  const data = join(lab.dir, "data");
  const flags = ["--listen-http=http://127.0.0.1:0", "--listen-dns=", "--data-dir", data];
  await lab.start("quorate", QUORATE, ["serve", ...flags]).says(/ready to serve/);
  const save = ["backup", "--data-dir", data, "--to", s3.bucket, "--keep=1"];
  expect(await lab.run(QUORATE, save)).toMatchObject({
    code: 2,
    output: expect.stringContaining("must be encrypted") as string,
  });
  const env = { QUORATE_SECRET: randomBytes(32).toString("hex") };
  await lab.ok(QUORATE, save, { env });
  const denied = await lab.run(QUORATE, save, { env: { ...env, AWS_SECRET_ACCESS_KEY: "wrong" } });
  expect(denied).toMatchObject({
    code: 1,
    output: expect.stringMatching(/cannot store a backup: s3:.*signature/) as string,
  });
  const file = join(lab.dir, "registry.db");
  const instance = { ...env, ...(await asInstance(lab, s3)) };
  await lab.ok(QUORATE, ["backup", "--from", s3.bucket, file], { env: instance });
  expect(await lab.ok(QUORATE, ["registry", "copy", "--from", file, "--to", join(lab.dir, "new")])).toContain(
    "verified",
  );
});

test("a node's failed backup shows in the report without its path, and a full database is still backed up", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const joinUrl = await (await Quorate.start(lab)).newSignedToken(1);
  const to = join(lab.dir, "backups");
  writeFileSync(to, "not a directory");
  const node = await startMember(lab, asNode(etcd, joinUrl), {
    name: "a",
    flags: [],
    env: settings("ETCD", to),
  });
  await node.program.says(/the backup failed.*ENOTDIR/);
  const report = () => reported(joinUrl, "a");
  const { reason } = await eventually(
    "the report has the failure",
    async () => (await report()).backupFailure,
  );
  expect(reason).toBe("a cannot list the backups; see its log");

  const { id } = (await report()).members[0] ?? {};
  const alarm = JSON.stringify({ action: "ACTIVATE", alarm: "NOSPACE", memberID: `${BigInt(`0x${id}`)}` });
  await lab.ok("curl", ["-fsS", `${node.clientUrl}/v3/maintenance/alarm`, "-d", alarm]);
  rmSync(to);
  await node.program.says(SAVED);
  await eventually("the report has a backup, and no failure", async () => {
    const { backupFailure, lastBackup } = await report();
    return backupFailure === undefined ? lastBackup : undefined;
  });
  await node.program.stop("SIGTERM");
  expect(readdirSync(to)).toContainEqual(expect.stringMatching(/^cluster-.*-g1-r1-.*\.backup$/));
});
