/**
 * The entry point of a UDP thread, started by udp-threads.ts. Each thread has its own sockets and answer cache, and
 * gets clusters from the main thread. The kernel distributes clients among the threads.
 */
import { parentPort, workerData } from "node:worker_threads";
import { must } from "../../lib/assert.ts";
import { codeOf, EnvironmentError, messageOf } from "../../lib/errors.ts";
import { bindUdp } from "./bind.ts";
import { RemoteRegistry } from "./registry-port.ts";
import { createUdpServer } from "./server-udp.ts";
import { createDatagramAnswer, createServingResponder, respondAlways } from "./serving.ts";
import { STAT, type ThreadData, type ThreadMessage, type ThreadOrder } from "./udp-threads.ts";

/** How often the cache statistics are published. */
const STATS_INTERVAL_MS = 250;

const port = must(parentPort, () => "this file is a thread, not a program");
const { listen, settings, rate, index, stats, closeGraceMs } = workerData as ThreadData;
const post = (message: ThreadMessage): void => port.postMessage(message);

const registry = new RemoteRegistry(port, index);
const responder = createServingResponder(settings, registry);
// The main thread has already logged registry failures.
const respond = respondAlways(responder, (error) => {
  if (!(error instanceof EnvironmentError)) post({ type: "bug", error });
});
const counts = {
  get queries(): number {
    return stats[STAT.queries] ?? 0;
  },
  set queries(value: number) {
    stats[STAT.queries] = value;
  },
  get rateLimited(): number {
    return stats[STAT.rateLimited] ?? 0;
  },
  set rateLimited(value: number) {
    stats[STAT.rateLimited] = value;
  },
};
const answer = createDatagramAnswer(respond, rate, counts);
const servers = listen.map(({ host }) => createUdpServer(host, answer, { shared: true }));

const timer = setInterval(() => {
  const { hits, misses, bytes } = responder.stats;
  stats[STAT.hits] = hits;
  stats[STAT.misses] = misses;
  stats[STAT.bytes] = bytes;
}, STATS_INTERVAL_MS);

async function close(): Promise<void> {
  clearInterval(timer);
  await Promise.all(servers.map((server) => server.close(closeGraceMs)));
  port.close();
}

port.on("message", (command: ThreadOrder) => {
  if (command.type === "close") void close();
  else registry.take(command);
});

try {
  for (const [i, { host, port: wanted }] of listen.entries()) {
    const { socket } = must(servers[i], () => "a server for each address");
    await bindUdp(socket, host, wanted);
    socket.on("error", (error) => post({ type: "error", message: error.message }));
  }
  post({ type: "listening" });
} catch (error) {
  post({
    type: "failed",
    code: codeOf(error),
    message: messageOf(error),
  });
}
