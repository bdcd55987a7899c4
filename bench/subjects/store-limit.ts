/**
 * Measures what a bootstrap costs etcd itself. This process sends the transactions and holds the watches of several front
 * ends, without their other work. It still needs more CPU than etcd, so the result is etcd's CPU time and not a rate.
 */
import { randomBytes } from "node:crypto";
import { Layout } from "#discovery/registry/etcd/layout.ts";
import { FORMAT, type TokenEntry } from "#discovery/registry/etcd/token-entry.ts";
import type { OpenCluster, Token } from "#discovery/rules/cluster.ts";
import { EtcdClient } from "#etcd-api/client/etcd-client.ts";
import { EtcdKeyspace } from "#etcd-api/client/etcd-keyspace.ts";
import type { Keyspace, TxnOperation } from "#etcd-api/client/keyspace.ts";
import { assert } from "#lib/assert.ts";
import { readCpuSeconds } from "../processes.ts";
import type { Table } from "../report.ts";
import { alternate, computeMedian } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { findLeader, type NodeKind, startCluster } from "../servers/nodes.ts";
import { MEMBERS } from "../zone.ts";

const TIMEOUT_MS = 30_000;
/** The three members of load/bootstraps.ts send 18 requests that read their token. */
const READS_PER_MEMBER = 6;
/** `/new` writes once, and each member twice. */
const WRITES_PER_BOOTSTRAP = 1 + 2 * MEMBERS;
/** A front end has this many transactions in flight when it writes. */
const SENDERS_PER_FRONT_END = 2;

interface Setup {
  readonly frontEnds: number;
  /** The tokens in each transaction. */
  readonly batch: number;
  /** The amount of work for each second of `--seconds`. */
  readonly bootstrapsPerSecond: number;
}

const FULL_BATCHES: Setup = { frontEnds: 3, batch: 100, bootstrapsPerSecond: 600 };
const NO_BATCHES: Setup = { frontEnds: 3, batch: 1, bootstrapsPerSecond: 30 };
const MANY_WATCHES: Setup = { frontEnds: 9, batch: 100, bootstrapsPerSecond: 600 };

interface StoreCost {
  readonly size: number;
  readonly setup: Setup;
  readonly leaderMicros: number;
  readonly followerMicros: number;
}

/** The CPU time of the leader of three members. */
export interface LeaderCosts {
  /** For one bootstrap in full batches, without any watch. */
  readonly bootstrapMicros: number;
  /** For sending one bootstrap's changes to one front end. */
  readonly watchMicros: number;
  /** For one transaction, apart from its tokens. */
  readonly transactionMicros: number;
}

/** @param sample A complete cluster as a front end has stored it. */
export async function measureStoreLimit(
  run: Run,
  kind: NodeKind,
  sample: OpenCluster,
): Promise<{ readonly table: Table; readonly leader: LeaderCosts }> {
  const costs = [
    ...(await measureCluster(run, kind, sample, 1, [FULL_BATCHES, NO_BATCHES])),
    ...(await measureCluster(run, kind, sample, 3, [FULL_BATCHES, NO_BATCHES, MANY_WATCHES])),
  ];
  const rows = costs.map(({ size, setup, leaderMicros, followerMicros }) => ({
    members: String(size),
    "front ends": String(setup.frontEnds),
    "tokens per transaction": String(setup.batch),
    "leader, µs": leaderMicros,
    "each follower, µs": followerMicros,
  }));
  const title = `${kind.name} alone, with the transactions of whole bootstraps: CPU time per bootstrap`;
  return { table: { title, rows }, leader: separateCosts(costs) };
}

function separateCosts(costs: readonly StoreCost[]): LeaderCosts {
  const getMicros = (wanted: Setup): number =>
    costs.findLast(({ setup }) => setup === wanted)?.leaderMicros ?? Number.NaN;
  const full = getMicros(FULL_BATCHES);
  const watchMicros = (getMicros(MANY_WATCHES) - full) / (MANY_WATCHES.frontEnds - FULL_BATCHES.frontEnds);
  return {
    bootstrapMicros: full - FULL_BATCHES.frontEnds * watchMicros,
    watchMicros,
    transactionMicros: (getMicros(NO_BATCHES) - full) / (WRITES_PER_BOOTSTRAP + MEMBERS * READS_PER_MEMBER),
  };
}

/** All front ends use the leader, which is the worst case for it. */
async function measureCluster(
  run: Run,
  kind: NodeKind,
  sample: OpenCluster,
  size: number,
  setups: readonly Setup[],
): Promise<StoreCost[]> {
  const members = await startCluster(run, kind, `store-limit${size}`, size);
  const leader = await findLeader(members);
  const followerPids = members.flatMap(({ pid }) => (pid === leader.pid ? [] : [pid]));
  const rounds = await alternate(setups, run.rounds, async (setup, round) => {
    const layout = new Layout(`/${setups.indexOf(setup)}-${round}/`);
    const leaderBefore = readCpuSeconds([leader.pid]);
    const followersBefore = readCpuSeconds(followerPids);
    const count = setup.bootstrapsPerSecond * run.seconds;
    await replay(leader.url, layout, setup, count, sample);
    const measured = {
      leaderMicros: ((readCpuSeconds([leader.pid]) - leaderBefore) / count) * 1e6,
      followerMicros:
        ((readCpuSeconds(followerPids) - followersBefore) / count / Math.max(1, size - 1)) * 1e6,
    };
    printProgress(`  etcd alone: ${JSON.stringify({ size, ...setup, ...measured })}`);
    return measured;
  });
  await Promise.all(members.map(({ stop }) => stop()));
  return setups.map((setup, at) => ({
    size,
    setup,
    leaderMicros: computeMedian((rounds[at] ?? []).map(({ leaderMicros }) => leaderMicros)),
    followerMicros: computeMedian((rounds[at] ?? []).map(({ followerMicros }) => followerMicros)),
  }));
}

/** Resolves when every watch has received every change. */
async function replay(
  url: string,
  layout: Layout,
  setup: Setup,
  count: number,
  sample: OpenCluster,
): Promise<void> {
  const keyspaces = Array.from(
    { length: setup.frontEnds },
    () => new EtcdKeyspace(new EtcdClient({ endpoints: [url], probeKey: layout.prefix })),
  );
  const versions = listVersions(sample);
  let left = count;
  const runFrontEnd = async (keyspace: Keyspace, revision: number): Promise<void> => {
    const send = async (): Promise<void> => {
      while (left > 0) {
        left -= setup.batch;
        await bootstrapBatch(keyspace, layout, setup.batch, versions);
      }
    };
    const watched = awaitEvents(keyspace, layout, revision, count * versions.length);
    await Promise.all([watched, ...Array.from({ length: SENDERS_PER_FRONT_END }, send)]);
    keyspace.close();
  };
  const reads = await Promise.all(keyspaces.map((each) => each.range({ key: layout.updated }, TIMEOUT_MS)));
  await Promise.all(keyspaces.map((each, at) => runFrontEnd(each, (reads[at]?.revision ?? 0) + 1)));
}

/** Returns the states that a token passes through: empty, and then two for each member. */
function listVersions(sample: OpenCluster): readonly OpenCluster[] {
  return Array.from({ length: WRITES_PER_BOOTSTRAP }, (_, at) => ({
    ...sample,
    members: sample.members.slice(0, Math.ceil(at / 2)),
  }));
}

/** The transactions have the shape of those in src/discovery/registry/etcd/token-swapper.ts. */
async function bootstrapBatch(
  keyspace: Keyspace,
  layout: Layout,
  batch: number,
  versions: readonly OpenCluster[],
): Promise<void> {
  const tokens = Array.from({ length: batch }, () => randomBytes(16).toString("hex") as Token);
  const reads = tokens.map((token): TxnOperation => ({ type: "range", key: layout.tokenKey(token) }));
  let modRevision = 0;
  for (const [at, version] of versions.entries()) {
    const swaps = tokens.map((token): TxnOperation => {
      const key = layout.tokenKey(token);
      const entry = toEntry(token, version);
      const success = layout.buildOperations(token, at === 0 ? undefined : entry, entry);
      return { type: "txn", compare: [{ key, modRevision }], success, failure: [{ type: "range", key }] };
    });
    const success: TxnOperation[] = [...swaps, { type: "put", key: layout.updated, value: "" }];
    const { revision, nested } = await keyspace.txn({ compare: [], success }, TIMEOUT_MS);
    const swapped = nested.filter(({ succeeded }) => succeeded).length;
    assert(swapped === batch, () => `only ${swapped} of ${batch} swaps have succeeded`);
    modRevision = revision;
    if (at === 0) continue;
    for (let read = 0; read < READS_PER_MEMBER / 2; read++)
      await keyspace.txn({ compare: [], success: reads }, TIMEOUT_MS);
  }
}

function toEntry(token: Token, version: OpenCluster): TokenEntry {
  return {
    format: FORMAT,
    index: 2,
    state: { ...version, token },
    writes: ["front-end1.1000"],
  };
}

async function awaitEvents(
  keyspace: Keyspace,
  layout: Layout,
  revision: number,
  count: number,
): Promise<void> {
  let seen = 0;
  for await (const events of keyspace.watch(layout.watched, revision, new AbortController().signal)) {
    seen += events.filter(({ key }) => key !== layout.updated).length;
    if (seen >= count) return;
  }
}
