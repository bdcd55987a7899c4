/** The work of `MachineDisk` that runs in child processes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, truncateSync } from "node:fs";
import { createServer, type IncomingMessage, type RequestListener, type Server } from "node:http";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { runJob } from "#agent/backup/jobs/run-job.ts";
import { LEFT_KEY } from "#agent/rules/membership/cluster-keys.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { getFreePort } from "#test/support/ports.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { buildPut } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import { KEY, NEW_CLUSTER, openDisk, RUNNING, storeMember } from "./backup/jobs/stored-machine.ts";

const HISTORY = { applied: [{ put: buildPut("a") }], pending: [{ put: buildPut(LEFT_KEY, "a1") }] };
const TARGET = { cluster: NEW_CLUSTER, revision: 2e12 };
const LISTING = { location: "s3://bucket", keys: deriveBackupKeys(KEY), limit: 1 };

async function startBucket(respond: RequestListener = () => {}): Promise<Server> {
  const port = await getFreePort();
  const server = createServer(respond).listen(port, "127.0.0.1");
  await once(server, "listening");
  vi.stubEnv("AWS_ENDPOINT_URL", `http://127.0.0.1:${port}`);
  for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION"]) vi.stubEnv(name, "test");
  onTestFinished(() => {
    vi.unstubAllEnvs();
    server.close().closeAllConnections();
  });
  return server;
}

test("nothing is built from the data of a running member", async () => {
  const { location } = await storeMember(HISTORY);
  const lock = lockDataDir(location.dataDir);
  onTestFinished(() => lock.release());
  const building = openDisk(location).build({ ...TARGET, source: { type: "data" } }, RUNNING);
  await expect(building).rejects.toMatchObject({ name: "EnvironmentError", code: "data_dir_in_use" });
});

test("another cluster restores a stopped member's backup with only its keys, and rejects it once it is damaged", async () => {
  const backupTo = createTemporaryFolder();
  await openDisk({ ...(await storeMember(HISTORY)).location, backupTo }).backUpStopped(
    { generation: 1, revision: 2 },
    RUNNING,
  );
  const [name = ""] = readdirSync(backupTo);
  const disk = openDisk({ dataDir: createTemporaryFolder(), openKey: () => new TokenKey() });
  const origin = { location: backupTo, keys: deriveBackupKeys(KEY) };
  expect(await disk.listBackups(undefined, RUNNING)).toBeUndefined();
  expect(await disk.listBackups(origin, RUNNING)).toMatchObject([
    { name, generation: 1, revision: 2, lastEntry: { term: 2, index: 3 } },
  ]);
  await disk.fetchBackup(name, origin, RUNNING);
  expect(await disk.build({ ...TARGET, source: { type: "backup" } }, RUNNING)).toEqual(["a1"]);

  truncateSync(join(backupTo, name), 1000);
  await expect(disk.fetchBackup(name, origin, RUNNING)).rejects.toMatchObject({
    name: "RefusedError",
    code: "backup_damaged",
  });
  expect(readdirSync(backupTo)).toEqual([name]);
});

test.for([150, Number.POSITIVE_INFINITY])("a listing of %d MB fails only its own job", async (megabytes) => {
  const chunk = Buffer.from("<Contents><Key>cluster-</Key></Contents>".repeat(25_000));
  function* list(): Generator<string | Buffer> {
    yield "<ListBucketResult>";
    for (let sent = 0; sent < megabytes; sent += 1) yield chunk;
    yield "</ListBucketResult>";
  }
  await startBucket((_request, response) => pipeline(list(), response, () => {}));
  await expect(runJob("listBackups", LISTING, RUNNING)).rejects.toThrow("is longer than 4194304 bytes");
});

test("a job that uses too much memory is killed", async () => {
  await startBucket();
  // This is less than any Node process needs.
  await expect(runJob("listBackups", LISTING, RUNNING, { memoryMib: 48 })).rejects.toThrow(
    "exceeded its limit of 48 MiB",
  );
});

test("a job that only waits is killed", async () => {
  await startBucket();
  const listing = runJob("listBackups", LISTING, RUNNING, { stallMs: 500 });
  await expect(listing).rejects.toThrow("has made no progress for 0.5 s");
});

test("a listing for a recovery goes on while the bucket keeps sending pages", async () => {
  const untilMs = performance.now() + 13_000;
  const files = "<Contents><Key>cluster-</Key></Contents>".repeat(1000);
  await startBucket((_request, response) => {
    const more = `<IsTruncated>${performance.now() < untilMs}</IsTruncated>`;
    setTimeout(() => response.end(`<ListBucketResult>${more}${files}</ListBucketResult>`), 1000);
  });
  const disk = openDisk({ dataDir: createTemporaryFolder(), backupTo: "s3://bucket" });
  expect(await disk.listBackups(undefined, RUNNING)).toEqual([]);
});

test("an abort ends a job that waits for a bucket", async () => {
  const bucket = await startBucket();
  const stop = new AbortController();
  bucket.once("request", () => stop.abort(new Error("stopped")));
  await expect(runJob("listBackups", LISTING, stop.signal)).rejects.toThrow("stopped");
});

test("a job dies with its agent", async () => {
  // The bucket trickles its response, so that the job's own timeouts do not end the job.
  const bucket = await startBucket((_request, response) => {
    const timer = setInterval(() => response.write(" "), 100);
    response.once("close", () => clearInterval(timer));
  });
  const script = `import { runJob } from "#agent/backup/jobs/run-job.ts";
    await runJob("listBackups", ${JSON.stringify(LISTING)}, new AbortController().signal);`;
  const agent = spawn(process.execPath, ["--input-type=module", "--eval", script], { stdio: "inherit" });
  onTestFinished(() => void agent.kill("SIGKILL"));
  const [{ socket }] = (await once(bucket, "request")) as [IncomingMessage];
  agent.kill("SIGKILL");
  await new Promise((resolve) => socket.once("close", resolve));
  expect(socket.destroyed).toBe(true);
});
