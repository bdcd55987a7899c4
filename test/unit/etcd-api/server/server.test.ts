/** The whole server, tested with grpc-js as an independent client. */
import { compressionAlgorithms, Metadata, status } from "@grpc/grpc-js";
import { expect, test, vi } from "vitest";
import type { MethodMetrics } from "#etcd-api/server/call-host.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createEchoMethods, MANY } from "./support/echo.ts";
import { EchoClient } from "./support/echo-client.ts";
import { call as callFrames } from "./support/frames.ts";
import { RawClient } from "./support/raw-client.ts";
import { RECEIVE_BYTES_MAX, serve } from "./support/serving.ts";

const HOUR_MS = 3_600_000;

const bytes = (length: number, fill = 7): Uint8Array => new Uint8Array(length).fill(fill);

test("the gRPC server echoes messages of any length up to the limit", async () => {
  const client = new EchoClient((await serve()).address);
  for (const length of [0, 1, 16_379, 16_380, 65_531, 70_000, 1_500_000, RECEIVE_BYTES_MAX]) {
    const { message } = await client.call("Echo", bytes(length));
    expect(message.length).toBe(length);
    expect(Buffer.compare(message, bytes(length))).toBe(0);
  }
  expect((await client.call("Later", bytes(3))).message).toHaveLength(3);
});

test("concurrent long and short gRPC calls each get their own response", async () => {
  const client = new EchoClient((await serve()).address);
  const lengths = Array.from({ length: 60 }, (_, at) => (at % 3 === 0 ? 1_000_000 + at : at));
  const answers = await Promise.all(lengths.map((length) => client.call("Echo", bytes(length))));
  expect(answers.map(({ message }) => message.length)).toEqual(lengths);
});

test("metadata reaches the handler", async () => {
  const client = new EchoClient((await serve()).address);
  const metadata = new Metadata();
  metadata.add("token", "one");
  metadata.add("token", "two");
  const answer = await client.call("Metadata", bytes(1), {}, metadata);
  expect(String(answer.message)).toBe("one+one+two");
});

test("server, client and bidirectional streams work with grpc-js", async () => {
  const client = new EchoClient((await serve()).address);
  const many = await client.many(bytes(10_000));
  expect(many).toHaveLength(MANY);
  expect(many.every((message) => message.length === 10_000)).toBe(true);
  expect(await client.count([bytes(100_000), bytes(0), bytes(2_000_000)])).toBe("2100000");
  const lengths = [0, 1, 70_000, 2_000_000, 5];
  expect((await client.chat(lengths.map((length) => bytes(length)))).map(({ length }) => length)).toEqual(
    lengths,
  );
});

test("gRPC errors have grpc-go's codes and messages", async () => {
  const client = new EchoClient((await serve()).address);
  const getRejection = (method: string, length: number): Promise<unknown> =>
    client.call(method, bytes(length)).catch(({ code, details }) => [code, details]);
  expect(await getRejection("Fail", 2)).toEqual([status.NOT_FOUND, "nothing of 2 bytes: 100 % ü"]);
  expect(await getRejection("Nothing", 0)).toEqual([
    status.UNIMPLEMENTED,
    "unknown method Nothing for service test.Echo",
  ]);
  expect(await getRejection("/test.Other/Echo", 0)).toEqual([
    status.UNIMPLEMENTED,
    "unknown service test.Other",
  ]);
  expect(await getRejection("Echo", RECEIVE_BYTES_MAX + 1)).toEqual([
    status.RESOURCE_EXHAUSTED,
    `grpc: received message larger than max (${RECEIVE_BYTES_MAX + 1} vs. ${RECEIVE_BYTES_MAX})`,
  ]);
});

test("the gRPC server accepts gzip, and limits the decompressed size", async () => {
  const { address } = await serve();
  const client = new EchoClient(address, {
    "grpc.default_compression_algorithm": compressionAlgorithms.gzip,
  });
  const answer = await client.call("Echo", bytes(100_000));
  expect(answer.message).toHaveLength(100_000);
  expect((await client.chat([bytes(3), bytes(50_000), bytes(4)])).map(({ length }) => length)).toEqual([
    3, 50_000, 4,
  ]);
  const tooLong = await client.call("Echo", bytes(RECEIVE_BYTES_MAX + 1)).catch(({ details }) => details);
  expect(tooLong).toBe(
    `grpc: received message after decompression larger than max (${RECEIVE_BYTES_MAX + 1} vs. ${RECEIVE_BYTES_MAX})`,
  );
});

test("an expired deadline also cancels the call's handler", async () => {
  stopClock();
  const never: ServerCall[] = [];
  const client = new EchoClient(
    (await serve({ methods: createEchoMethods((call) => never.push(call)) })).address,
  );
  const rejected = client
    .call("Never", bytes(1), { deadline: Date.now() + HOUR_MS })
    .catch(({ code }) => code);
  await expect.poll(() => never.length).toBe(1);
  vi.advanceTimersByTime(2 * HOUR_MS);
  expect(await rejected).toBe(status.DEADLINE_EXCEEDED);
  await expect.poll(() => never[0]?.isCanceled, { message: "the call has not been canceled" }).toBe(true);
  expect(never[0]?.signal.aborted).toBe(true);
});

test("closing the gRPC server waits for calls in flight", async () => {
  stopClock();
  const waiting: ServerCall[] = [];
  const { server, address } = await serve({ methods: createEchoMethods((call) => waiting.push(call)) });
  const client = new EchoClient(address);
  const pending = client
    .call("Never", bytes(1), { deadline: Date.now() + HOUR_MS })
    .catch(({ code }) => code);
  await expect.poll(() => waiting.length).toBe(1);
  const closing = server.close(10_000);
  vi.advanceTimersByTime(2 * HOUR_MS);
  expect(await pending).toBe(status.DEADLINE_EXCEEDED);
  await closing;
});

test("closing the gRPC server cancels the calls still open after the grace period", async () => {
  const waiting: ServerCall[] = [];
  const { server, port } = await serve({ methods: createEchoMethods((call) => waiting.push(call)) });
  // grpc-js would answer the server's ping, and its status then depends on whether the server still reads that.
  const client = await RawClient.connect(port);
  client.send(callFrames(1, "Never"));
  await expect.poll(() => waiting.length).toBe(1);
  await server.close(10);
  await expect(client.waitForTrailers(1)).rejects.toThrow("the connection ended");
  expect(waiting[0]?.isCanceled).toBe(true);
});

test("metrics record each call's start, messages and status", async () => {
  const seen: string[] = [];
  const metrics = (path: string): MethodMetrics => ({
    started: () => seen.push(`${path} started`),
    received: (length) => seen.push(`received ${length}`),
    sent: (length) => seen.push(`sent ${length}`),
    handled: (code) => seen.push(`handled ${code}`),
  });
  const client = new EchoClient((await serve({ metrics })).address);
  await client.call("Echo", bytes(5));
  await client.call("Fail", bytes(6)).catch(() => undefined);
  expect(seen).toEqual([
    "/test.Echo/Echo started",
    "received 5",
    "sent 5",
    "handled 0",
    "/test.Echo/Fail started",
    "received 6",
    "handled 5",
  ]);
});
