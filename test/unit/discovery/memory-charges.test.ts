/** Whatever a waiting client keeps open counts against the memory budget. test/unit/memory measures the true sizes. */
import { expect, test } from "vitest";
import { SIZES } from "#discovery/config/memory-plan.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { openServer } from "./http/socket.ts";
import { utf8, V3TestClient } from "./v3/client.ts";

async function serve() {
  const budget = new MemoryBudget({ softBytes: 1e9, hardBytes: 1e9, sizes: SIZES }, silentLogger);
  const server = await openServer({}, { budget });
  return { ...server, budget, path: await server.createToken() };
}

test("each size in the memory budget is at least a kibibyte", () => {
  expect(Object.entries(SIZES).filter(([, bytes]) => bytes < 1024)).toEqual([]);
});

test("each watch of a stream is charged with its keys until it is canceled", async () => {
  const { url, budget, path } = await serve();
  const key = utf8(`/_etcd/registry${path}/members/`);
  const rangeEnd = utf8(`/_etcd/registry${path}/members0`);
  const watchBytes = SIZES.watch + key.length + rangeEnd.length;
  const streamBytes = SIZES.connection + SIZES.http2 + SIZES.call;
  const stream = new V3TestClient(url).watch();
  for (const watchId of [1n, 2n, 3n]) {
    stream.send({ case: "createRequest", value: { key, rangeEnd, watchId } });
    await stream.next();
  }
  await expect.poll(() => budget.bytes).toBe(streamBytes + 3 * watchBytes);
  stream.send({ case: "cancelRequest", value: { watchId: 2n } });
  await expect.poll(() => budget.bytes).toBe(streamBytes + 2 * watchBytes);
});

test.for([
  ["a long poll", "?wait=true&recursive=true", "*/*"],
  ["a live page", "", "text/event-stream"],
])("%s is charged until its connection closes", async ([, query, accept]) => {
  const { connect, budget, path } = await serve();
  const wire = await connect();
  wire.write(`GET ${path}${query} HTTP/1.1\r\nHost: q\r\nAccept: ${accept}\r\n\r\n`);
  await wire.waitFor(/200 OK/);
  expect(budget.bytes).toBeGreaterThanOrEqual(SIZES.connection + SIZES.openResponse);
  wire.socket.destroy();
  await expect.poll(() => budget.bytes).toBe(0);
});
