/** The requests of a Kubernetes API server. Source: kubernetes `staging/src/k8s.io/apiserver/pkg/storage/etcd3`. */

import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { decodeMessage, encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { computeQuantile } from "../rounds.ts";
import { runAtRate } from "./at-rate.ts";
import { createTimedValue, EventDelays } from "./event-delays.ts";
import { callOnce, callUnread, GrpcConnection } from "./grpc-connection.ts";

export const OBJECT_BYTES = 4000;
export const WRITES_PER_SECOND = 500;
/** Each namespace has a watch, and one more watch covers them all. */
export const NAMESPACES = 999;
const WATCH_CONNECTIONS = 10;
const PAGE_OBJECTS = 500;
const PAGES_PER_SECOND = 5;
const COMPACTIONS = 3;
/** A transaction of this many objects fits in one frame. */
const FILL_OPS = 4;
const FILL_AT_A_TIME = 64;
/** The step between written objects. It is prime, so an object is written again only after all others. */
const STRIDE = 1_000_003;
const PREFIX = "/registry/pods/";

export interface KubernetesLoad {
  readonly url: string;
  readonly objects: number;
  readonly seconds: number;
  /** `fillObjects` writes each object's revision to this file, which stands for an API server's cache. */
  readonly cacheFile: string;
}

/** Median, 99th percentile and maximum, in milliseconds. */
export type Latencies = readonly [p50: number, p99: number, max: number];
export type KubernetesResult = Readonly<Record<"writes" | "events" | "pages", Latencies>>;

const formatNamespace = (at: number): string => `${PREFIX}namespace-${String(at).padStart(4, "0")}/`;
const prefixRange = (prefix: string) => ({
  key: Buffer.from(prefix),
  rangeEnd: Buffer.from(`${prefix.slice(0, -1)}0`),
});

/** Keys ascend with `at`. */
function formatObjectKey(at: number, objects: number): Buffer {
  return Buffer.from(
    `${formatNamespace(Math.floor((at * NAMESPACES) / objects))}pod-${String(at).padStart(9, "0")}`,
  );
}

const buildPut = (key: Uint8Array, writtenAt: number): MessageInitShape<typeof rpc.RequestOpSchema> => ({
  request: { case: "requestPut", value: { key, value: createTimedValue(writtenAt, OBJECT_BYTES) } },
});

async function sendTxn(
  connection: GrpcConnection,
  request: MessageInitShape<typeof rpc.TxnRequestSchema>,
): Promise<number> {
  const bytes = await callOnce(
    connection,
    getMethodPath(rpc.KV.method.txn),
    encodeMessage(rpc.TxnRequestSchema, request),
  );
  const { succeeded, header } = decodeMessage(rpc.TxnResponseSchema, bytes);
  if (!succeeded)
    throw new EnvironmentError("benchmark_failed", "an object does not have the revision of its last write");
  return toNumber(header?.revision ?? 0n);
}

/** Creates the objects in a scattered order, so that the order of revisions is not that of the keys. */
export async function fillObjects({ url, objects, cacheFile }: KubernetesLoad): Promise<object> {
  const connection = await GrpcConnection.open(url);
  const revisions = Array.from({ length: objects }, () => 0);
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < objects) {
      const from = next;
      next = Math.min(from + FILL_OPS, objects);
      const batch = Array.from({ length: next - from }, (_, at) => ((from + at) * STRIDE) % objects);
      const revision = await sendTxn(connection, {
        success: batch.map((at) => buildPut(formatObjectKey(at, objects), 0)),
      });
      for (const at of batch) revisions[at] = revision;
    }
  };
  await Promise.all(Array.from({ length: FILL_AT_A_TIME }, worker));
  writeFileSync(cacheFile, JSON.stringify(revisions));
  return {};
}

/** Updates objects at a fixed rate, while watches, paged lists and compactions run concurrently. */
export async function runKubernetesLoad({
  url,
  objects,
  seconds,
  cacheFile,
}: KubernetesLoad): Promise<KubernetesResult> {
  const revisions = JSON.parse(readFileSync(cacheFile, "utf8")) as number[];
  const connection = await GrpcConnection.open(url);
  const events = new EventDelays();
  events.watch(connection, [{ ...prefixRange(PREFIX), prevKv: true }]);
  const watches = Array.from({ length: NAMESPACES }, (_, at) => ({
    ...prefixRange(formatNamespace(at)),
    prevKv: true,
  }));
  for (const some of Map.groupBy(watches, (_, at) => at % WATCH_CONNECTIONS).values())
    events.watch(await GrpcConnection.open(url), some);
  await events.waitForEvents(0);

  const writes: number[] = [];
  const pages: number[] = [];
  let newest = revisions.reduce((a, b) => Math.max(a, b));
  /** Lists read at this revision. It is always newer than the last compaction's. */
  let listed = newest;
  const update = async (dueAt: number, count: number): Promise<void> => {
    const at = ((count + (objects >> 1)) * STRIDE) % objects;
    const key = formatObjectKey(at, objects);
    const targetUnion = { case: "modRevision", value: BigInt(revisions[at] ?? 0) } as const;
    newest = await sendTxn(connection, {
      compare: [{ key, target: rpc.Compare_CompareTarget.MOD, targetUnion }],
      success: [buildPut(key, dueAt)],
      failure: [{ request: { case: "requestRange", value: { key } } }],
    });
    revisions[at] = newest;
    writes.push(performance.now() - dueAt);
  };
  const end = performance.now() + seconds * 1000;
  /**
   * Reads pages one after another.
   * @param getPageRange Returns the range of keys that remain at a page.
   */
  const list = async (
    getPageRange: (page: number) => Pick<rpc.RangeRequest, "key" | "rangeEnd">,
  ): Promise<void> => {
    for (let page = 0; performance.now() < end; page++) {
      const start = performance.now();
      const request = { ...getPageRange(page), limit: BigInt(PAGE_OBJECTS), revision: BigInt(listed) };
      await callUnread(
        connection,
        getMethodPath(rpc.KV.method.range),
        encodeMessage(rpc.RangeRequestSchema, request),
      );
      pages.push(performance.now() - start);
      await delay(Math.max(0, start + 1000 / PAGES_PER_SECOND - performance.now()));
    }
  };
  const compact = async (): Promise<void> => {
    for (let count = 0; count < COMPACTIONS; count++) {
      const revision = BigInt(listed);
      await delay((seconds * 1000) / (COMPACTIONS + 1));
      listed = newest;
      const request = encodeMessage(rpc.CompactionRequestSchema, { revision });
      await callOnce(connection, getMethodPath(rpc.KV.method.compact), request);
    }
  };
  await Promise.all([
    runAtRate(WRITES_PER_SECOND, seconds, update),
    list((page) => ({
      ...prefixRange(PREFIX),
      key: formatObjectKey((page * PAGE_OBJECTS) % objects, objects),
    })),
    list((page) => prefixRange(formatNamespace(page % NAMESPACES))),
    compact(),
  ]);
  await events.waitForEvents(2 * writes.length);
  return {
    writes: summarizeLatencies(writes),
    events: summarizeLatencies(events.delays),
    pages: summarizeLatencies(pages),
  };
}

const summarizeLatencies = (times: readonly number[]): Latencies => [
  computeQuantile(times, 0.5),
  computeQuantile(times, 0.99),
  computeQuantile(times, 1),
];
