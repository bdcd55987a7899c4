/** The workloads of the v3 load generator. */

import { hash } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  CompactionRequestSchema,
  Compare_CompareResult,
  Compare_CompareTarget,
  LeaseGrantRequestSchema,
  LeaseGrantResponseSchema,
  LeaseKeepAliveRequestSchema,
  Maintenance,
  PutRequestSchema,
  PutResponseSchema,
  RangeRequestSchema,
  TxnRequestSchema,
  WatchRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { computeQuantile } from "../rounds.ts";
import { callOnce, GrpcConnection, type LoadStream } from "./grpc-connection.ts";

const KV = "/etcdserverpb.KV/";
const LEASE = "/etcdserverpb.Lease/";
/** The default number of puts per transaction in `fill`. */
const FILL_OPS = 50;
const FILL_AT_A_TIME = 8;
const LEASE_TTL_SECONDS = 3600n;

export type Method = "put" | "range" | "serializable" | "txn";

export interface Load {
  readonly url: string;
  /** Concurrent clients. Each waits for its response before the next request. */
  readonly clients: number;
  readonly connections: number;
  readonly seconds: number;
  readonly warmUpSeconds: number;
  /** The number of distinct keys, which are used in rotation. */
  readonly keys: number;
  readonly valueBytes: number;
}

export interface Result {
  /** The rate after the warm-up. */
  readonly perSecond: number;
  /** All responses, including the warm-up, for computing CPU time per response. */
  readonly answers: number;
  /** Latencies in milliseconds. */
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

export interface FillLoad extends Pick<Load, "url" | "keys" | "valueBytes"> {
  readonly putsPerTxn?: number;
  /** Whether the keys are written in a random order, which is the same in every run. */
  readonly isShuffled?: boolean;
}

export interface CompactionLoad extends Load {
  /** The number of revisions that the compaction removes. */
  readonly history: number;
}

export interface CompactionResult extends Result {
  readonly compactionSeconds: number;
}

/** Records responses and, after the warm-up, their latencies. */
export class Meter {
  readonly #from: number;
  #until: number;
  #latencies: number[] = [];
  #answers = 0;

  constructor({ seconds, warmUpSeconds }: Pick<Load, "seconds" | "warmUpSeconds">) {
    this.#from = performance.now() + warmUpSeconds * 1000;
    this.#until = this.#from + seconds * 1000;
  }

  /** The length of the measurement. */
  get seconds(): number {
    return (this.#until - this.#from) / 1000;
  }

  /** Ends the measurement now. */
  stop(): void {
    this.#until = performance.now();
  }

  /** Records `count` responses. @returns false once the measurement is over. */
  record(startedAt: number, now: number, count = 1): boolean {
    this.#answers += count;
    if (now >= this.#until) return false;
    if (now >= this.#from) {
      for (let each = 0; each < count; each++) this.#latencies.push(now - startedAt);
    }
    return true;
  }

  get result(): Result {
    const sorted = Float64Array.from(this.#latencies).toSorted();
    const at = (fraction: number): number => sorted[Math.floor((sorted.length - 1) * fraction)] ?? Number.NaN;
    return {
      perSecond: sorted.length / this.seconds,
      answers: this.#answers,
      p50: at(0.5),
      p99: at(0.99),
      max: at(1),
    };
  }
}

/** Calls one method repeatedly from every client. */
export async function runUnary(method: Method, load: Load): Promise<Result> {
  const connections = await openAll(load);
  return callRepeatedly(method, load, connections, new Meter(load));
}

/** Calls until the meter's time is over, and then closes the connections. */
async function callRepeatedly(
  method: Method,
  load: Load,
  connections: readonly GrpcConnection[],
  meter: Meter,
): Promise<Result> {
  const { path, message } = buildRequest(method, load);
  await new Promise<void>((resolve, reject) => {
    let inFlight = 0;
    const send = (connection: GrpcConnection): void => {
      const startedAt = performance.now();
      inFlight++;
      connection.call(path, message(), {
        onEnd: (status, text) => {
          inFlight--;
          if (status !== "0") reject(toCallError(path, status, text));
          else if (meter.record(startedAt, performance.now())) send(connection);
          else if (inFlight === 0) resolve();
        },
      });
    };
    for (let client = 0; client < load.clients; client++) send(pick(connections, client));
  });
  for (const connection of connections) connection.close();
  return meter.result;
}

/**
 * All clients watch one key. Each put waits until every client has seen the previous put, and that wait is the reported
 * latency.
 * @param onCreated Called when all watches exist.
 */
export async function watch(load: Load, onCreated?: () => void): Promise<Result> {
  const connections = await openAll(load);
  const writer = await GrpcConnection.open(load.url);
  const key = formatKey(0);
  const request = encodeMessage(WatchRequestSchema, {
    requestUnion: { case: "createRequest", value: { key } },
  });
  const meter = new Meter(load);
  await new Promise<void>((resolve, reject) => {
    let missing = load.clients;
    let startedAt = 0;
    let isCreated = false;
    const put = encodeMessage(PutRequestSchema, { key, value: createValue(load) });
    const next = (): void => {
      missing = load.clients;
      startedAt = performance.now();
      callOnce(writer, `${KV}Put`, put).catch(reject);
    };
    const seen = (): void => {
      if (--missing > 0) return;
      if (isCreated && !meter.record(startedAt, performance.now(), load.clients)) resolve();
      else {
        if (!isCreated) onCreated?.();
        isCreated = true;
        next();
      }
    };
    for (let client = 0; client < load.clients; client++) {
      const connection = pick(connections, client);
      const stream = connection.open("/etcdserverpb.Watch/Watch", {
        onMessage: seen,
        onEnd: (status, text) => reject(toCallError("Watch", status, text)),
      });
      connection.send(stream, request, false);
    }
  });
  for (const connection of [...connections, writer]) connection.close();
  return meter.result;
}

/** Each client renews its own lease on its own stream, as soon as the previous renewal returns. */
export async function keepAlive(load: Load): Promise<Result> {
  const connections = await openAll(load);
  const requests = await Promise.all(
    Array.from({ length: load.clients }, async (_, client) => {
      const grant = encodeMessage(LeaseGrantRequestSchema, { TTL: LEASE_TTL_SECONDS });
      const answer = await callOnce(pick(connections, client), `${LEASE}LeaseGrant`, grant);
      const { ID } = decodeMessage(LeaseGrantResponseSchema, answer);
      return encodeMessage(LeaseKeepAliveRequestSchema, { ID });
    }),
  );
  const meter = new Meter(load);
  await new Promise<void>((resolve, reject) => {
    for (const [client, request] of requests.entries()) {
      const connection = pick(connections, client);
      let startedAt = performance.now();
      const stream: LoadStream = connection.open(`${LEASE}LeaseKeepAlive`, {
        onMessage: () => {
          const now = performance.now();
          if (!meter.record(startedAt, now)) resolve();
          else {
            startedAt = now;
            connection.send(stream, request, false);
          }
        },
        onEnd: (status, text) => reject(toCallError("LeaseKeepAlive", status, text)),
      });
      connection.send(stream, request, false);
    }
  });
  for (const connection of connections) connection.close();
  return meter.result;
}

/** Puts the keys in rotation, in batched transactions. By default, it puts each key once. */
export async function fill(load: FillLoad, puts = load.keys): Promise<Result> {
  using connection = await GrpcConnection.open(load.url);
  const order = load.isShuffled === true ? shuffleIndexes(load.keys) : undefined;
  const withKey = createTemplate((key) =>
    encodeMessage(TxnRequestSchema, {
      success: [{ request: { case: "requestPut", value: { key, value: createValue(load) } } }],
    }),
  );
  const encodePut = (at: number): Uint8Array => {
    const put = withKey(order?.[at % load.keys] ?? at % load.keys);
    // The value is the last field.
    makeUnique(put, put.length - load.valueBytes);
    return put;
  };
  const latencies: number[] = [];
  const start = performance.now();
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < puts) {
      const from = next;
      next = Math.min(from + (load.putsPerTxn ?? FILL_OPS), puts);
      // Joining encoded messages joins their lists, so this is one transaction with all the puts.
      const request = Buffer.concat(Array.from({ length: next - from }, (_, at) => encodePut(from + at)));
      const startedAt = performance.now();
      await callOnce(connection, `${KV}Txn`, request);
      latencies.push(performance.now() - startedAt);
    }
  };
  await Promise.all(Array.from({ length: FILL_AT_A_TIME }, worker));
  return {
    perSecond: (puts / (performance.now() - start)) * 1000,
    answers: puts,
    p50: computeQuantile(latencies, 0.5),
    p99: computeQuantile(latencies, 0.99),
    max: computeQuantile(latencies, 1),
  };
}

/** Measures puts from the request for a compaction until its end. Every server gets the same history to remove. */
export async function compact(load: CompactionLoad): Promise<CompactionResult> {
  const connection = await GrpcConnection.open(load.url);
  const createRevision = async (): Promise<bigint> => {
    const put = encodeMessage(PutRequestSchema, { key: formatKey(0), value: createValue(load) });
    return (
      decodeMessage(PutResponseSchema, await callOnce(connection, `${KV}Put`, put)).header?.revision ?? 0n
    );
  };
  const compactTo = async (revision: bigint): Promise<void> => {
    await callOnce(
      connection,
      `${KV}Compact`,
      encodeMessage(CompactionRequestSchema, { revision, physical: true }),
    );
    // A hash reads the file, so it waits for any deletions that the server has only queued.
    await callOnce(connection, getMethodPath(Maintenance.method.hash), new Uint8Array(0));
  };
  // A faster server has more revisions left from earlier rounds.
  await compactTo(await createRevision());
  await fill(load, load.history);
  const revision = await createRevision();
  const connections = await openAll(load);
  const meter = new Meter({ ...load, seconds: Number.POSITIVE_INFINITY });
  const compactAfterWarmUp = async (): Promise<void> => {
    await delay(load.warmUpSeconds * 1000);
    await compactTo(revision);
    meter.stop();
  };
  const [result] = await Promise.all([callRepeatedly("put", load, connections, meter), compactAfterWarmUp()]);
  connection.close();
  return { ...result, compactionSeconds: meter.seconds };
}

async function openAll({ url, connections, clients }: Load): Promise<readonly GrpcConnection[]> {
  const count = Math.min(connections, clients);
  return Promise.all(Array.from({ length: count }, () => GrpcConnection.open(url)));
}

function pick(connections: readonly GrpcConnection[], client: number): GrpcConnection {
  const connection = connections[client % connections.length];
  if (connection === undefined) throw new RangeError("a load without a connection");
  return connection;
}

const toCallError = (what: string, status: string | undefined, text: string): EnvironmentError =>
  new EnvironmentError("benchmark_failed", `${what}: status ${status}: ${text}`);

/** Returns the numbers below `count`, sorted by their hashes. */
function shuffleIndexes(count: number): number[] {
  const hashed = Array.from({ length: count }, (_, at) => ({ at, rank: hash("sha1", String(at)) }));
  return hashed.toSorted((a, b) => (a.rank < b.rank ? -1 : 1)).map(({ at }) => at);
}

/** The range of the keys that `formatKey` returns. */
export const ALL_KEYS = { key: Buffer.from("bench/"), rangeEnd: Buffer.from("bench0") };

/** All keys have the same length. */
export function formatKey(at: number): Buffer {
  return Buffer.from(`bench/${String(at).padStart(10, "0")}`, "latin1");
}

/** Returns a value that is unique and cheap to create. */
function createValue({ valueBytes }: Pick<Load, "valueBytes">): Uint8Array {
  const value = Buffer.alloc(valueBytes, "quorate");
  makeUnique(value, 0);
  return value;
}

function makeUnique(bytes: Buffer, valueStart: number): void {
  bytes.write(String(performance.now()), valueStart, "latin1");
}

/**
 * Encodes a request once, and returns a function that copies it with another key. Encoding each request would cost the
 * generator about as much as sending it.
 */
function createTemplate(encode: (key: Uint8Array) => Uint8Array): (at: number) => Buffer {
  const first = formatKey(0);
  const template = Buffer.from(encode(first));
  const starts: number[] = [];
  for (let start = template.indexOf(first); start !== -1; start = template.indexOf(first, start + 1))
    starts.push(start);
  return (at) => {
    const request = Buffer.from(template);
    const key = formatKey(at);
    for (const start of starts) request.set(key, start);
    return request;
  };
}

function buildRequest(method: Method, load: Load): { path: string; message: () => Uint8Array } {
  const value = createValue(load);
  const rotateKeys = (encode: (key: Uint8Array) => Uint8Array): (() => Uint8Array) => {
    const withKey = createTemplate(encode);
    let at = 0;
    return () => withKey(at++ % load.keys);
  };
  switch (method) {
    case "put":
      return {
        path: `${KV}Put`,
        message: rotateKeys((key) => encodeMessage(PutRequestSchema, { key, value })),
      };
    case "range":
    case "serializable": {
      const serializable = method === "serializable";
      return {
        path: `${KV}Range`,
        message: rotateKeys((key) => encodeMessage(RangeRequestSchema, { key, serializable })),
      };
    }
    case "txn":
      return { path: `${KV}Txn`, message: rotateKeys((key) => buildTxn(key, value)) };
    default:
      return method satisfies never;
  }
}

/** Builds a transaction whose comparison always succeeds, and which then puts and reads the key. */
function buildTxn(key: Uint8Array, value: Uint8Array): Uint8Array {
  return encodeMessage(TxnRequestSchema, {
    compare: [
      {
        key,
        target: Compare_CompareTarget.VERSION,
        result: Compare_CompareResult.LESS,
        targetUnion: { case: "version", value: 1_000_000_000n },
      },
    ],
    success: [
      { request: { case: "requestPut", value: { key, value } } },
      { request: { case: "requestRange", value: { key } } },
    ],
  });
}
