/** Snapshots, from sender to receiver. */
import { createServer } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { MessageEncoder } from "#node/peer/streams/message-stream.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { type Message, MessageType, raftMessage } from "#raft/message.ts";
import { encodeFrame } from "./support/codec.ts";
import { readHistogram } from "./support/read-histogram.ts";
import { GOOD, sendRequest } from "./support/request.ts";
import { listen } from "./support/serve.ts";
import { openPair, openWire, type Wire, waitForStreams } from "./support/wire.ts";

const MIB = 1024 * 1024;

function buildSnapshotMessage(from: bigint, to: bigint, index = 7, bytes = 10): Message {
  const data = new Uint8Array(bytes).fill(0x7b);
  const snapshot = { index, term: 2, confState: { ...EMPTY_CONF_STATE, voters: [1n, 2n] }, data };
  return raftMessage(MessageType.snap, from, to, 2, { snapshot });
}

async function* streamChunks(...chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (const chunk of chunks) yield await Promise.resolve(chunk);
}

const listDeliveredSnapshots = ({ sink }: Wire): Message[] =>
  sink.delivered.filter(({ type }) => type === MessageType.snap);

test("a snapshot transfer stores the database, delivers the message and reports success", async () => {
  const [one, two] = await openPair();
  const m = buildSnapshotMessage(1n, 2n, 7, 3 * MIB);
  const chunks = Array.from({ length: 40 }, (_, at) => new Uint8Array(100_000).fill(at));
  two.sink.removed.add(99n);
  one.transport.sendSnapshot(m, () => streamChunks(...chunks));
  await one.sink.waitUntil("its end", () => one.sink.snapshots.length > 0);
  expect(one.sink.snapshots).toEqual(["2 finished"]);
  expect(Buffer.concat(chunks).equals(two.sink.databases.get(7) ?? new Uint8Array(0))).toBe(true);
  expect(listDeliveredSnapshots(two)).toEqual([m]);
  expect(one.stats.getCounters(2n)).toMatchObject({ snapshotSendSuccess: 1, snapshotSendInflights: 0 });
  expect(two.stats.getCounters(1n)).toMatchObject({ snapshotReceiveSuccess: 1, snapshotReceiveInflights: 0 });
  expect(await readHistogram(two.stats.histograms.snapshotReceive, "count", "1")).toBe(1);
});

test("the snapshot request starts only when the database's first chunk is ready", async () => {
  const [one, two] = await openPair();
  let waiting = Number.NaN;
  async function* large(): AsyncGenerator<Uint8Array> {
    // After this round trip, anything that was sent earlier has arrived.
    await waitForStreams(one, two);
    waiting = two.stats.getCounters(1n).snapshotReceiveInflights;
    yield new Uint8Array(10);
  }
  one.transport.sendSnapshot(buildSnapshotMessage(1n, 2n), large);
  await one.sink.waitUntil("its end", () => one.sink.snapshots.length > 0);
  expect([one.sink.snapshots, waiting]).toEqual([["2 finished"], 0]);
});

test("a snapshot with an empty database is transferred", async () => {
  const [one, two] = await openPair();
  one.transport.sendSnapshot(buildSnapshotMessage(1n, 2n), () => streamChunks());
  await one.sink.waitUntil("its end", () => one.sink.snapshots.length > 0);
  expect(two.sink.databases.get(7)).toHaveLength(0);
});

test("a sent snapshot counts as in flight for 30 s more, and a failed one does not", async () => {
  const [one] = await openPair();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  one.transport.addPeer(9n, ["http://127.0.0.1:1"]);
  one.transport.sendSnapshot(buildSnapshotMessage(1n, 9n), () => streamChunks());
  await expect.poll(() => one.sink.snapshots).toEqual(["9 failed"]);
  expect(one.transport.snapshotsInFlight).toBe(0);
  one.transport.sendSnapshot(buildSnapshotMessage(1n, 2n), () => streamChunks());
  await expect.poll(() => one.sink.snapshots).toEqual(["9 failed", "2 finished"]);
  await vi.advanceTimersByTimeAsync(29_000);
  expect(one.transport.snapshotsInFlight).toBe(1);
  await vi.advanceTimersByTimeAsync(1_001);
  expect(one.transport.snapshotsInFlight).toBe(0);
});

test("a large snapshot counts as in flight for longer, because its receiver converts it", async () => {
  const [one] = await openPair();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  one.transport.sendSnapshot(buildSnapshotMessage(1n, 2n), () => streamChunks(new Uint8Array(10_000_000)));
  await one.sink.waitUntil("its end", () => one.sink.snapshots.length > 0);
  await vi.advanceTimersByTimeAsync(30_500);
  expect(one.transport.snapshotsInFlight).toBe(1);
  await vi.advanceTimersByTimeAsync(200);
  expect(one.transport.snapshotsInFlight).toBe(0);
});

test("a snapshot transfer fails when the receiver's disk is full", async () => {
  const [one, two] = await openPair();
  two.sink.diskError = new Error("no space left on device");
  one.transport.sendSnapshot(buildSnapshotMessage(1n, 2n), () =>
    streamChunks(new Uint8Array(8 * MIB), new Uint8Array(8 * MIB)),
  );
  await one.sink.waitUntil("its end", () => one.sink.snapshots.length > 0);
  expect(one.sink.snapshots).toEqual(["2 failed"]);
  expect(one.sink.unreachable).toContain(2n);
  expect(listDeliveredSnapshots(two)).toEqual([]);
  expect(two.stats.getCounters(1n).snapshotReceiveFailures).toBe(1);
});

test("a snapshot transfer fails and stores nothing when reading the database fails midway", async () => {
  const [one, two] = await openPair();
  async function* broken(): AsyncGenerator<Uint8Array> {
    yield await Promise.resolve(new Uint8Array(1_000));
    throw new Error("disk");
  }
  one.transport.sendSnapshot(buildSnapshotMessage(1n, 2n), broken);
  await one.sink.waitUntil("its end", () => one.sink.snapshots.length > 0);
  expect(one.sink.snapshots).toEqual(["2 failed"]);
  expect([...two.sink.databases.keys()]).toEqual([]);
  expect(listDeliveredSnapshots(two)).toEqual([]);
});

test("the snapshot sender stops once the receiver has rejected the transfer", async () => {
  const [one, two] = await openPair();
  two.sink.removed.add(1n);
  let sent = 0;
  async function* endless(): AsyncGenerator<Uint8Array> {
    for (;;) {
      sent += MIB;
      yield await Promise.resolve(new Uint8Array(MIB));
    }
  }
  one.transport.sendSnapshot(buildSnapshotMessage(1n, 2n), endless);
  await one.sink.waitUntil("its end", () => one.sink.snapshots.length > 0);
  expect(one.sink.snapshots).toEqual(["2 failed"]);
  expect(sent).toBeLessThan(64 * MIB);
});

test("a snapshot fails for an unknown or removed peer, and beyond 16 concurrent transfers", async () => {
  const [one] = await openPair();
  one.transport.sendSnapshot(buildSnapshotMessage(1n, 5n), () => streamChunks());
  await one.sink.waitUntil("its end", () => one.sink.snapshots.includes("5 failed"));

  const server = createServer(() => undefined);
  one.transport.addPeer(9n, [`http://127.0.0.1:${await listen(server)}`]);
  for (let i = 0; i < 17; i += 1)
    one.transport.sendSnapshot(buildSnapshotMessage(1n, 9n), () => streamChunks());
  await one.sink.waitUntil(
    "the seventeenth",
    () => one.sink.snapshots.filter((text) => text === "9 failed").length === 1,
  );
  one.transport.removePeer(9n);
  await one.sink.waitUntil(
    "all",
    () => one.sink.snapshots.filter((text) => text === "9 failed").length === 17,
  );
  expect(one.transport.snapshotsInFlight).toBe(0);
});

test.for([
  [
    "a malformed message",
    Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 2, 0xff, 0xff),
    400,
    "failed to decode raft message",
  ],
  [
    "half a message",
    Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 9, 8, 7),
    400,
    "failed to decode raft message (unexpected EOF)",
  ],
  ["an empty body", new Uint8Array(0), 400, "failed to decode raft message (unexpected EOF)"],
  ["a huge length", new Uint8Array(8).fill(0xff), 400, "failed to decode raft message"],
  [
    "a message of another type",
    encodeFrame(new MessageEncoder(), raftMessage(MessageType.heartbeat, 3n, 1n, 1)),
    400,
    "wrong raft message type",
  ],
  [
    "a snapshot for another member",
    encodeFrame(new MessageEncoder(), buildSnapshotMessage(3n, 2n)),
    500,
    "failed to process raft message",
  ],
  [
    "a snapshot from a removed member",
    encodeFrame(new MessageEncoder(), buildSnapshotMessage(0xdeadn, 1n)),
    500,
    "failed to process raft message",
  ],
  [
    "a snapshot from this member itself",
    encodeFrame(new MessageEncoder(), buildSnapshotMessage(1n, 1n)),
    500,
    "failed to process raft message",
  ],
] as const)("POST /raft/snapshot rejects %s", async ([, body, status, text]) => {
  const wire = await openWire(1n);
  wire.sink.removed.add(0xdeadn);
  const answer = await sendRequest(wire, "POST", "/raft/snapshot", GOOD, body);
  expect(answer.status).toBe(status);
  expect(answer.body).toContain(text);
  expect(wire.sink.delivered).toEqual([]);
  expect([...wire.sink.databases]).toEqual([]);
});

test("POST /raft/snapshot disconnects a sender that stalls midway", async () => {
  const wire = await openWire(1n, { readTimeoutMs: 150 });
  const frame = encodeFrame(new MessageEncoder(), buildSnapshotMessage(3n, 1n));
  const headers = { ...GOOD, "Content-Length": String(frame.length + 100) };
  await expect(sendRequest(wire, "POST", "/raft/snapshot", headers, frame)).rejects.toThrow(
    /hang up|ECONNRESET/,
  );
  expect([...wire.sink.databases]).toEqual([]);
  expect(wire.stats.getCounters(3n).snapshotReceiveFailures).toBe(1);
});
