/**
 * The entry point of a UDP thread, started by udp-threads.ts. Each thread has its own sockets and answer cache, and
 * gets clusters from the main thread. The kernel distributes clients among the threads.
 */
import { parentPort, workerData } from "node:worker_threads";
import { must } from "#lib/assert.ts";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { RemoteRegistry } from "./registry-port.ts";
import { Responder } from "./responder.ts";
import { STAT, serveUdp, type UdpService, withServfailOnError } from "./serving.ts";
import type { ThreadCommand, ThreadData, ThreadMessage } from "./udp-threads.ts";

/** How often the cache statistics are published. */
const STATS_INTERVAL_MS = 250;

const port = must(parentPort, () => "this file must run as a worker thread");
const { udp, settings, index, stats } = workerData as ThreadData;
const post = (message: ThreadMessage): void => port.postMessage(message);

const registry = new RemoteRegistry(port, index);
const responder = new Responder({ ...settings, discovery: registry });
// The main thread has already logged registry failures.
const respond = withServfailOnError(responder, (error) => {
  if (!(error instanceof EnvironmentError)) post({ type: "bug", error });
});
let service: UdpService | undefined;

const timer = setInterval(() => {
  const { hits, misses, bytes } = responder.stats;
  stats[STAT.hits] = hits;
  stats[STAT.misses] = misses;
  stats[STAT.bytes] = bytes;
}, STATS_INTERVAL_MS);

async function close(): Promise<void> {
  clearInterval(timer);
  await service?.close();
  port.close();
}

port.on("message", (command: ThreadCommand) => {
  if (command.type === "close") void close();
  else registry.handleResult(command);
});

async function listen(): Promise<void> {
  try {
    service = await serveUdp(udp, respond, stats, ({ message }) => post({ type: "error", message }), true);
    post({ type: "listening" });
  } catch (error) {
    const code = error instanceof EnvironmentError ? error.code : "listen_failed";
    post({ type: "failed", code, message: getErrorMessage(error) });
  }
}

void listen();
