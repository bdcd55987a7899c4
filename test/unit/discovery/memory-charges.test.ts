/** Whatever a waiting client keeps open counts against the memory budget. test/unit/memory measures the true sizes. */
import { once } from "node:events";
import { connect as connectHttp2, constants } from "node:http2";
import { expect, onTestFinished, test } from "vitest";
import { SIZES } from "#discovery/config/memory-plan.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { openServer } from "./http/socket.ts";

async function serve() {
  const budget = new MemoryBudget({ softBytes: 1e9, hardBytes: 1e9, sizes: SIZES }, silentLogger);
  const server = await openServer({}, { budget });
  return { ...server, budget, path: await server.createToken() };
}

test("each size in the memory budget is at least a kibibyte", () => {
  expect(Object.entries(SIZES).filter(([, bytes]) => bytes < 1024)).toEqual([]);
});

test("each further stream of a connection is charged until it closes", async () => {
  const { url, budget, path } = await serve();
  const session = connectHttp2(url);
  onTestFinished(() => session.destroy());
  const streams = [1, 2, 3].map(() => session.request({ ":path": `${path}?wait=true` }));
  const countFurtherStreams = (): number => Math.floor((budget.bytes - SIZES.connection) / SIZES.stream);
  await expect.poll(countFurtherStreams).toBe(2);
  streams[0]?.close(constants.NGHTTP2_CANCEL);
  await expect.poll(countFurtherStreams).toBe(1);
});

test("a connection that gives way is reset, so that the kernel drops its buffers too", async () => {
  const { connect, budget } = await serve();
  const { socket } = await connect();
  await expect.poll(() => budget.accounts.size).toBe(1);
  for (const account of budget.accounts) account.evict();
  await expect(once(socket, "end")).rejects.toThrow("ECONNRESET");
});

test.for([
  ["a long poll", "?wait=true&recursive=true", "*/*"],
  ["a live page", "", "text/event-stream"],
])("%s is charged until its connection closes", async ([, query, accept]) => {
  const { connect, budget, path } = await serve();
  const wire = await connect();
  wire.write(`GET ${path}${query} HTTP/1.1\r\nHost: q\r\nAccept: ${accept}\r\n\r\n`);
  await wire.waitFor(/200 OK/);
  expect(budget.bytes).toBeGreaterThanOrEqual(SIZES.connection);
  wire.socket.destroy();
  await expect.poll(() => budget.bytes).toBe(0);
});
