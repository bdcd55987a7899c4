/** Measures what continuous backup loses, what it costs etcd, and how long its pieces take to apply. */
import { match, strictEqual } from "node:assert/strict";
import { join } from "node:path";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { type Call, openCalls, startChain } from "#test/e2e/agent/recovery/member-chain.ts";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { WriteRecorder } from "#test/support/lab/fleet/write-recorder.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS } from "#test/support/lab/machine.ts";
import { computeMedian, readMemoryBytes } from "#test/support/lab/rig/measure.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { seaweedfs, startS3 } from "#test/support/lab/s3.ts";
import { KEY } from "#test/unit/agent/backup/jobs/stored-machine.ts";
import { buildDelete, buildPut, buildTxn, putOp } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import { type Programs, printRow } from "./busy-cluster.ts";

const PIECE_MS = 10_000;
const VALUE = "v".repeat(256);
const CLIENTS = 100;
const RATE = { rounds: 3, ms: 12_000 };
/** An hour of 100 writes a second, in as many pieces as that hour would have. */
const HOUR = { pieces: 360, writes: 1000, keys: 10_000 };
/** etcd allows 128 operations in a transaction. */
const MILLION = { transactions: 8000, keys: 125 };

export async function measurePieces(lab: Lab, { kind }: Programs): Promise<void> {
  await measureLoss(lab, kind);
  await measureRate(lab, kind);
  await measureApplying(lab, kind);
  await measureHugeDeletion(lab, kind);
}

/** Destroys all machines at the worst moment, which is just before a piece. */
async function measureLoss(lab: Lab, kind: EtcdBinaries): Promise<void> {
  if (seaweedfs.type === "missing") throw new Error(seaweedfs.reason);
  const fleet = await Fleet.open(lab, kind, 3, { hasNamespaces: true });
  const s3 = await startS3(lab, seaweedfs.value, { host: CLIENT_ADDRESS, place: fleet.hub });
  fleet.image = { flags: [`--backup-to=${s3.bucket}`], env: s3.env };
  const founders = await fleet.found("infra1", "infra2", "infra3");
  const recorder = new WriteRecorder(lab, fleet, () => undefined);
  await recorder.startWriting(0);
  const countPieces = async (): Promise<number> =>
    (await s3.send("GET", "/backups")).split(".piece<").length - 1;
  const wanted = (await countPieces()) + 2;
  await eventually(
    "two more pieces are stored",
    async () => (await countPieces()) >= wanted || undefined,
    200,
  );
  await pause(PIECE_MS - 1000);
  await Promise.all(founders.map((host) => host.destroy()));
  await recorder.stopWriting();

  const hosts = [await fleet.boot()];
  await fleet.awaitAnnouncements(hosts);
  const gone = founders.map(({ name }) => name).join(",");
  const { code, output } = await fleet.operate("recover", "--yes", `--gone=${gone}`, "--size=1");
  strictEqual(code, 0, output);
  const { writes } = recorder;
  const lost = await recorder.findMissingWrites(hosts);
  const lastMs = writes.at(-1)?.atMs ?? 0;
  printRow(
    "writes a second before all machines were destroyed",
    (1000 * writes.length) / (lastMs - (writes[0]?.atMs ?? 0)),
    "",
  );
  printRow("the writes that were lost", (lastMs - (lost[0]?.atMs ?? lastMs)) / 1000, "s");
  await Promise.all([...hosts.map((host) => host.destroy()), s3.program.stop("SIGKILL")]);
}

/** Runs `count` calls, or fewer if the time is over, and returns how many it has run. */
async function runClients(
  count: number,
  ms: number,
  send: (at: number) => Promise<unknown>,
): Promise<number> {
  const untilMs = performance.now() + ms;
  let started = 0;
  const runClient = async (): Promise<void> => {
    while (started < count && performance.now() < untilMs) await send(started++);
  };
  await Promise.all(Array.from({ length: CLIENTS }, runClient));
  return started;
}

const put = (call: Call, at: number): Promise<unknown> =>
  call(KV.method.put, buildPut(`/registry/keys/${at % HOUR.keys}`, VALUE));

/** The member, the clients and the recorder share this machine's cores. */
async function measureRate(lab: Lab, kind: EtcdBinaries): Promise<void> {
  const member = await startSingleMember(lab, kind, "rate");
  const call = openCalls(lab, member);
  const measure = async (): Promise<number> =>
    (1000 * (await runClients(Number.POSITIVE_INFINITY, RATE.ms, (at) => put(call, at)))) / RATE.ms;
  await measure();
  const ratios: number[] = [];
  for (let round = 0; round < RATE.rounds; round++) {
    const without = await measure();
    const chain = await startChain(lab, member, { location: join(lab.dir, "rate"), intervalMs: PIECE_MS });
    await pause(2000);
    const watched = await measure();
    strictEqual(chain.getProgress()?.problem, undefined);
    await chain.stop();
    printRow(`puts a second of ${CLIENTS} clients, without the watch`, without, "");
    printRow("with the watch", watched, "");
    ratios.push(watched / without);
  }
  printRow("the median rate with the watch, against without", computeMedian(ratios), "x", 2);
  await member.program.stop("SIGKILL");
}

async function measureApplying(lab: Lab, kind: EtcdBinaries): Promise<void> {
  const member = await startSingleMember(lab, kind, "hour");
  const call = openCalls(lab, member);
  const location = join(lab.dir, "hour");
  const chain = await startChain(lab, member, { location, intervalMs: 150 });
  const writes = await runClients(HOUR.pieces * HOUR.writes, Number.POSITIVE_INFINITY, (at) => put(call, at));
  await chain.awaitRevision(1 + writes);
  await Promise.all([chain.stop(), member.program.stop("SIGKILL")]);
  const startMs = performance.now();
  match(await fetchLatest(lab, location), new RegExp(`revision ${1 + writes} `));
  printRow(
    `backup fetch of ${writes} writes in ${chain.getProgress()?.pieces} pieces`,
    (performance.now() - startMs) / 1000,
    "s",
  );
}

async function measureHugeDeletion(lab: Lab, kind: EtcdBinaries): Promise<void> {
  const member = await startSingleMember(lab, kind, "million");
  const call = openCalls(lab, member);
  const buildPuts = (at: number) =>
    Array.from({ length: MILLION.keys }, (_, key) =>
      putOp(`/registry/configmaps/namespace-${at}/name-${key}`),
    );
  await runClients(MILLION.transactions, Number.POSITIVE_INFINITY, (at) =>
    call(KV.method.txn, buildTxn(buildPuts(at))),
  );
  const location = join(lab.dir, "million");
  const chain = await startChain(lab, member, { location, intervalMs: 1000 });
  await chain.awaitRevision(chain.backup.revision);
  printRow("the recorder's memory at rest", await readRecorderMib(lab, "VmRSS"), "MiB");
  // etcd may answer with a timeout, and apply the deletion all the same.
  await call(KV.method.deleteRange, buildDelete("/registry/", "/registry0")).catch(() => undefined);
  await chain.awaitRevision(chain.backup.revision + 1);
  printRow("its peak while one request deletes a million keys", await readRecorderMib(lab, "VmHWM"), "MiB");
  await Promise.all([chain.stop(), member.program.stop("SIGKILL")]);
  match(await fetchLatest(lab, location), new RegExp(`revision ${chain.backup.revision + 1} `));
}

function fetchLatest(lab: Lab, location: string): Promise<string> {
  const joinUrl = formatJoinUrl("http://127.0.0.1:1", KEY);
  return lab.ok(QUORATE, [
    "backup",
    "fetch",
    `${location}.db`,
    "--backup-from",
    location,
    "--join-url",
    joinUrl,
  ]);
}

async function readRecorderMib(lab: Lab, field: "VmRSS" | "VmHWM"): Promise<number> {
  const pid = Number(await lab.ok("pgrep", [`--parent=${process.pid}`, "--full", "recordChain"]));
  return readMemoryBytes({ pid }, field) / 2 ** 20;
}
