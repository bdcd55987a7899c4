/**
 * Measures one watcher while other clients read everything in a loop. Source: etcd `tests/e2e/watch_test.go`
 * TestWatchDelayForEvent.
 */

import { request } from "node:http";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { KV, PutRequestSchema, RangeRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { computeQuantile } from "../rounds.ts";
import { runAtRate } from "./at-rate.ts";
import { createTimedValue, EventDelays } from "./event-delays.ts";
import { callOnce, callUnread, GrpcConnection } from "./grpc-connection.ts";
import type { Load, Result } from "./work.ts";

export type ReadLoad = Pick<Load, "url" | "clients" | "seconds">;

const PUTS_PER_SECOND = 20;
const KEY = Buffer.from("watched");
const FROM = "bench/";
const TO = "bench0";

/**
 * gRPC readers share the watcher's connection, as in etcd's test.
 * @returns the delays from each put to its event, and the rate of the reads.
 */
export async function watchBesideReads(protocol: "grpc" | "json", load: ReadLoad): Promise<Result> {
  const connection = await GrpcConnection.open(load.url);
  const events = new EventDelays();
  events.watch(connection, [{ key: KEY }]);
  await events.waitForEvents(0);
  const range = encodeMessage(RangeRequestSchema, { key: Buffer.from(FROM), rangeEnd: Buffer.from(TO) });
  const read = () =>
    protocol === "grpc" ? callUnread(connection, getMethodPath(KV.method.range), range) : readJson(load.url);
  const start = performance.now();
  let answers = 0;
  const reader = async (): Promise<void> => {
    for (; performance.now() < start + load.seconds * 1000; answers++) await read();
  };
  const put = (dueAt: number): Promise<unknown> =>
    callOnce(
      connection,
      getMethodPath(KV.method.put),
      encodeMessage(PutRequestSchema, { key: KEY, value: createTimedValue(dueAt, 8) }),
    );
  await Promise.all([
    runAtRate(PUTS_PER_SECOND, load.seconds, put),
    ...Array.from({ length: load.clients }, reader),
  ]);
  const perSecond = (answers / (performance.now() - start)) * 1000;
  await events.waitForEvents(PUTS_PER_SECOND * load.seconds);
  connection.close();
  const at = (fraction: number): number => computeQuantile(events.delays, fraction);
  return { perSecond, answers, p50: at(0.5), p99: at(0.99), max: at(1) };
}

function readJson(url: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const sent = request(`${url}/v3/kv/range`, { method: "POST" }, (response) => {
      if (response.statusCode === 200) response.resume().on("end", resolve).on("error", reject);
      else reject(new EnvironmentError("benchmark_failed", `/v3/kv/range: status ${response.statusCode}`));
    });
    sent.on("error", reject).end(JSON.stringify({ key: btoa(FROM), range_end: btoa(TO) }));
  });
}
