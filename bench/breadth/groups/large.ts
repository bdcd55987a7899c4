/** Reads of a whole keyspace, beside etcd. The keyspaces differ, so that no gain depends on how the keys were written. */
import { writeFileSync } from "node:fs";
import { checkAtLeast, checkContains, checkEqual } from "#bench/load/check.ts";
import { callUnread, GrpcConnection } from "#bench/load/grpc-connection.ts";
import { awaitEvents, call, prepareRange } from "#bench/load/v3-calls.ts";
import { ALL_KEYS, fill, formatKey } from "#bench/load/work.ts";
import type { Measured } from "#bench/rounds.ts";
import type { Node } from "#bench/servers/nodes.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  KV,
  Maintenance,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { listNodes, startMember } from "../contenders.ts";
import type { Group, Measure, Row } from "../group.ts";
import {
  repeat,
  repeatCalls,
  repeatDownload,
  type Server,
  sumMebibytes,
  timeStart,
  timeWork,
} from "../measures.ts";
import { formatCount } from "../requests.ts";

/** etcd accepts 128 operations and 1.5 MiB in a transaction. */
const TXN = { putsMax: 125, bytesMax: 1_000_000 };
const PAGE_KEYS = 500;
const NEWEST_KEYS = 10;

export interface Keyspace {
  readonly keys: number;
  readonly valueBytes: number;
  /** How often each key is written. */
  readonly versions: number;
  readonly isShuffled: boolean;
}

type Filled = Node & Server & { readonly filling: Measured };
type Compare = (row: Row, measure: Measure<Filled>) => Promise<void>;

export const USUAL_KEYSPACE: Keyspace = { keys: 100_000, valueBytes: 256, versions: 1, isShuffled: false };

export async function compareLarge(group: Group): Promise<void> {
  const scale = (changes: Partial<Keyspace>): Keyspace => {
    const keyspace = { ...USUAL_KEYSPACE, ...changes };
    return { ...keyspace, keys: group.scale(keyspace.keys) };
  };
  await compareKeyspace(group, scale({}), compareOtherWork);
  await compareKeyspace(group, scale({ isShuffled: true }), compareRestart);
  await compareKeyspace(group, scale({ valueBytes: 16 }));
  await compareKeyspace(group, scale({ keys: 2000, valueBytes: 16_384 }));
  await compareKeyspace(group, scale({ keys: 10_000, versions: 15, isShuffled: true }), compareHistory);
  // This one shows the fixed costs.
  await compareKeyspace(group, { ...USUAL_KEYSPACE, keys: 10 });
}

export async function fillKeyspace(url: string, keyspace: Keyspace): Promise<void> {
  const { keys, valueBytes, versions } = keyspace;
  const putsPerTxn = Math.min(TXN.putsMax, Math.floor(TXN.bytesMax / valueBytes), keys);
  await fill({ ...keyspace, url, putsPerTxn }, keys * versions);
}

function describe({ keys, valueBytes, versions, isShuffled }: Keyspace): string {
  const history = versions > 1 ? `, ${versions} versions` : "";
  return `${formatCount(keys)} × ${formatCount(valueBytes)} B${isShuffled ? ", random order" : ""}${history}`;
}

async function compareKeyspace(
  group: Group,
  keyspace: Keyspace,
  compareMore?: (compare: Compare, keyspace: Keyspace) => Promise<void>,
): Promise<void> {
  const nodes = listNodes(group, "v3", async (kind): Promise<Filled> => {
    const node = await startMember(group, kind);
    return { ...node, filling: await timeWork(node, () => fillKeyspace(node.url, keyspace).then(() => 1)) };
  });
  const compare: Compare = (row, measure) =>
    group.compare({ ...row, title: `${row.title} (${describe(keyspace)})` }, nodes, measure);
  const { keys, valueBytes, versions } = keyspace;
  const bytes = keys * versions * valueBytes;

  if (keys > NEWEST_KEYS)
    await compare({ title: "fill", rounds: 1 }, ({ filling }) => Promise.resolve(filling));
  await compare({ title: "range", aim: 2 }, repeatCalls(1, prepareRange(ALL_KEYS, keys, valueBytes)));
  await compare(
    { title: "keys only", aim: 2 },
    repeatCalls(1, prepareRange({ ...ALL_KEYS, keysOnly: true }, keys, 0)),
  );
  await compare({ title: "watch catches up", aim: 2 }, catchUp(ALL_KEYS, keys * versions, valueBytes));
  await compare(
    { title: "watch of 1 key catches up", aim: 2 },
    catchUp({ key: formatKey(keys - 1) }, versions, valueBytes),
  );
  await compare(
    { title: "snapshot", aim: 3 },
    repeatCalls(1, (connection) => downloadSnapshot(connection, bytes)),
  );
  await compare({ title: "hashkv", aim: 2 }, repeatCalls(1, computeHash));
  await compareMore?.(compare, keyspace);
  await group.run.processes.stopAll();
}

async function compareOtherWork(compare: Compare, { keys, valueBytes }: Keyspace): Promise<void> {
  const readAll = prepareRange(ALL_KEYS, keys, valueBytes);
  const readFirst = (limit: number, order: object = {}): Measure<Server> =>
    repeatCalls(
      1,
      prepareRange({ ...ALL_KEYS, ...order, limit: BigInt(limit) }, Math.min(limit, keys), valueBytes),
    );
  const newestFirst = { sortOrder: RangeRequest_SortOrder.DESCEND, sortTarget: RangeRequest_SortTarget.MOD };
  const json = JSON.stringify({
    key: ALL_KEYS.key.toString("base64"),
    range_end: ALL_KEYS.rangeEnd.toString("base64"),
  });

  await compare(
    { title: "count" },
    repeatCalls(1, (connection) => checkCount(connection, keys)),
  );
  await compare({ title: `first ${PAGE_KEYS}` }, readFirst(PAGE_KEYS));
  await compare({ title: `newest ${NEWEST_KEYS}` }, readFirst(NEWEST_KEYS, newestFirst));
  await compare({ title: "slowest get during a range" }, timeSlowestGet);
  await compare({ title: "peak memory during a range", unit: "MiB", rounds: 1 }, async (node) => {
    // This resets the peak to the current size (proc(5)).
    writeFileSync(`/proc/${node.pid}/clear_refs`, "5");
    await repeatCalls(1, readAll)(node, 0);
    return { value: sumMebibytes(node, "VmHWM") };
  });
  await compare(
    { title: "JSON range" },
    repeatDownload("/v3/kv/range", (text) => checkContains(text, '"value":', keys), json),
  );
  await compare(
    { title: "defragment", rounds: 1 },
    runOnce((connection) => call(connection, Maintenance.method.defragment, {})),
  );
  await compare(
    { title: "delete all", rounds: 1 },
    runOnce(async (connection) => {
      const { deleted } = await call(connection, KV.method.deleteRange, ALL_KEYS);
      checkEqual("deleted keys", Number(deleted), keys);
      // A write waits for the work that the deletion has left behind.
      await call(connection, KV.method.put, { key: formatKey(0) });
    }),
  );
}

function compareRestart(compare: Compare, { keys }: Keyspace): Promise<void> {
  return compare({ title: "restart", rounds: 1 }, async (node) => {
    await node.stop();
    return timeStart(async () => {
      const { pid, url } = await node.restart();
      using connection = await GrpcConnection.open(url);
      await checkCount(connection, keys);
      return [pid];
    });
  });
}

async function compareHistory(compare: Compare, { keys, valueBytes }: Keyspace): Promise<void> {
  const readRevision = async (connection: GrpcConnection): Promise<bigint> =>
    (await call(connection, KV.method.range, { key: formatKey(0) })).header?.revision ?? 0n;
  await compare(
    { title: "range at an old revision", aim: 2 },
    repeatCalls(1, async (connection) => {
      const revision = (await readRevision(connection)) / 2n;
      await prepareRange({ ...ALL_KEYS, revision }, keys, valueBytes)(connection);
    }),
  );
  await compare(
    { title: "compaction", rounds: 1 },
    runOnce(async (connection) =>
      call(connection, KV.method.compact, { revision: await readRevision(connection), physical: true }),
    ),
  );
}

function runOnce(work: (connection: GrpcConnection) => Promise<unknown>): Measure<Server> {
  return (server) => repeatCalls(1, work)(server, 0);
}

function catchUp(range: { readonly key: Buffer }, events: number, valueBytes: number): Measure<Server> {
  return repeat(1, async ({ url }) => {
    using connection = await GrpcConnection.open(url);
    let bytes = 0;
    await awaitEvents(connection, { ...range, startRevision: 1n }, events, ({ length }) => (bytes += length));
    checkAtLeast("bytes of the events", bytes, events * valueBytes);
  });
}

async function downloadSnapshot(connection: GrpcConnection, bytesMin: number): Promise<void> {
  let bytes = 0;
  const path = getMethodPath(Maintenance.method.snapshot);
  await callUnread(connection, path, new Uint8Array(0), { onData: (length) => (bytes += length) });
  checkAtLeast("bytes of a snapshot", bytes, bytesMin);
}

async function computeHash(connection: GrpcConnection): Promise<void> {
  checkAtLeast("hash of the keys", (await call(connection, Maintenance.method.hashKV, {})).hash, 1);
}

async function checkCount(connection: GrpcConnection, keys: number): Promise<void> {
  const { count } = await call(connection, KV.method.range, { ...ALL_KEYS, countOnly: true });
  checkEqual("count of the keys", Number(count), keys);
}

/** The large response is not assembled, because that would delay the small ones in this process. */
const timeSlowestGet: Measure<Server> = async ({ url }) => {
  using reader = await GrpcConnection.open(url);
  using other = await GrpcConnection.open(url);
  const getOne = prepareRange({ key: formatKey(0) }, 1, 0);
  const state = { isReading: true, slowestMs: 0 };
  const keepGetting = async (): Promise<void> => {
    while (state.isReading) {
      const startedAt = performance.now();
      await getOne(other);
      state.slowestMs = Math.max(state.slowestMs, performance.now() - startedAt);
    }
  };
  const range = callUnread(
    reader,
    getMethodPath(KV.method.range),
    encodeMessage(KV.method.range.input, ALL_KEYS),
  );
  await Promise.all([range.finally(() => (state.isReading = false)), keepGetting()]);
  return { value: state.slowestMs };
};
