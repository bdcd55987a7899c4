/** Input that is cheap to send and expensive to parse. */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { expect, onTestFinished, test } from "vitest";
import { trickle } from "#test/support/hostile/trickle.ts";
import { createEchoMethods } from "#test/unit/etcd-api/server/support/echo.ts";
import { grpcHeaders, headers } from "#test/unit/etcd-api/server/support/frames.ts";
import { RawClient } from "#test/unit/etcd-api/server/support/raw-client.ts";
import { openServer } from "./socket.ts";

const chunked = (line: string): string => `${line} HTTP/1.1\r\nHost: q\r\nTransfer-Encoding: chunked\r\n\r\n`;
const LAST_CHUNK = "0\r\n\r\n";

test("a body in thousands of chunks closes its connection", async () => {
  const wire = await (await openServer()).connect();
  wire.write(chunked("POST /new"));
  await trickle(wire.socket, 5000);
  wire.write(LAST_CHUNK);
  await expect(wire.waitFor(/[0-9a-f]{32}/)).rejects.toThrow("closed");
});

test("the chunk limit accepts a few hundred chunks, and still applies after the response is sent", async () => {
  const wire = await (await openServer()).connect();
  wire.write(chunked("POST /new"));
  await trickle(wire.socket, 500);
  wire.write(LAST_CHUNK + chunked("GET /health"));
  await wire.waitFor(/[0-9a-f]{32}.*OK$/s);
  await trickle(wire.socket, 5000);
  wire.write(LAST_CHUNK + chunked("GET /nothing"));
  await expect(wire.waitFor(/404 Not Found/)).rejects.toThrow("closed");
});

test("a large body that no handler reads does not hold up the next request", async () => {
  const wire = await (await openServer()).connect();
  wire.write(chunked("GET /health"));
  await wire.waitFor(/OK$/);
  wire.write(`40000\r\n${"a".repeat(0x40000)}\r\n${LAST_CHUNK}${chunked("GET /nothing")}`);
  expect(await wire.waitFor(/404 Not Found/)).toBeDefined();
});

// The latest Node does this by itself, so only an earlier one tests `stopParser`.
test.each(["Accept: */*", "Expect: other"])("parsing stops at the pipelining limit (%s)", async (header) => {
  const wire = await (await openServer()).connect();
  let requests = 0;
  const count = (): void => void requests++;
  subscribe("http.server.request.start", count);
  onTestFinished(() => void unsubscribe("http.server.request.start", count));
  wire.socket.end(`GET /health HTTP/1.1\r\nHost: q\r\n${header}\r\n\r\n`.repeat(200));
  await wire.closed;
  expect(requests).toBe(33);
});

test("compressed gRPC calls are rejected", async () => {
  const { port } = await openServer({}, { grpcMethods: createEchoMethods() });
  const client = await RawClient.connect(port);
  client.send(headers(1, grpcHeaders("Chat", "grpc-encoding", "gzip"), true));
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "12" });
});
