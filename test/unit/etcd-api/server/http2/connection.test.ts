/** A connection on its own: how it writes, waits, drains and ends. */
import { gzipSync } from "node:zlib";
import { beforeEach, expect, test, vi } from "vitest";
import { FrameFlag, FrameType, Setting } from "#etcd-api/server/http2/http2.ts";
import { must } from "#lib/assert.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import {
  block,
  call,
  data,
  frame,
  grpcHeaders,
  HELLO,
  headers,
  message,
  rstStream,
  settings,
  windowUpdate,
} from "../support/frames.ts";
import { accept, Pipe } from "../support/pipe.ts";
import { getFrameErrorCode } from "../support/raw-client.ts";

// On a busy machine a connection would yield in the middle of its input.
beforeEach(() => stopClock());

const createBudget = (softBytes: number): MemoryBudget =>
  new MemoryBudget({ softBytes, hardBytes: 10_000_000 }, silentLogger);
const kinds = (pipe: Pipe): string[] => pipe.seen.map(({ type, streamId }) => `${type} ${streamId}`);

test("the responses of one event loop turn are sent in one write", async () => {
  const pipe = new Pipe({ accept });
  pipe.receive(HELLO);
  await pipe.settle();
  const before = pipe.writes;
  pipe.receive(...Array.from({ length: 50 }, (_, at) => call(at * 2 + 1, at % 2 === 0 ? "Echo" : "Later")));
  await pipe.settle();
  // One write carries the synchronous responses, and one the asynchronous ones.
  expect(pipe.writes - before).toBe(2);
  expect(pipe.seen.filter(({ type, isLast }) => type === "headers" && isLast)).toHaveLength(50);
});

test("a repeated response is three frames, with headers and trailers compressed to a few bytes", async () => {
  const pipe = new Pipe({ accept });
  pipe.receive(HELLO, call(1, "Echo"));
  await pipe.settle();
  const before = pipe.seen.length;
  pipe.receive(call(3, "Echo", Buffer.from("hello")));
  await pipe.settle();
  const [head, body, trailers] = pipe.seen.slice(before);
  expect(head).toMatchObject({ headers: [":status", "200", "content-type", "application/grpc"] });
  expect(head?.payload.toString("hex")).toBe("88bf");
  expect(body?.payload.toString("latin1")).toBe("\0\0\0\0\u0005hello");
  expect(trailers).toMatchObject({ headers: ["grpc-status", "0"], isLast: true });
  expect(trailers?.payload.toString("hex")).toBe("be");
});

test("a connection stops reading while the client leaves its control frames unread", async () => {
  const pipe = new Pipe({ accept, streamsMax: 0 });
  pipe.receive(HELLO);
  await pipe.settle();
  pipe.stall();
  const list = block(["x", "y"]);
  const rejectedCalls = (from: number): Buffer[] =>
    Array.from({ length: 1000 }, (_, at) =>
      frame(FrameType.headers, FrameFlag.endHeaders, from + at * 2, list),
    );
  let from = 1;
  for (let times = 0; times < 9 && !pipe.isPaused; times++, from += 2000) {
    pipe.receive(...rejectedCalls(from));
    await pipe.settle();
  }
  expect(pipe.isPaused).toBe(true);
  // Each takes 13 bytes, and the bound is 64 KiB.
  expect(from).toBe(12_001);
  pipe.read();
  await pipe.settle();
  expect(pipe.isPaused).toBe(false);
  expect(pipe.failures).toEqual([]);
});

test("a connection keeps reading from a client that reads, even if writes complete late as with TLS", async () => {
  const pipe = new Pipe({ accept, streamsMax: 0 });
  pipe.receive(HELLO);
  await pipe.settle();
  const list = block(["x", "y"]);
  for (let from = 1; from < 14_001; from += 2000) {
    pipe.stall();
    pipe.receive(
      ...Array.from({ length: 1000 }, (_, at) =>
        frame(FrameType.headers, FrameFlag.endHeaders, from + at * 2, list),
      ),
    );
    await pipe.settle();
    pipe.read();
    await pipe.settle();
    expect(pipe.isPaused).toBe(false);
  }
});

test("a message of half a window can complete, wherever in the window it begins", async () => {
  const pipe = new Pipe({ accept });
  const send = (bytes: Buffer): void => {
    for (let at = 0; at < bytes.length; at += 16_384) {
      pipe.receive(data(1, bytes.subarray(at, at + 16_384), false));
    }
  };
  pipe.receive(HELLO, headers(1, grpcHeaders("Chat")));
  send(message(Buffer.alloc(32_762)));
  // This fills the window and leaves the message four bytes short.
  send(message(Buffer.alloc(32_767)).subarray(0, 32_768));
  await pipe.settle();
  expect(kinds(pipe)).toContain("windowUpdate 1");
});

test("a connection without a SETTINGS frame is closed after ten seconds", () => {
  const pipe = new Pipe({}, 1000);
  pipe.connection.tick(10_999);
  expect(pipe.failures).toEqual([]);
  pipe.connection.tick(11_000);
  expect(pipe.failures).toEqual(["no SETTINGS frame received"]);
});

test("an idle connection is pinged, and closed when the ping is not acknowledged", async () => {
  const start = performance.now();
  const pipe = new Pipe({ keepalive: { minTimeMs: 0, intervalMs: 1000, timeoutMs: 500 } }, start);
  pipe.receive(HELLO);
  await pipe.settle();
  pipe.connection.tick(start + 2000);
  await pipe.settle();
  const ping = pipe.seen.find(({ type }) => type === "ping");
  pipe.receive(frame(FrameType.ping, FrameFlag.ack, 0, ping?.payload));
  await pipe.settle();
  pipe.connection.tick(start + 2600);
  await pipe.settle();
  expect(pipe.isClosed).toBe(false);
  pipe.connection.tick(start + 4000);
  pipe.connection.tick(start + 4500);
  await pipe.settle();
  expect(pipe.isClosed).toBe(true);
});

test("a draining connection ignores calls after the final GOAWAY, and ends with the last response", async () => {
  const pipe = new Pipe({ accept });
  pipe.receive(HELLO, headers(1, grpcHeaders("Chat")));
  await pipe.settle();
  pipe.connection.drain();
  await pipe.settle();
  const ping = pipe.seen.find(({ type }) => type === "ping");
  const [first] = pipe.seen.filter(({ type }) => type === "goAway");
  expect(first?.payload.readUInt32BE()).toBe(2 ** 31 - 1);
  // The client sent this call before it read the GOAWAY.
  pipe.receive(call(3, "Echo"), frame(FrameType.ping, FrameFlag.ack, 0, ping?.payload));
  await pipe.settle();
  expect(pipe.seen.some(({ streamId, isLast }) => streamId === 3 && isLast)).toBe(true);
  const [, last] = pipe.seen.filter(({ type }) => type === "goAway");
  expect(last?.payload.readUInt32BE()).toBe(3);
  // The client sent this call after it read the GOAWAY.
  pipe.receive(call(5, "Echo"));
  await pipe.settle();
  expect(kinds(pipe)).not.toContain("headers 5");
  expect(pipe.isClosed).toBe(false);
  pipe.receive(data(1, Buffer.alloc(0)));
  await pipe.settle();
  expect(kinds(pipe).at(-1)).toBe("headers 1");
  expect(pipe.connection.socket.writableEnded).toBe(true);
});

test("a draining connection ignores frames of streams opened after the final GOAWAY", async () => {
  const pipe = new Pipe({ accept });
  pipe.receive(HELLO, headers(1, grpcHeaders("Chat")));
  await pipe.settle();
  pipe.connection.drain();
  await pipe.settle();
  const ping = pipe.seen.find(({ type }) => type === "ping");
  pipe.receive(frame(FrameType.ping, FrameFlag.ack, 0, ping?.payload));
  pipe.receive(
    headers(3, grpcHeaders("Chat")),
    data(3, message(Buffer.alloc(5)), false),
    data(3, Buffer.alloc(0)),
  );
  await pipe.settle();
  expect(pipe.failures).toEqual([]);
  expect(kinds(pipe).filter((kind) => kind.endsWith(" 3"))).toEqual([]);
});

test("DATA beyond the connection's window ends the connection", async () => {
  const pipe = new Pipe({ accept });
  // A single chunk keeps the window from being refilled in between. Data of rejected streams also counts.
  const flood = Array.from({ length: 260 }, () => data(1, Buffer.alloc(16_384), false));
  pipe.receive(HELLO, headers(1, grpcHeaders("Nothing")), ...flood);
  await pipe.settle();
  expect(pipe.failures).toEqual(["DATA exceeds the connection's window"]);
  const end = pipe.seen.at(-1);
  expect(end?.type).toBe("goAway");
  expect(end === undefined ? "" : getFrameErrorCode(end)).toBe("flowControlError");
});

test("a lost connection releases its budget bytes and its streams", async () => {
  const budget = createBudget(1_000_000);
  const open = { streams: 0, streamsMax: 1000 };
  const pipe = new Pipe({ accept, budget, open });
  const half = message(Buffer.alloc(50_000)).subarray(0, 16_000);
  pipe.receive(
    HELLO,
    ...[1, 3, 5].map((id) => Buffer.concat([headers(id, grpcHeaders("Echo")), data(id, half, false)])),
  );
  await pipe.settle();
  expect([budget.bytes, open.streams]).toEqual([48_000, 3]);
  pipe.break();
  await pipe.settle();
  expect([budget.bytes, open.streams]).toEqual([0, 0]);
  expect(pipe.isClosed).toBe(true);
});

test("when the shared budget is exhausted, clients with much unsent output must wait", async () => {
  const budget = new MemoryBudget({ softBytes: 1_000_000, hardBytes: 1_000_000 }, silentLogger);
  const slow = [0, 1, 2].map(() => new Pipe({ accept, budget }));
  const closed = settings([Setting.initialWindowSize, 0]);
  const large = [
    message(Buffer.alloc(16_000)).subarray(0, 16_000),
    message(Buffer.alloc(16_000)).subarray(16_000),
  ] as const;
  const largeCall = (id: number): Buffer =>
    Buffer.concat([headers(id, grpcHeaders("Echo")), data(id, large[0], false), data(id, large[1])]);
  for (const pipe of slow) {
    pipe.receive(HELLO, closed);
    for (let at = 0; at < 10; at++) pipe.receive(largeCall(at * 2 + 1));
    await pipe.settle();
  }
  const begun = slow.map(
    (pipe) => pipe.seen.filter(({ type, isLast }) => type === "headers" && !isLast).length,
  );
  // Each connection must leave as much room as it and its address hold.
  expect(begun).toEqual([10, 3, 0]);
  const quick = new Pipe({ accept, budget });
  quick.receive(HELLO, headers(1, grpcHeaders("Echo")), data(1, message(Buffer.alloc(10))));
  await quick.settle();
  expect(quick.seen.filter(({ type, isLast }) => type === "headers" && isLast)).toHaveLength(1);
  slow[0]?.break();
  await slow[0]?.settle();
  const begunLater = (): number =>
    slow[1]?.seen.filter(({ type, isLast }) => type === "headers" && !isLast).length ?? 0;
  for (let turn = 0; turn < 10; turn++) await quick.settle();
  expect(begunLater()).toBeGreaterThan(3);
  for (const pipe of slow) pipe.break();
  await quick.settle();
  expect(budget.bytes).toBe(0);
});

test("an unexpected exception in the framing is reported and ends only its connection", async () => {
  const bugs: unknown[] = [];
  const pipe = new Pipe({
    accept() {
      throw new TypeError("a planted bug");
    },
    onBug: (error) => void bugs.push(error),
  });
  pipe.receive(HELLO, call(1, "Echo"));
  await pipe.settle();
  expect([bugs, pipe.isClosed]).toEqual([[new TypeError("a planted bug")], true]);
});

test("slow compressed input is spread over several turns, and none of it is lost", async () => {
  const pipe = new Pipe({
    accept(...args) {
      vi.advanceTimersByTime(10);
      return accept(...args);
    },
  });
  const list = grpcHeaders("Count", "grpc-encoding", "gzip");
  const packed = message(gzipSync(Buffer.alloc(1000)), 1);
  const ids = Array.from({ length: 10 }, (_, at) => at * 2 + 1);
  pipe.receive(
    HELLO,
    ...ids.flatMap((id) => [headers(id, list), data(id, Buffer.alloc(100 * packed.length, packed))]),
  );
  const counts = (): string[] =>
    pipe.seen.filter(({ type }) => type === "data").map(({ payload }) => payload.toString("latin1", 5));
  await pipe.settle();
  expect(counts().length).toBeLessThan(5);
  await expect.poll(counts).toEqual(ids.map(() => "100000"));
});

test("a connection with many idle streams leaves streams for other connections", async () => {
  const open = { streams: 0, streamsMax: 60 };
  const greedy = new Pipe({ accept, open });
  const other = new Pipe({ accept, open });
  greedy.receive(HELLO, ...Array.from({ length: 60 }, (_, at) => headers(at * 2 + 1, grpcHeaders("Stuck"))));
  await greedy.settle();
  other.receive(HELLO, call(1, "Echo"));
  await other.settle();
  expect(kinds(other)).toContain("data 1");
});

test("a new connection gets a stream even if the others have used up the server's limit", async () => {
  const pipe = new Pipe({ accept, open: { streams: 60, streamsMax: 60 } });
  pipe.receive(HELLO, call(1, "Echo"));
  await pipe.settle();
  expect(kinds(pipe)).toContain("data 1");
});

test("a frame with hundreds of slow stream messages is spread over many turns of the event loop", async () => {
  const pipe = new Pipe({ accept });
  pipe.receive(HELLO, headers(1, grpcHeaders("Chat")));
  await pipe.settle();
  const send = pipe.connection.sender.sendMessage.bind(pipe.connection.sender);
  const sent = vi.spyOn(pipe.connection.sender, "sendMessage").mockImplementation((...all) => {
    vi.advanceTimersByTime(1);
    send(...all);
  });
  pipe.receive(data(1, Buffer.concat(Array.from({ length: 500 }, () => message(Buffer.alloc(27)))), false));
  await pipe.settle();
  expect(sent.mock.calls.length).toBeLessThan(50);
  expect(pipe.isPaused).toBe(true);
  while (sent.mock.calls.length < 500) await pipe.settle();
});

test("a call that the scheduler rejects gets ResourceExhausted with a retry time", async () => {
  const pipe = new Pipe({ accept });
  vi.spyOn(pipe.connection.lane, "checkBacklog").mockReturnValue(3);
  pipe.receive(HELLO, call(1, "Echo"));
  await pipe.settle();
  expect(pipe.seen.find(({ type }) => type === "headers")?.headers?.slice(4)).toEqual([
    "grpc-status",
    "8",
    "grpc-message",
    "etcdserver: too many requests",
    "grpc-retry-pushback-ms",
    "3000",
  ]);
});

/** Opens a call whose response waits, because the client has given it no window. */
async function openWithoutWindow(payload: Buffer): Promise<Pipe> {
  const pipe = new Pipe({ accept });
  pipe.receive(HELLO, settings([Setting.initialWindowSize, 0]), call(1, "Echo", payload));
  await pipe.settle();
  return pipe;
}

test("tiny frames for a client that does not read are collected, and sent once it reads", async () => {
  const payload = Buffer.alloc(995, "abc");
  const pipe = await openWithoutWindow(payload);
  const write = vi.spyOn(pipe.connection.socket, "write");
  pipe.stall();
  for (let n = 0; n < 1000; n++) {
    pipe.receive(windowUpdate(1, 1));
    await pipe.settle();
  }
  expect(write.mock.calls.length).toBe(1);
  pipe.read();
  await pipe.settle();
  const parts = pipe.seen.filter(({ type }) => type === "data").map((seen) => seen.payload);
  expect(Buffer.concat(parts)).toEqual(message(payload));
  expect(pipe.seen.at(-1)).toMatchObject({ type: "headers", isLast: true });
});

test("an unread frame of a stream that was reset does not keep the whole response in memory", async () => {
  const pipe = new Pipe({ accept });
  pipe.receive(HELLO, settings([Setting.initialWindowSize, 0]), headers(1, grpcHeaders("Echo")));
  await pipe.settle();
  const { socket, sender, streams } = pipe.connection;
  const response = new Uint8Array(1_000_000);
  for (const stream of streams.values()) sender.sendMessage(stream, 0, response);
  const write = vi.spyOn(socket, "write");
  pipe.stall();
  pipe.receive(windowUpdate(1, 8000));
  await pipe.settle();
  pipe.receive(rstStream(1));
  await pipe.settle();
  expect(socket.writableLength).toBeGreaterThan(8000);
  expect(write.mock.calls.some(([part]) => (part as Uint8Array).buffer === response.buffer)).toBe(false);
});

test("a short message that waits for its window keeps no more memory than is counted", async () => {
  const { connection } = await openWithoutWindow(Buffer.from("short"));
  const stream = must([...connection.streams.values()][0], () => "the call has ended");
  const keptBytes = stream.out.queue.reduce((sum, piece) => sum + piece.buffer.byteLength, 0);
  expect(keptBytes).toBeLessThanOrEqual(connection.sender.queuedBytes);
});

test("a connection that fails behind an unfinished write still sends its GOAWAY", async () => {
  const pipe = await openWithoutWindow(Buffer.from("short"));
  pipe.stall();
  pipe.receive(windowUpdate(1, 1));
  await pipe.settle();
  pipe.receive(windowUpdate(0, 0));
  await pipe.settle();
  pipe.read();
  await pipe.settle();
  expect(kinds(pipe).at(-1)).toBe("goAway 0");
});

test("an unfinished header block and an unfinished frame count against the budget", async () => {
  const budget = new MemoryBudget({ softBytes: 30_000, hardBytes: 30_000 }, silentLogger);
  const list = block(grpcHeaders("Echo", "padding", "X".repeat(12_000)));
  const last = frame(FrameType.continuation, FrameFlag.endHeaders, 1, list.subarray(6000));
  const begin = async (): Promise<Pipe> => {
    const pipe = new Pipe({ accept, budget });
    pipe.receive(HELLO, frame(FrameType.headers, 0, 1, list.subarray(0, 6000)), last.subarray(0, 10));
    await pipe.settle();
    return pipe;
  };
  const finished = await begin();
  expect(budget.bytes).toBe(list.length);
  finished.receive(last.subarray(10), rstStream(1));
  await finished.settle();
  expect(budget.bytes).toBe(0);

  const stalled = [await begin(), await begin(), await begin()];
  expect([finished.isClosed, stalled.some(({ isClosed }) => isClosed)]).toEqual([false, true]);
});
