import { createServer, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { messageSize } from "#raft/codecs/raftpb.ts";
import { type Message, MessageType, raftMessage } from "#raft/message.ts";
import { pauseProcess } from "#test/support/pause-process.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { openRequest } from "./support/request.ts";
import { listen, listenTcp } from "./support/serve.ts";
import { append, heartbeat, openPair, openWire, waitForStreams } from "./support/wire.ts";

const KIB = 1024;
const MIB = KIB * KIB;

/**
 * Returns the delivered appends, except for the connectivity probes of `openPair`, the last of which may arrive late.
 */
function filterAppends(delivered: readonly Message[]): Message[] {
  return delivered.filter(({ type, index }) => type === MessageType.app && index > 0);
}

test("a batch of appends arrives complete and in order, in both directions", async () => {
  const [one, two] = await openPair();
  for (const [from, to] of [
    [one, two],
    [two, one],
  ] as const) {
    const batch = Array.from({ length: 500 }, (_, at) => append(from, to, at + 1, 3, 100));
    from.transport.send(batch);
    await to.sink.waitUntil("all appends", () => filterAppends(to.sink.delivered).length === batch.length);
    expect(filterAppends(to.sink.delivered)).toEqual(batch);
  }
});

test("large and small appends keep their order under back-pressure", async () => {
  const [one, two] = await openPair();
  const sizes = [10, 2 * MIB, 10, 3 * MIB, 10, 2 * MIB, 10];
  for (const [at, size] of sizes.entries()) one.transport.send([append(one, two, at + 1, 1, size)]);
  await two.sink.waitUntil("all", () => filterAppends(two.sink.delivered).length === sizes.length);
  expect(filterAppends(two.sink.delivered).map(({ index }) => index)).toEqual([1, 2, 3, 4, 5, 6, 7]);
  expect(one.sink.unreachable).toEqual([]);
});

test("the last commit notice of a run of writes arrives without a further message", async () => {
  const [one, two] = await openPair();
  stopClock();
  const last = append(one, two, 3, 0);
  one.transport.send([append(one, two, 1), append(one, two, 2, 0), append(one, two, 2), last]);
  await two.sink.waitUntil(
    "the notice",
    () => filterAppends(two.sink.delivered).at(-1)?.index === last.index,
  );
  expect(filterAppends(two.sink.delivered).at(-1)).toEqual(last);
});

test("a received entry's data is a Uint8Array, not a Buffer", async () => {
  const [one, two] = await openPair();
  one.transport.send([append(one, two, 7, 1, 5)]);
  await two.sink.waitUntil("it", () => two.sink.delivered.some(({ index }) => index === 7));
  const data = two.sink.delivered.find(({ index }) => index === 7)?.entries[0]?.data;
  expect(Buffer.isBuffer(data)).toBe(false);
});

test("the transport reopens broken connections to a peer", async () => {
  const [one, two] = await openPair();
  const since = one.transport.activeSince(2n);
  expect(since).toBeLessThanOrEqual(performance.now());
  for (let i = 0; i < 3; i += 1) {
    one.cut();
    two.cut();
    await waitForStreams(one, two);
    await waitForStreams(two, one);
  }
  expect(one.stats.getCounters(2n)).toMatchObject({ active: true });
  expect(one.stats.getCounters(2n).disconnected).toBeGreaterThan(0);
});

test("streams outlast a pause of the process that is longer than the read and write timeouts", async () => {
  const [one, two] = await openPair({ readTimeoutMs: 300, writeTimeoutMs: 300 });
  const before = [...one.streams, ...two.streams].filter(({ destroyed }) => !destroyed);
  await setImmediate();
  pauseProcess(400);
  await waitForStreams(one, two);
  await waitForStreams(two, one);
  expect(before.map(({ destroyed }) => destroyed)).toEqual([false, false, false, false]);
});

test("link heartbeats do not count as bytes from a peer, because a member that hangs still sends them", async () => {
  const [one, two] = await openPair({ readTimeoutMs: 300, writeTimeoutMs: 300 });
  one.transport.send([heartbeat(one, two, 77), append(one, two, 9)]);
  await two.sink.waitUntil("the append", () => two.sink.delivered.some(({ index }) => index === 9));
  const countWritten = (): number =>
    one.streams.reduce((sum, { socket }) => sum + (socket?.bytesWritten ?? 0), 0);
  const awaitHeartbeat = (): Promise<void> => expect.poll(countWritten).toBeGreaterThan(countWritten());
  await awaitHeartbeat();
  const { receivedBytes } = two.stats.getCounters(1n);
  await awaitHeartbeat();
  await awaitHeartbeat();
  expect(two.stats.getCounters(1n).receivedBytes).toBe(receivedBytes);
});

test("a stream that stays silent is closed and requested again", async () => {
  const one = await openWire(1n, { readTimeoutMs: 40 });
  const closed: unknown[] = [];
  const server = createServer((request, response) => {
    response
      .on("close", () => closed.push(request.url))
      .writeHead(200, { "X-Server-Version": "3.5.0" })
      .flushHeaders();
  });
  one.transport.addPeer(2n, [`http://127.0.0.1:${await listen(server)}`]);
  await expect.poll(() => closed.filter((url) => url === "/raft/stream/message/1").length).toBeGreaterThan(1);
});

test("a peer with invalid URLs connects once its URLs are updated", async () => {
  const one = await openWire(1n);
  const two = await openWire(2n);
  one.transport.addPeer(2n, ["http://someone@two:2380"]);
  two.transport.addPeer(1n, [one.url]);
  one.transport.updatePeer(2n, [two.url]);
  await waitForStreams(one, two);
  await expect.poll(() => one.transport.activeSince(2n)).toBeDefined();
});

test("a peer's second stream request replaces its first stream", async () => {
  const one = await openWire(1n);
  // Member 3 requests streams but serves none, because its port is closed.
  one.transport.addPeer(3n, ["http://127.0.0.1:1"]);
  const first = await openRequest(one, "GET", "/raft/stream/message/3");
  const closed = new Promise((resolve) => first.on("close", resolve));
  first.resume();
  const second = await openRequest(one, "GET", "/raft/stream/message/3");
  await closed;
  one.transport.send([heartbeat(one, { id: 3n })]);
  const [bytes] = await new Promise<Buffer[]>((resolve) => second.once("data", (chunk) => resolve([chunk])));
  expect(bytes?.length).toBeGreaterThan(8);
  second.destroy();
});

test("without streams, messages go by POST, and lost messages are reported", async () => {
  const one = await openWire(1n);
  const two = await openWire(2n);
  // `two` does not know `one` as a peer, so it serves no stream, but it accepts POST requests.
  one.transport.addPeer(2n, [two.url]);
  one.transport.send([heartbeat(one, two), append(one, two, 3)]);
  await two.sink.waitUntil("both", () => two.sink.delivered.length === 2);
  one.transport.addPeer(9n, ["http://127.0.0.1:1"]);
  one.transport.send([heartbeat(one, { id: 9n }), append(one, { id: 9n }, 0)]);
  await one.sink.waitUntil("two losses", () => one.sink.unreachable.filter((id) => id === 9n).length === 2);
  const { followers } = JSON.parse(one.stats.renderLeaderJson()) as {
    readonly followers: Record<string, { readonly counts: object }>;
  };
  expect(followers["9"]?.counts).toEqual({ fail: 1, success: 0 });
  expect(followers["2"]?.counts).toEqual({ fail: 0, success: 1 });
  expect(one.transport.activeSince(9n)).toBeUndefined();
});

test("messages beyond 64 queued requests are dropped, and reported once, asynchronously", async () => {
  const one = await openWire(1n);
  const { port } = await listenTcp((socket) => socket.resume());
  one.transport.addPeer(9n, [`http://127.0.0.1:${port}`]);
  one.transport.send(Array.from({ length: 100 }, (_, at) => heartbeat(one, { id: 9n }, at)));
  expect(one.sink.unreachable).toEqual([]);
  await Promise.resolve();
  expect(one.sink.unreachable).toEqual([9n]);
  expect(one.stats.getCounters(9n).sentFailures).toBe(100 - 64 - 4);
});

test("messages queued too long for an unresponsive peer are dropped, not delivered late", async () => {
  const one = await openWire(1n, { dialTimeoutMs: 60_000 });
  const held: ServerResponse[] = [];
  const port = await listen(
    createServer((request, response) => {
      if (request.method === "POST") held.push(response);
      else response.writeHead(404).end();
    }),
  );
  one.transport.addPeer(9n, [`http://127.0.0.1:${port}`]);
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  one.transport.send(Array.from({ length: 10 }, () => heartbeat(one, { id: 9n })));
  await expect.poll(() => held.length).toBe(4);
  vi.advanceTimersByTime(60_001);
  one.transport.send([heartbeat(one, { id: 9n })]);
  for (const response of held) response.writeHead(204).end();
  await expect.poll(() => held.length).toBe(5);
  expect(one.sink.unreachable.filter((id) => id === 9n).length).toBe(6);
});

test.for([1, 500])(
  "a peer that never reads its stream uses bounded memory and is disconnected (batches of %i)",
  async (count) => {
    const one = await openWire(1n, { readTimeoutMs: 300, writeTimeoutMs: 300 });
    one.transport.addPeer(3n, ["http://127.0.0.1:1"]);
    const headers =
      "X-Server-Version: 3.5.16\r\nX-Min-Cluster-Version: 3.0.0\r\nX-Etcd-Cluster-Id: c1a5\r\nX-Raft-To: 1";
    const deaf = connect(one.port, "127.0.0.1");
    onTestFinished(() => void deaf.destroy());
    deaf.write(`GET /raft/stream/msgapp/3 HTTP/1.1\r\nHost: x\r\n${headers}\r\n\r\n`);
    await new Promise((resolve) => deaf.once("data", resolve));
    deaf.pause();
    const data = append(one, { id: 3n }, 0, 1, MIB);
    const before = process.memoryUsage().arrayBuffers;
    for (let i = 0; i < 2_000; i += count)
      one.transport.send(Array.from({ length: count }, (_, at) => ({ ...data, index: i + at })));
    // At most 64 MiB are queued, all as references to one entry. Only the bytes that are written to the connection are
    // copied.
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(16 * MIB);
    // The peer is reported once for the dropped messages, and once for those that were lost with the connection.
    await one.sink.waitUntil("its loss", () => one.sink.unreachable.length >= 2);
    await new Promise((resolve) => {
      deaf.on("close", resolve);
      deaf.on("error", resolve);
      deaf.resume();
    });
    expect(one.stats.getCounters(3n).sentFailures).toBeGreaterThan(1_900);
  },
);

test("the transport reconnects to a peer that moves to another address", async () => {
  const [one, two] = await openPair();
  const moved = await openWire(2n);
  moved.transport.addPeer(1n, [one.url]);
  await two.transport.close();
  two.cut();
  one.transport.updatePeer(2n, [moved.url]);
  await waitForStreams(one, moved);
  await waitForStreams(moved, one);
  expect(one.transport.activeSince(2n)).toBeDefined();
});

test("a peer stays active when a request to its former address fails after its streams have opened", async () => {
  const one = await openWire(1n);
  const two = await openWire(2n);
  const held: ServerResponse[] = [];
  const former = await listen(
    createServer((request, response) => {
      if (request.method === "POST") held.push(response);
      else response.writeHead(404).end();
    }),
  );
  one.transport.addPeer(2n, [`http://127.0.0.1:${former}`]);
  one.transport.send([heartbeat(one, two)]);
  await expect.poll(() => held.length).toBe(1);
  one.transport.updatePeer(2n, [two.url]);
  two.transport.addPeer(1n, [one.url]);
  await waitForStreams(one, two);
  await waitForStreams(two, one);
  held[0]?.writeHead(500).end();
  await one.sink.waitUntil("the failure", () => one.sink.unreachable.length > 0);
  await waitForStreams(two, one);
  expect(one.transport.activeSince(2n)).toBeDefined();
});

test("the transport finds the working URL among a peer's several URLs", async () => {
  const one = await openWire(1n);
  const two = await openWire(2n);
  two.transport.addPeer(1n, [one.url]);
  one.transport.addPeer(2n, ["http://127.0.0.1:1", "nonsense", two.url]);
  await waitForStreams(two, one);
  expect(one.transport.activeSince(2n)).toBeDefined();
});

test("a removed peer is sent no more messages, and learns of its removal", async () => {
  const [one, two] = await openPair();
  one.sink.removed.add(2n);
  one.transport.removePeer(2n);
  one.transport.removePeer(2n);
  await two.sink.waitUntil("its removal", () => two.sink.removedSelfTimes > 0);
  expect(one.transport.activeSince(2n)).toBeUndefined();
  const before = two.sink.delivered.length;
  one.transport.send([heartbeat(one, two)]);
  expect(two.sink.delivered.slice(before)).toEqual([]);
  expect(one.stats.renderLeaderJson()).toContain('"followers":{}');
});

test("peers reconnect after all were removed and added again, as after a snapshot", async () => {
  const [one, two] = await openPair();
  one.transport.removeAllPeers();
  expect(one.transport.activeSince(2n)).toBeUndefined();
  one.transport.addPeer(2n, [two.url]);
  await waitForStreams(one, two);
  await waitForStreams(two, one);
  expect(one.transport.activeSince(2n)).toBeDefined();
});

test("the transport never adds its own member as a peer or remote", async () => {
  const one = await openWire(1n);
  one.transport.addPeer(1n, [one.url]);
  one.transport.addRemote(1n, [one.url]);
  one.transport.send([raftMessage(MessageType.appResp, 1n, 1n, 1)]);
  expect(one.transport.activeSince(1n)).toBeUndefined();
  expect([...one.stats.getAllCounters().keys()]).toEqual([0n]);
});

test("a closed transport ignores new peers and messages", async () => {
  const [one, two] = await openPair();
  await one.transport.close();
  one.transport.addPeer(3n, [two.url]);
  one.transport.addRemote(4n, [two.url]);
  one.transport.send([heartbeat(one, two), raftMessage(MessageType.appResp, 1n, 4n, 1)]);
  expect(one.transport.activeSince(3n)).toBeUndefined();
  await one.transport.close();
});

test("peer requests carry the sender's ID, URLs and versions, in Go's header capitalization", async () => {
  const one = await openWire(0xabcn);
  const seen = new Map<string, readonly string[]>();
  const port = await listen(
    createServer((request, response) => {
      seen.set(request.url ?? "", request.rawHeaders);
      response.writeHead(request.method === "POST" ? 204 : 404).end();
      one.sink.notifyWaiters();
    }),
  );
  one.transport.addPeer(2n, [`http://127.0.0.1:${port}`]);
  one.transport.send([heartbeat(one, { id: 2n })]);
  await one.sink.waitUntil("requests of all kinds", () => seen.size === 3);
  const common = ["X-Server-From", "abc", "X-Server-Version", "3.5.16", "X-Min-Cluster-Version", "3.0.0"];
  const where = ["X-Etcd-Cluster-Id", "c1a5", "X-Peerurls", one.url];
  const host = ["Host", `127.0.0.1:${port}`];
  expect(seen.get("/raft")?.slice(0, 16)).toEqual([
    ...host,
    ...common,
    ...where,
    "Content-Type",
    "application/protobuf",
    "Content-Length",
    String(messageSize(heartbeat(one, { id: 2n }))),
  ]);
  for (const type of ["message", "msgapp"]) {
    const stream = seen.get(`/raft/stream/${type}/abc`)?.slice(0, 14);
    expect(stream).toEqual([...host, ...common, ...where, "X-Raft-To", "2"]);
  }

  const moved = ["http://10.0.0.1:2380", "http://10.0.0.2:2380"];
  one.sink.members = [{ id: one.id, peerUrls: moved, isLearner: false, name: "", clientUrls: [] }];
  const countWithMovedUrls = (): number =>
    [...seen.values()].filter((headers) => headers.includes(moved.join(","))).length;
  await one.sink.waitUntil("the next attempt at each stream", () => countWithMovedUrls() === 2);
});
