/**
 * Loaded into a service with `--import`. A request with the header `X-Leak` then leaves a mebibyte on its connection,
 * which no charge knows about.
 */
import { subscribe } from "node:diagnostics_channel";
import type { IncomingMessage } from "node:http";

const MIB = 1024 * 1024;
const LIMIT_BYTES = 512 * MIB;

const NUMBERS = Array.from({ length: MIB / 8 }, (_, n) => n);
const leaks = new WeakMap<object, unknown[]>();

subscribe("http.server.request.start", (event) => {
  const { headers, socket } = (event as { request: IncomingMessage }).request;
  const kind = headers["x-leak"];
  if (kind === undefined) return;
  const leak = kind === "Buffers" ? Buffer.alloc(MIB, 1) : NUMBERS.slice();
  leaks.set(socket, [...(leaks.get(socket) ?? []), leak]);
  // Do what the kernel would do in a cgroup, which only root could create.
  if (process.memoryUsage.rss() > LIMIT_BYTES) process.kill(process.pid, "SIGKILL");
});
