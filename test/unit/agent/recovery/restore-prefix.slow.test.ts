/** The command, the agent's previews and their jobs, with a real member and real backups in this process. */

import { readdirSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { backUpRunning } from "#agent/backup/jobs/backup-jobs.ts";
import { runBackupJob, runJob } from "#agent/backup/jobs/run-job.ts";
import { BackupPreviews } from "#agent/recovery/backup-previews.ts";
import { restorePrefix } from "#agent/recovery/restore-prefix.ts";
import type { AgentApi } from "#agent/rules/agent-api.ts";
import type { ListedBackup, MemberStatus } from "#agent/rules/machine-status.ts";
import type { BackupOrigin } from "#agent/rules/recovery/recovery-request.ts";
import { createAbortableClock } from "#agent/system/abort.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { createUnavailableError } from "#etcd-api/client/etcd-error.ts";
import { MemberConnection } from "#etcd-api/client/member-connection.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { runInProcess } from "../backup/jobs/run-in-process.ts";
import { KEY, RUNNING } from "../backup/jobs/stored-machine.ts";
import { listBackups, makeMember, makeSurvivor, REFUSED } from "../rules/builders.ts";
import { reserveUrl, startMachine } from "../start-machine.ts";

vi.mock("#agent/backup/jobs/run-job.ts");

const EVERYTHING = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
let member: Awaited<ReturnType<typeof startMachine>>;

beforeAll(async () => {
  const peerUrl = await reserveUrl();
  member = await startMachine("m1", peerUrl, `--initial-cluster=m1=${peerUrl}`, "--max-txn-ops=40");
});
afterAll(() => member.stop());

beforeEach(async () => {
  vi.mocked(runJob).mockImplementation(runInProcess);
  vi.mocked(runBackupJob).mockImplementation(runInProcess);
  await remove("\0", "\0");
  // Without its history, a test's backup only has that test's keys.
  const { header } = await member.call(rpc.KV.method.put, { key: encodeLatin1("other") });
  await member.call(rpc.KV.method.compact, { revision: header?.revision ?? 0n, physical: true });
});

async function put(pairs: Readonly<Record<string, string>>, lease = 0n): Promise<void> {
  for (const [key, value] of Object.entries(pairs))
    await member.call(rpc.KV.method.put, { key: encodeLatin1(key), value: encodeLatin1(value), lease });
}

async function remove(key: string, end = ""): Promise<void> {
  const request = { key: encodeLatin1(key), rangeEnd: encodeLatin1(end) };
  await member.call(rpc.KV.method.deleteRange, request);
}

async function grantLease(): Promise<bigint> {
  return (await member.call(rpc.Lease.method.leaseGrant, { TTL: 600n })).ID;
}

async function readAll(): Promise<Record<string, string>> {
  const { kvs } = await member.call(rpc.KV.method.range, EVERYTHING);
  return Object.fromEntries(kvs.map(({ key, value }) => [decodeLatin1(key), decodeLatin1(value)]));
}

interface RunOptions {
  readonly overwrites?: boolean;
  /** Stands in for the operator, who accepts the plan afterwards. */
  readonly whileReading?: () => Promise<unknown>;
  readonly signal?: AbortSignal;
  readonly origin?: BackupOrigin;
}

/** Takes a backup, and returns an agent that has it, with a function that runs the command. */
async function backUp() {
  const { settings, clusterId, memberId } = member;
  const access = { location: createTemporaryFolder(), keys: deriveBackupKeys(KEY) };
  const info = { time: 0, clusterId, generation: 1, revision: 0, lastEntry: { term: 2, index: 0 } };
  const input = { ...access, settings, identity: { clusterId, memberId }, info };
  // A backup waits for the next whole second, unless it begins at one.
  const date = vi.spyOn(Date, "now").mockReturnValue(1e12);
  const backup: ListedBackup = await backUpRunning(
    { ...input, workFolder: createTemporaryFolder() },
    () => undefined,
  );
  date.mockRestore();

  const workFolder = createTemporaryFolder();
  const previews = new BackupPreviews({ workFolder, readAccess: () => access }, settings);
  const status: { -readonly [K in keyof MemberStatus]: MemberStatus[K] } = { role: "leader", dbBytes: 1e6 };
  const data = { clusterId, memberId, members: [makeMember(1, { id: memberId })] };
  const machine = makeSurvivor(1, data, { ...listBackups(backup), member: status });
  const agent: Partial<AgentApi> = {
    status: () => Promise.resolve(machine),
    inspect: () => Promise.resolve({ ...machine, time: Date.now(), member: { ...status } }),
    restorePrefix: (order) => previews.restorePrefix(order, RUNNING),
    discardPrefix: ({ id }) => previews.discard(id),
  };
  const run = async (prefix: string, options: RunOptions = {}): Promise<string> => {
    const { overwrites = false, whileReading, signal = RUNNING } = options;
    const lines: string[] = [];
    const io = {
      network: { connect: () => agent as AgentApi, probePeer: () => Promise.resolve(REFUSED) },
      addresses: [machine.address],
      readHints: () => Promise.resolve({ contacts: [] }),
      clock: createAbortableClock(signal),
      signal,
      attemptId: "7",
      print: (line: string) => void lines.push(line),
      confirmPlan: async () => void (await whileReading?.()),
    };
    await restorePrefix(io, { prefix, overwrites, time: "latest", origin: options.origin });
    return lines.join("\n");
  };
  // However a restore ends, it leaves no copy of the keys behind.
  onTestFinished(() => expect(readdirSync(workFolder)).toEqual([]));
  return { run, status, previews, name: backup.name, file: join(access.location, backup.name) };
}

test("only the missing keys of the prefix come back, byte for byte, and a repetition writes nothing", async () => {
  await put({
    "/app/gone": "first",
    "/app/purged": "x",
    "/app/same": "1",
    "/app/changed": "old",
    "/apple": "1",
  });
  await put({ "/app/gone": "\0\xff", "/app/\xff": "" });
  await remove("/app/purged");
  const { run } = await backUp();
  for (const key of ["/app/gone", "/app/\xff", "/apple"]) await remove(key);
  await put({ "/app/changed": "new", "/app/later": "1" });

  expect(await run("/app/")).toMatch(
    /had 4 keys.*created: 2 keys \("\/app\/gone", .*kept without --overwrite: 1 key \("\/app\/changed"\).*Unchanged: 1 key.*on purpose.*Done: restored 2 keys/s,
  );
  expect(await readAll()).toEqual({
    "/app/changed": "new",
    "/app/gone": "\0\xff",
    "/app/later": "1",
    "/app/same": "1",
    "/app/\xff": "",
    other: "",
  });
  expect(await run("/app/")).toMatch(/Unchanged: 3 keys.*Nothing to restore/s);
});

test("--overwrite resets changed keys, but none that has changed again since the plan", async () => {
  await put({ "/a/created": "old", "/a/deleted": "old", "/a/raced": "old", "/a/reset": "old" });
  const { run } = await backUp();
  await put({ "/a/deleted": "bad", "/a/raced": "bad", "/a/reset": "bad" });
  await remove("/a/created");
  const whileReading = async (): Promise<void> => {
    await put({ "/a/created": "newer", "/a/raced": "newer" });
    await remove("/a/deleted");
  };
  expect(await run("/a/", { overwrites: true, whileReading })).toMatch(
    /WILL BE OVERWRITTEN: 3 keys.*since the plan: 3 keys \("\/a\/created", "\/a\/deleted", "\/a\/raced"\).*restored 1 key/s,
  );
  expect(await readAll()).toEqual({
    "/a/created": "newer",
    "/a/raced": "newer",
    "/a/reset": "old",
    other: "",
  });
});

test("keys that had a lease or have one now, and quorate's own keys, are skipped and counted", async () => {
  await put({ "/former-lock": "old", "/_quorate/join/lock": "old" }, await grantLease());
  await put({ "/new-lock": "old", "/plain": "old", "/_quorate/left": "old" });
  const { run, previews, name } = await backUp();
  await remove("/", "0");
  await put({ "/new-lock": "held" }, await grantLease());
  expect(await run("/", { overwrites: true })).toMatch(
    /lease then or now: 2 keys.*quorate uses them: 2 keys/s,
  );
  expect(await readAll()).toEqual({ "/new-lock": "held", "/plain": "old", other: "" });

  expect(await previews.previewLeases({ name }, RUNNING)).toEqual({
    leasedKeys: { count: 1, examples: ["/former-lock"] },
    guessedLeases: 0,
  });
});

test("many keys and large values are split into transactions that the member accepts", async () => {
  const small = Array.from({ length: 150 }, (_, at) => [`/many/${at}`, `${at}`] as const);
  await put({ ...Object.fromEntries(small), "/many/a": "a".repeat(1e6), "/many/b": "b".repeat(1e6) });
  const before = await readAll();
  const { run } = await backUp();
  await remove("/many/", "/many0");
  expect(await run("/many/")).toContain("restored 152 keys");
  expect(await readAll()).toEqual(before);
});

test("a value that only just fits into a request is named, and does not hold up the keys after it", async () => {
  await put({ "/big/a": "1", "/big/m": "m".repeat(1_572_820), "/big/z": "2" });
  const { run } = await backUp();
  await remove("/big/", "/big0");
  await expect(run("/big/")).rejects.toThrow('restored 2 keys, but not 1 key ("/big/m")');
  expect(await readAll()).toEqual({ "/big/a": "1", "/big/z": "2", other: "" });
});

test("the plan warns of the latest state, and says if the keys come from another cluster", async () => {
  await put({ "/a": "1" });
  const { run } = await backUp();
  await remove("/a");
  expect(await run("/", { origin: { keys: deriveBackupKeys(KEY) } })).toMatch(
    /In the OTHER CLUSTER's backups, .*INCLUDES ANY MISTAKE.*to the cluster of m1\./s,
  );
});

test("the plan warns if the members are behind the backup, as they are after a rollback", async () => {
  await put({ "/a": "1" });
  const { run, status } = await backUp();
  status.revision = 1;
  expect(await run("/")).toContain("ABANDONED");
});

test("a transaction whose response is lost is repeated, and its keys count as restored", async () => {
  await put({ "/a": "1", "/b": "2" });
  const { run } = await backUp();
  await remove("/", "0");
  const call = vi.spyOn(MemberConnection.prototype, "call");
  const loseNextResponse = (): Promise<void> => {
    call.mockClear().mockImplementationOnce(async (method, request) => {
      await member.call(method, request);
      throw createUnavailableError("the connection was reset");
    });
    return Promise.resolve();
  };
  expect(await run("/", { whileReading: loseNextResponse })).toMatch(/\n\nDone: restored 2 keys/);
  expect(call).toHaveBeenCalledTimes(3);
});

test.for(["/registry/", "/registry/pods/", "/"])(
  "the prefix %s is rejected if it has Kubernetes' keys",
  async (prefix) => {
    await put({ "/registry/pods/a": "1" });
    const { run } = await backUp();
    await expect(run(prefix)).rejects.toThrow("Kubernetes' API server");
  },
);

test("nothing is written if a member's quota could be reached, even if its database only grows after the plan", async () => {
  await put({ "/large": "x".repeat(100_000) });
  const { run, status } = await backUp();
  await remove("/large");
  const whileReading = vi.fn<() => Promise<number>>(() => Promise.resolve((status.dbBytes = 1_100_000)));
  status.quotaBytes = 1_200_000;
  await expect(run("/", { whileReading })).rejects.toThrow("m1 already has 1.0 MB of its quota of 1.2 MB");
  expect(whileReading).not.toHaveBeenCalled();
  status.quotaBytes = 1_300_000;
  await expect(run("/", { whileReading })).rejects.toThrow("m1 already has 1.1 MB of its quota");
  expect(await readAll()).toEqual({ other: "" });

  status.dbBytes = undefined;
  expect(await run("/")).toContain("The quota of m1 could not be checked");
});

test("a restore that cannot be done says why, and changes nothing", async () => {
  await put({ "/a": "1" });
  const { run, status, previews, file } = await backUp();
  await remove("/a");
  await expect(run("/typo")).rejects.toThrow('no key began with "/typo" at revision');
  await expect(run("/", { whileReading: () => previews.discard("7") })).rejects.toThrow(
    /the plan is gone.*run the command again with --time 2001-09-09T01:46:40Z/,
  );
  const interruption = new AbortController();
  const whileReading = () => new Promise(() => interruption.abort(new Error("interrupted")));
  await expect(run("/", { whileReading, signal: interruption.signal })).rejects.toThrow("interrupted");
  const replaceCluster = () =>
    Promise.resolve((status.cluster = { clusterId: "c2", members: [makeMember(1)] }));
  await expect(run("/", { whileReading: replaceCluster })).rejects.toThrow(
    "restored or recovered since the plan",
  );
  status.cluster = undefined;
  truncateSync(file, 100);
  await expect(run("/")).rejects.toThrow("is damaged");
  status.role = "no-leader";
  await expect(run("/")).rejects.toThrow("--prefix needs a cluster that accepts writes");
  expect(await readAll()).toEqual({ other: "" });
});

test("an agent keeps only a few previews, and none for long", async () => {
  await put({ "/a": "1" });
  const { previews, name } = await backUp();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const discard = vi.spyOn(previews, "discard");
  for (const id of "12345")
    await previews.restorePrefix({ id, step: { type: "fetch", backup: { name }, prefix: "/" } }, RUNNING);
  expect(discard.mock.calls).toEqual([["1"]]);
  vi.advanceTimersByTime(30 * 60_000);
  expect(discard.mock.calls.join()).toBe("1,2,3,4,5");
  await Promise.all(discard.mock.results.map(({ value }) => value as Promise<void>));
});
