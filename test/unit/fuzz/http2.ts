/**
 * Sends valid, invalid and corrupted HTTP/2 frames to a connection. Nothing may be thrown, the output must be valid
 * HTTP/2, and no stream or counted byte may be left when the connection has closed.
 */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { Bridge, createFallback } from "#etcd-api/server/bridge.ts";
import { BridgedRequest } from "#etcd-api/server/bridged-request.ts";
import { FrameType, Setting } from "#etcd-api/server/http2/http2.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import {
  data,
  frame,
  grpcHeaders,
  HELLO,
  headers,
  httpHeaders,
  message,
  rstStream,
  settings,
  windowUpdate,
} from "#test/unit/etcd-api/server/support/frames.ts";
import { accept, Pipe } from "#test/unit/etcd-api/server/support/pipe.ts";

const CONNECTIONS = 300;

/** Generators for valid and invalid frames. */
const streamId = fc.constantFrom(0, 1, 2, 3, 5, 7, 9, 2 ** 31 - 1);
const anyFrame = fc
  .tuple(
    fc.nat(11),
    fc.constantFrom(0, 1, 4, 5, 8, 0x20, 0x2d, 255),
    streamId,
    fc.uint8Array({ maxLength: 40 }),
  )
  .map(([type, flags, id, payload]) => frame(type, flags, id, payload));
const goodFrame = fc.oneof(
  fc
    .tuple(streamId, fc.constantFrom("Echo", "Chat", "Never", "Many", "Fail", "No"), fc.boolean())
    .map(([id, method, isLast]) => headers(id, grpcHeaders(method), isLast)),
  fc
    .tuple(streamId, fc.uint8Array({ maxLength: 300 }), fc.boolean())
    .map(([id, bytes, isLast]) => data(id, message(bytes), isLast)),
  fc.tuple(fc.nat(6), fc.nat()).map(([setting, value]) => settings([setting, value])),
  fc.nat(70_000).map((size) => settings([Setting.initialWindowSize, size])),
  fc.tuple(streamId, fc.integer({ min: 1, max: 2 ** 31 - 1 })).map(([id, bytes]) => {
    const payload = Buffer.alloc(4);
    payload.writeUInt32BE(bytes);
    return frame(FrameType.windowUpdate, 0, id, payload);
  }),
  streamId.map((id) => frame(FrameType.rstStream, 0, id, "00000008")),
);
const frames = fc.array(fc.oneof({ weight: 4, arbitrary: goodFrame }, { weight: 1, arbitrary: anyFrame }), {
  maxLength: 40,
});
/** The offsets and values of changed bytes, and the offsets at which the input is split. */
const mutations = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 });
const cuts = fc.array(fc.nat(), { maxLength: 5 });

const requestHeaders = fc.oneof(
  fc.constantFrom("Echo", "Later", "Chat", "Never", "Many", "Fail").map((method) => grpcHeaders(method)),
  fc
    .tuple(
      fc.constantFrom("GET", "HEAD", "POST", "OPTIONS", "M-SEARCH", "NOPE"),
      fc.constantFrom("/echo", "/never", "/large", "/broken", "/chunks", "*", "http://q/", "/ x", "/\u00ff"),
      fc.constantFrom<string[]>(
        [],
        ["content-length", "5"],
        ["expect", "100-continue"],
        ["x", "\u0001"],
        ["trailer", "x"],
        ["cookie", "a=1", "cookie", "b=2"],
        ["host", "other"],
      ),
    )
    .map(([method, path, more]) => httpHeaders(method, path, ...more)),
);
/** Streams that open in order. Random frames alone end most connections before a handler has done anything. */
const validStreams = fc
  .array(fc.tuple(requestHeaders, fc.array(fc.nat(4), { maxLength: 4 }), fc.boolean()), { maxLength: 5 })
  .map((streams) =>
    streams.flatMap(([list, steps, isLast], at) => {
      const id = at * 2 + 1;
      const empty = message(Buffer.alloc(0));
      const choices = [
        data(id, empty),
        data(id, empty, false),
        data(id, message(Buffer.alloc(16_000)), false),
        rstStream(id),
        windowUpdate(id, 70_000),
      ];
      return [headers(id, list, isLast), ...steps.flatMap((step) => choices.slice(step, step + 1))];
    }),
  );

/** Runs one round, and returns the number of frames sent. */
export async function fuzzHttp2(seed: number): Promise<number> {
  let sent = 0;
  let openResponses = 0;
  const fallback = createFallback((incoming, outgoing) => {
    openResponses++;
    outgoing.once("close", () => openResponses--);
    if (incoming.url === "/large") outgoing.end(Buffer.alloc(200_000));
    else if (incoming.url === "/chunks") for (let n = 0; n < 20; n++) outgoing.write(Buffer.alloc(10_000));
    else if (incoming.url === "/broken") outgoing.destroy();
    else if (incoming.url !== "/never") incoming.pipe(outgoing);
  });
  const bridge = new Bridge(fallback);
  const property = fc.property(
    validStreams,
    frames,
    mutations,
    cuts,
    async (valid, list, changes, places) => {
      const budget = new MemoryBudget({ softBytes: 100_000, hardBytes: 500_000 }, silentLogger);
      const open = { streams: 0, streamsMax: 1000 };
      const pipe = new Pipe({
        budget,
        open,
        accept: (connection, id, head) =>
          head === undefined || head.grpc !== undefined
            ? accept(connection, id, head)
            : new BridgedRequest(connection, id, head, bridge),
      });
      sent += valid.length + list.length;
      const tail = Buffer.concat(list);
      for (const [at, value] of changes) if (tail.length > 0) tail[at % tail.length] = value;
      const bytes = Buffer.concat([HELLO, ...valid, tail]);
      const ends = [...places.map((place) => place % bytes.length), bytes.length - tail.length, bytes.length];
      let from = 0;
      for (const to of ends.toSorted((a, b) => a - b)) {
        if (to > from) pipe.receive(bytes.subarray(from, to));
        from = to;
        await pipe.settle();
      }
      pipe.break();
      await pipe.settle();
      const { sender, budget: received, compressingBytes } = pipe.connection;
      const left = {
        unsent: sender.queuedBytes,
        held: received.heldBytes,
        compressingBytes,
        debt: budget.bytes,
        reserved: budget.room.heldBytes,
        streams: open.streams,
        openResponses,
      };
      assert.deepEqual(
        Object.entries(left).filter(([, count]) => count !== 0),
        [],
      );
      assert.ok(pipe.isClosed && pipe.failures.length < 2);
    },
  );
  await fc.assert(property, { seed, numRuns: CONNECTIONS });
  return sent;
}
