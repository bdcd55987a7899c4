/**
 * Holds a growing number of waiting members at one process, measures a registration while they wait, and then wakes
 * them all.
 */

import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import type { Readable } from "node:stream";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { must } from "#lib/assert.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { withBothStores } from "../both-stores.ts";
import { runInParallel } from "../keep-alive-client.ts";
import { GrpcConnection } from "../load/grpc-connection.ts";
import { readCpuSeconds } from "../processes.ts";
import type { Report, Row } from "../report.ts";
import type { Run } from "../run.ts";
import type { Checkout } from "../servers/checkout.ts";
import type { Etcd } from "../servers/etcd.ts";
import { readResidentMebibytes } from "../servers/nodes.ts";
import { startQuorate } from "../servers/quorate.ts";
import { makeTokenCreator, timeRegistrations } from "../time-registrations.ts";

const WAITERS_PER_TOKEN = 20;
/** The service accepts 20,000 long polls. Larger measurements use v3 watches, with one connection per token. */
const LONG_POLLS_MAX = 10_000;
/** The service allows no more, and only 8 streams on a connection. */
const WATCHES_PER_STREAM = 4;
const SAMPLES = 50;
const POLL_QUERY = "?wait=true&recursive=true";

/** Resolves when all waiters of a token have received its event. */
type Woken = () => Promise<unknown>;

export function measureWaiters(run: Run): Promise<Report> {
  return withBothStores(run, "waiters", grow);
}

async function* grow(run: Run, name: string, checkout: Checkout, etcd?: Etcd): AsyncIterable<Row> {
  const holder = await startQuorate(run, name, etcd, checkout);
  // With etcd, the registrations arrive at another front end.
  const writer = etcd === undefined ? holder : await startQuorate(run, name, etcd, checkout);
  for (let waiters = 100; waiters <= run.waiters; waiters *= 10) {
    const wait = waiters > LONG_POLLS_MAX ? openWatches : openPolls;
    const tokens = await runInParallel(waiters / WAITERS_PER_TOKEN, async (client) => {
      const url = await client.createToken(holder.url);
      return { url, woken: await wait(url) };
    });
    const memory = Math.max(...holder.pids.map((pid) => readResidentMebibytes(pid)));
    const { woken } = await timeRegistrations(SAMPLES, makeTokenCreator(writer.url), holder.url);
    const start = performance.now();
    const cpuBefore = readCpuSeconds(holder.pids);
    await runInParallel(tokens.length, (client, at) => {
      const token = must(tokens[at], () => `there is no token ${at}`);
      return Promise.all([client.register(token.url, 0, writer.url), token.woken()]);
    });
    yield {
      "waiting members": waiters,
      "memory, MiB": memory,
      "one woken, ms": woken,
      "all woken, ms": performance.now() - start,
      "µs CPU each": ((readCpuSeconds(holder.pids) - cpuBefore) / waiters) * 1e6,
    };
  }
}

/** The service sends the headers as soon as a poll waits. */
async function openPolls(discoveryUrl: string): Promise<Woken> {
  const polls: Readable[] = [];
  // Connecting in turn keeps the listen queue from overflowing.
  while (polls.length < WAITERS_PER_TOKEN) {
    const [response] = (await once(get(discoveryUrl + POLL_QUERY, { agent: false }), "response")) as [
      IncomingMessage,
    ];
    polls.push(response);
  }
  return () => Promise.all(polls.map(expectEvent));
}

async function openWatches(discoveryUrl: string): Promise<Woken> {
  const { origin, pathname } = new URL(discoveryUrl);
  const members = `/_etcd/registry${pathname}/members`;
  const value = {
    key: utf8Encode(`${members}/`),
    rangeEnd: utf8Encode(`${members}0`),
  };
  const request = encodeMessage(rpc.WatchRequestSchema, { requestUnion: { case: "createRequest", value } });
  const connection = await GrpcConnection.open(origin);
  const created = Promise.withResolvers<void>();
  const woken = Promise.withResolvers<void>();
  let watches = 0;
  let events = 0;
  const onEnd = (_: unknown, text: string): void =>
    woken.reject(new EnvironmentError("benchmark_failed", `a watch ended: ${text}`));
  const onMessage = (message: Uint8Array): void => {
    const response = decodeMessage(rpc.WatchResponseSchema, message);
    if (response.canceled) onEnd(undefined, response.cancelReason);
    if (response.created && ++watches === WAITERS_PER_TOKEN) created.resolve();
    if (response.events.length > 0 && ++events === WAITERS_PER_TOKEN) woken.resolve();
  };
  for (let opened = 0; opened < WAITERS_PER_TOKEN; opened += WATCHES_PER_STREAM) {
    const stream = connection.open(getMethodPath(rpc.Watch.method.watch), { onMessage, onEnd });
    for (let at = 0; at < WATCHES_PER_STREAM; at++) connection.send(stream, request, false);
  }
  await Promise.race([created.promise, woken.promise]);
  return () => woken.promise.finally(() => connection.close());
}

async function expectEvent(poll: Readable): Promise<void> {
  const body = (await poll.toArray()).join("");
  if (!body.includes('"action":"create"'))
    throw new EnvironmentError(
      "benchmark_failed",
      `a long poll ended without its event: ${JSON.stringify(body)}`,
    );
}
