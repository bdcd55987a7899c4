/** Every protocol of a listener charges the same memory budget. */

import { once } from "node:events";
import { expect, test } from "vitest";
import { Setting } from "#etcd-api/server/http2/http2.ts";
import { unary } from "#etcd-api/server/service.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { createLoggerWithSink } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createEchoMethods, ECHO } from "#test/unit/etcd-api/server/support/echo.ts";
import {
  call,
  data,
  grpcHeaders,
  HELLO,
  headers,
  httpHeaders,
  message,
  rstStream,
  settings,
} from "#test/unit/etcd-api/server/support/frames.ts";
import { RawClient } from "#test/unit/etcd-api/server/support/raw-client.ts";
import { openServer, type ServerHarness } from "./socket.ts";

/** More than the operating system buffers for a connection. */
const LARGE = new Uint8Array(32 * 1024 * 1024);
const FILLER = "x".repeat(12_000);
const same = (bytes: Uint8Array): Uint8Array => bytes;
const http2 = (...frames: readonly Buffer[]): Buffer =>
  Buffer.concat([HELLO, settings([Setting.initialWindowSize, 0]), ...frames]);
const get = (id: number, path: string): Buffer => headers(id, httpHeaders("GET", path), true);

/** Starts a server with a budget of 10 KB. `dropped` resolves when the budget closes a connection. */
async function serve(): Promise<
  ServerHarness & { budget: MemoryBudget; dropped: Promise<unknown>; paths: string[] }
> {
  const { promise: dropped, resolve: warn } = Promise.withResolvers<unknown>();
  const budget = new MemoryBudget(
    { softBytes: 10_000, hardBytes: 10_000 },
    createLoggerWithSink("warn", ({ msg }) => warn(msg)),
  );
  const paths: string[] = [];
  const fetch = async (request: Request): Promise<Response> => {
    const path = new URL(request.url).pathname;
    paths.push(path);
    if (request.method === "PUT") await request.text();
    if (path === "/never") await once(request.signal, "abort");
    return new Response(path === "/large" ? LARGE : "small");
  };
  const methods = new Map([...createEchoMethods(), [`${ECHO}/Large`, unary(same, same, () => LARGE)]]);
  const server = await openServer({}, { budget, app: { fetch }, grpcMethods: methods });
  return { ...server, budget, dropped, paths };
}

test.each<[string, string | Buffer]>([
  ["an unread HTTP/1.1 response", "GET /large HTTP/1.1\r\nHost: q\r\n\r\n"],
  ["unfinished HTTP/1.1 headers", `GET / HTTP/1.1\r\nX: ${FILLER}`],
  ["an unfinished HTTP/1.1 body", `PUT / HTTP/1.1\r\nHost: q\r\nContent-Length: 50000\r\n\r\n${FILLER}`],
  ["an unread HTTP/2 response", http2(get(1, "/large"))],
  [
    "an unfinished HTTP/2 body",
    http2(headers(1, httpHeaders("PUT", "/")), data(1, Buffer.from(FILLER), false)),
  ],
  ["an unread gRPC response", http2(call(1, "Large"))],
  [
    "an unfinished gRPC message",
    http2(headers(1, grpcHeaders("Echo")), data(1, message(Buffer.from(FILLER)).subarray(0, -1), false)),
  ],
  ["a gRPC stream with large headers", http2(headers(1, grpcHeaders("Stuck", "x", FILLER)))],
  ["an unread HTTP response beside gRPC", http2(call(1, "Never"), get(3, "/large"))],
])("%s beyond the budget closes its connection, and other clients are served", async (_name, bytes) => {
  const { connect, url, budget, dropped } = await serve();
  const { socket, closed } = await connect();
  socket.pause().write(bytes);
  expect(await dropped).toBe("closed the connection of a slow client to free memory");
  expect(budget.bytes).toBe(0);
  socket.resume();
  await closed;
  expect(await (await fetch(url)).text()).toBe("small");
});

test("answered requests no longer count against the memory budget", async () => {
  const { connect, budget } = await serve();
  const wire = await connect();
  for (let count = 1; count <= 5; count++) {
    wire.write(`GET / HTTP/1.1\r\nHost: q\r\nX: ${FILLER.slice(0, 6000)}\r\n\r\n`);
    await wire.waitFor(new RegExp(`(small.*){${count}}`, "s"));
  }
  wire.write("GET /");
  await expect.poll(() => budget.bytes).toBe("GET /".length);
});

test("reconnecting does not renew a client's allowance of resets, and its other requests are still served", async () => {
  const { port, paths } = await serve();
  const ids = Array.from({ length: 90 }, (_, at) => at * 2 + 1);
  const flood = Buffer.concat([
    HELLO,
    ...ids.flatMap((id) => [get(id, "/never"), rstStream(id)]),
    get(999, "/"),
  ]);
  const send = async (): Promise<unknown> => {
    const client = await RawClient.connect(port, flood);
    return client.waitForFrame(({ streamId, type }) => streamId === 999 && type === "data");
  };
  for (let round = 0; round < 30; round++) await send().catch(() => undefined);
  paths.length = 0;
  // On a busy machine, a turn could end between a request and its reset.
  stopClock();
  await send();
  expect(paths).toEqual(["/"]);
});
