/** A real S3 server as a destination, and a member's failed backups. test/e2e/agent/recovery restores backups. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { openDestination } from "#backup/backup-store.ts";
import { etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { startMember } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { awaitFindings, expectExit } from "#test/support/lab/fleet/operator.ts";
import { waitForReport, withAgentAndNode } from "#test/support/lab/fleet/under-join.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { type S3Server, seaweedfs, startS3 } from "#test/support/lab/s3.ts";
import { getFreePort } from "#test/support/ports.ts";
import { checkDestination } from "#test/unit/backup/destination-contract.ts";

const SAVED = /saved a backup/;

/** Imitates the instance metadata service of EC2. @returns the variables that leave a client with only these credentials. */
async function fakeEc2Metadata(lab: Lab, { env }: S3Server): Promise<Record<string, string>> {
  const role = JSON.stringify({
    AccessKeyId: env.AWS_ACCESS_KEY_ID,
    SecretAccessKey: env.AWS_SECRET_ACCESS_KEY,
    Token: "",
    Expiration: new Date(Date.now() + 86_400_000),
  });
  const server = createServer(({ url }, response) => response.end(url?.endsWith("/role") ? role : "role"));
  const port = await getFreePort();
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

test("a bucket takes files in parts, keeps nothing of a failed upload, and holds the encrypted registry", async (context) => {
  const [lab, weed] = openLab(context, seaweedfs);
  const s3 = await startS3(lab, weed);
  for (const [name, value] of Object.entries(s3.env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  await checkDestination(await openDestination(`${s3.bucket}/a b/c`), 17 * 1024 * 1024);
  expect(await s3.send("GET", "/backups?uploads=")).not.toContain("<Upload>");

  const data = join(lab.dir, "data");
  const flags = ["--listen-http=http://127.0.0.1:0", "--listen-dns=", "--data-dir", data];
  await lab.start("quorate", QUORATE, ["serve", ...flags]).waitForOutput(/ready to serve/);
  const save = ["registry", "backup", "--data-dir", data, "--to", s3.bucket, "--keep=1"];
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
  const instance = { ...env, ...(await fakeEc2Metadata(lab, s3)) };
  await lab.ok(QUORATE, ["registry", "backup", "--backup-from", s3.bucket, file], { env: instance });
  expect(await lab.ok(QUORATE, ["registry", "copy", "--from", file, "--to", join(lab.dir, "new")])).toContain(
    "verified",
  );
});

test("a node's failed backup shows in the report without its path, and a full database is still backed up", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const joinUrl = await (await Quorate.start(lab)).newSignedToken(1);
  const to = join(lab.dir, "backups");
  writeFileSync(to, "not a directory");
  const node = await startMember(lab, withAgentAndNode(etcd, joinUrl), {
    name: "a",
    flags: [],
    env: { QUORATE_BACKUP_TO: to, QUORATE_BACKUP_INTERVAL: "2s", QUORATE_MANAGE_SPACE: "false" },
  });
  await node.program.waitForOutput(/the backup failed.*ENOTDIR/);
  const report = () => waitForReport(joinUrl, "a");
  const reason = await eventually(
    "the report has the failure",
    async () => observe(await report()).health?.backupFault,
  );
  expect(reason).toBe("the last backup failed on a");

  const { id } = (await report()).members[0] ?? {};
  const alarm = JSON.stringify({ action: "ACTIVATE", alarm: "NOSPACE", memberID: `${BigInt(`0x${id}`)}` });
  await lab.ok("curl", ["-fsS", `${node.clientUrl}/v3/maintenance/alarm`, "-d", alarm]);
  rmSync(to);
  await node.program.waitForOutput(SAVED);
  await eventually("the report has a backup, and no failure", async () => {
    const { health, lastBackup } = observe(await report());
    return health?.backupFault === undefined ? lastBackup : undefined;
  });
  await node.program.stop("SIGTERM");
  expect(readdirSync(to)).toContainEqual(expect.stringMatching(/^cluster-.*-g1-r1-.*\.backup$/));
});

test("a member with data starts although --backup-to only looks like a destination, and status fails", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1, { tls: "none" });
  const [a] = await cluster.found("a");
  await cluster.put(a, "key", "kept");
  const to = `${cluster.backups}  # hourly`;
  await a.restart({ env: { QUORATE_BACKUP_TO: to } });
  await awaitFindings(cluster, ["backup_failed"]);
  for (const command of ["status", "backup now"])
    expectExit(await cluster.operate(command), 1, /the comment would be part of the name/);
  expect(await cluster.get(a, "key")).toBe("kept");
  expect(existsSync(to)).toBe(false);
});
