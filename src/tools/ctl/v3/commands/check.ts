/** `check …`: measures a cluster's throughput and memory use. Source: etcd `etcdctl/ctlv3/command/check.go`. */

import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { rawOfText } from "#lib/bytes/raw-text.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { quoted } from "#lib/go/quote.ts";
import { progressBar } from "#lib/terminal/progress-bar.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import { ExitCode, Failure } from "#tools/ctl/exit.ts";
import { onInterrupt } from "#tools/ctl/interruption.ts";
import { write } from "#tools/ctl/output.ts";
import { progress } from "#tools/ctl/progress.ts";
import type { GrpcClient } from "#wire/client/grpc-client.ts";
import {
  KV,
  Maintenance,
  newCompactionRequest,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
} from "#wire/proto/gen/rpc.ts";
import { prefixEnd } from "#wire/proto/prefix-end.ts";
import { textOf } from "../explain.ts";
import { residentMemory } from "../resident-memory.ts";
import { NO_TIMEOUT, type V3Session } from "../session.ts";

const MODELS = {
  s: "s",
  small: "s",
  m: "m",
  medium: "m",
  l: "l",
  large: "l",
  xl: "xl",
  xLarge: "xl",
} as const;
type Model = "s" | "m" | "l" | "xl";

/** The writes per second and the number of connections of each load. */
const PERF: Readonly<Record<Model, { readonly rate: number; readonly clients: number }>> = {
  s: { rate: 150, clients: 50 },
  m: { rate: 1000, clients: 200 },
  l: { rate: 8000, clients: 500 },
  xl: { rate: 15_000, clients: 1000 },
};
const PERF_SECONDS = 60;
const PERF_KEY_BYTES = 256;
const PERF_VALUE_BYTES = 1024;
const RATE_RATIO_MIN = 0.9;
const LATENCY_MS_MAX = 500;
const DEVIATION_MS_MAX = 100;

const DATASCALE: Readonly<Record<Model, { readonly keys: number; readonly clients: number }>> = {
  s: { keys: 10_000, clients: 50 },
  m: { keys: 100_000, clients: 200 },
  l: { keys: 1_000_000, clients: 500 },
  xl: { keys: 3_000_000, clients: 1000 },
};
const DATASCALE_BYTES = 1024;
const MEGABYTE = 1024 * 1024;

const CLEAN_UP = { timeoutMs: 30_000 };

const flags = (prefix: string) =>
  ({
    load: text("workload size: s, m, l or xl", "s"),
    prefix: text("prefix for the test keys, which are deleted afterwards", prefix),
    "auto-compact": boolean("compact the history at the end"),
    "auto-defrag": boolean("defragment the database at the end"),
  }) as const;

export const checkPerf: Command<V3Session> = command({
  usage: "perf [options]",
  more: "Writes 150, 1000, 8000 or 15000 keys per second for one minute, depending on --load.",
  flags: flags("/etcdctl-check-perf/"),
  async run(session, _args, { load, prefix, autoCompact, autoDefrag }) {
    const { rate, clients: count } = PERF[modelOf(load)];
    const clients = await connections(session, count);
    const [first] = clients;
    if (first === undefined) return;
    await requireEmptyPrefix(first, prefix);
    const interruption = onInterrupt();
    const writer = new Writer(prefix, PERF_KEY_BYTES, PERF_VALUE_BYTES);
    const line = progress("writing");
    const begin = performance.now();
    const seconds = (): number => (performance.now() - begin) / 1000;
    const isOver = (): boolean => seconds() >= PERF_SECONDS || interruption.signal.aborted;
    let sent = 0;
    const work = async (client: GrpcClient): Promise<void> => {
      while (!isOver()) {
        if (sent >= seconds() * rate) {
          await sleep(1);
          continue;
        }
        sent += 1;
        await writer.write(client);
      }
    };
    const drawing = setInterval(() => line.show(`writing ${progressBar(seconds(), PERF_SECONDS)}`), 1000);
    await Promise.all(clients.map(work));
    clearInterval(drawing);
    line.end();
    const elapsed = seconds();
    await cleanUp(first, prefix, { autoCompact, autoDefrag });
    reportPerf(writer, writer.tookMs.length / elapsed, rate);
  },
});

/** @throws Failure */
function reportPerf(writer: Writer, rate: number, wanted: number): void {
  const { tookMs } = writer;
  const mean = tookMs.reduce((sum, ms) => sum + ms, 0) / Math.max(1, tookMs.length);
  const deviation = Math.sqrt(
    tookMs.reduce((sum, ms) => sum + (ms - mean) ** 2, 0) / Math.max(1, tookMs.length),
  );
  const slowest = tookMs.reduce((most, ms) => Math.max(most, ms), 0);
  const shown = (ms: number): string => `${(ms / 1000).toFixed(6)}s`;
  const checks: readonly (readonly [isGood: boolean, good: string, bad: string])[] = [
    [
      rate / wanted > RATE_RATIO_MIN,
      `PASS: Throughput is ${Math.floor(rate) + 1} writes/s`,
      `FAIL: Throughput too low: ${Math.floor(rate) + 1} writes/s`,
    ],
    [
      slowest <= LATENCY_MS_MAX,
      `PASS: Slowest request took ${shown(slowest)}`,
      `Slowest request took too long: ${shown(slowest)}`,
    ],
    [
      deviation <= DEVIATION_MS_MAX,
      `PASS: Stddev is ${shown(deviation)}`,
      `Stddev too high: ${shown(deviation)}`,
    ],
  ];
  const hasErrors = writer.printErrors();
  for (const [isGood, good, bad] of checks) write(`${isGood ? good : bad}\n`);
  const isGood = !hasErrors && checks.every(([each]) => each);
  write(isGood ? "PASS\n" : "FAIL\n");
  if (isGood) return;
  throw new Failure(ExitCode.error, "");
}

export const checkDatascale: Command<V3Session> = command({
  usage: "datascale [options]",
  more: `Writes 10,000, 100,000, 1,000,000 or 3,000,000 keys of 1 KiB, depending on --load.
  Reports how much the first endpoint's memory grew.`,
  flags: flags("/etcdctl-check-datascale/"),
  async run(session, _args, { load, prefix, autoCompact, autoDefrag }) {
    const { keys, clients: count } = DATASCALE[modelOf(load)];
    const clients = await connections(session, count);
    const [first] = clients;
    if (first === undefined) return;
    await requireEmptyPrefix(first, prefix);
    const cluster = await session.cluster();
    const before = await residentMemory(cluster);
    write(
      `Start data scale check for work load [${keys} key-value pairs, ${DATASCALE_BYTES} bytes per key-value, ${count} concurrent clients].\n`,
    );
    const { signal } = onInterrupt();
    const writer = new Writer(prefix, DATASCALE_BYTES / 2, DATASCALE_BYTES / 2);
    const line = progress("writing");
    const drawing = setInterval(() => line.show(`writing ${progressBar(writer.tookMs.length, keys)}`), 1000);
    let sent = 0;
    const work = async (client: GrpcClient): Promise<void> => {
      while (sent < keys && !signal.aborted) {
        sent += 1;
        await writer.write(client);
      }
    };
    await Promise.all(clients.map(work));
    clearInterval(drawing);
    line.end();
    let after: number;
    try {
      after = await residentMemory(cluster);
    } finally {
      await cleanUp(first, prefix, { autoCompact, autoDefrag });
    }
    if (signal.aborted) throw new Failure(ExitCode.interrupted, "interrupted");
    if (writer.printErrors()) throw new Failure(ExitCode.error, "not all keys could be written");
    write(`PASS: Approximate system memory used : ${((after - before) / MEGABYTE).toFixed(2)} MB.\n`);
  },
});

/** Puts random keys and records the latency of each put. */
class Writer {
  readonly tookMs: number[] = [];
  readonly #errors = new Map<string, number>();
  readonly #prefix: Buffer;
  readonly #keyBytes: number;
  readonly #value: Uint8Array;

  constructor(prefix: string, keyBytes: number, valueBytes: number) {
    this.#prefix = Buffer.from(rawOfText(prefix));
    this.#keyBytes = keyBytes;
    this.#value = new Uint8Array(valueBytes);
  }

  async write(client: GrpcClient): Promise<void> {
    const key = Buffer.concat([this.#prefix, randomBytes(8), Buffer.alloc(this.#keyBytes - 8)]);
    const begin = performance.now();
    try {
      await client.call(KV.Put, newPutRequest({ key, value: this.#value }), NO_TIMEOUT);
    } catch (error) {
      const why = textOf(error);
      this.#errors.set(why, (this.#errors.get(why) ?? 0) + 1);
    }
    this.tookMs.push(performance.now() - begin);
  }

  /** @returns whether there were any errors. */
  printErrors(): boolean {
    if (this.#errors.size === 0) return false;
    write("FAIL: too many errors\n");
    for (const [message, count] of this.#errors) write(`FAIL: ERROR(${message}) -> ${count}\n`);
    return true;
  }
}

/** @throws Failure */
function modelOf(load: string): Model {
  if (Object.hasOwn(MODELS, load)) return MODELS[load as keyof typeof MODELS];
  throw new Failure(ExitCode.badFeature, `unknown load option ${load}`, { hint: "s, m, l or xl" });
}

async function connections(session: V3Session, count: number): Promise<readonly GrpcClient[]> {
  const cluster = await session.cluster();
  return Promise.all(Array.from({ length: count }, async () => session.open(cluster)));
}

/** The cleanup deletes the whole prefix, so it must start empty. @throws Failure */
async function requireEmptyPrefix(client: GrpcClient, prefix: string): Promise<void> {
  const key = rawOfText(prefix);
  const request = newRangeRequest({ key, rangeEnd: prefixEnd(key), limit: 1 });
  const { kvs } = await client.call(KV.Range, request, NO_TIMEOUT);
  if (kvs.length === 0) return;
  const message = `prefix ${quoted(prefix)} has keys. Delete with 'etcdctl del --prefix ${prefix}' first`;
  throw new Failure(ExitCode.invalidInput, message);
}

async function cleanUp(
  client: GrpcClient,
  prefix: string,
  { autoCompact, autoDefrag }: { readonly autoCompact: boolean; readonly autoDefrag: boolean },
): Promise<void> {
  const key = rawOfText(prefix);
  const request = newDeleteRangeRequest({ key, rangeEnd: prefixEnd(key) });
  const { header } = await client.call(KV.DeleteRange, request, CLEAN_UP);
  if (autoCompact) {
    const revision = header?.revision ?? 0;
    write(`Compacting with revision ${revision}\n`);
    await client.call(KV.Compact, newCompactionRequest({ revision, physical: true }), CLEAN_UP);
    write(`Compacted with revision ${revision}\n`);
  }
  if (!autoDefrag) return;
  for (const endpoint of client.endpoints) {
    write(`Defragmenting ${quoted(endpoint)}\n`);
    await client.call(Maintenance.Defragment, {}, { ...CLEAN_UP, endpoint });
    write(`Defragmented ${quoted(endpoint)}\n`);
  }
}
