/** Faulty and hostile peers can neither stop a member nor exhaust its memory. */
import { createServer, type RequestListener } from "node:http";
import { describe, expect, test, vi } from "vitest";
import type { PeerTransportOptions } from "#node/peer/interfaces.ts";
import { listen, listenTcp } from "./peer/support/serve.ts";
import { openWire, type Wire } from "./peer/support/wire.ts";

const MIB = 1024 * 1024;
const STREAM_HEAD = { "X-Server-Version": "3.5.16", "X-Etcd-Cluster-Id": "c1a5" };
/** Whether a request opens one of Raft's streams. */
const isStream = (path: string | undefined): boolean => path?.startsWith("/raft/stream/") ?? false;

/** Starts a member whose only peer is a server that responds with `listener`. */
async function startAgainst(
  listener: RequestListener,
  options: Partial<PeerTransportOptions> = {},
): Promise<{ readonly wire: Wire; readonly requests: string[] }> {
  const wire = await openWire(1n, options);
  const requests: string[] = [];
  const server = createServer((request, response) => {
    if (isStream(request.url)) requests.push(request.url ?? "");
    wire.sink.notifyWaiters();
    listener(request, response);
  });
  wire.transport.addPeer(2n, [`http://127.0.0.1:${await listen(server)}`]);
  return { wire, requests };
}

/** The kinds of invalid data that a stream can carry. */
const POISON: readonly (readonly [name: string, bytes: Uint8Array])[] = [
  ["garbage", Buffer.alloc(4_096, 0xa5)],
  ["a huge length", Buffer.from(`01${"f".repeat(32)}`, "hex")],
  ["a length just over the limit", Buffer.from("0200000000001000010a", "hex")],
  ["plain text", Buffer.from("HTTP/1.1 200 OK\r\n\r\n".repeat(100))],
  ["half a frame", Buffer.from("020000000000000100aa", "hex")],
];

describe("a peer whose streams carry", () => {
  test.for(POISON)("%s is redialed at most ten times a second", async ([, bytes]) => {
    const startedAt = performance.now();
    const { wire, requests } = await startAgainst(
      (_request, response) => {
        response.writeHead(200, STREAM_HEAD);
        response.end(bytes);
      },
      { messageBytesMax: MIB },
    );
    await wire.sink.waitUntil("ten attempts", () => requests.length >= 10);
    // The first attempt on each of the two streams is immediate, and only the other eight wait.
    expect(performance.now() - startedAt).toBeGreaterThan(350);
    expect(wire.sink.delivered).toEqual([]);
  });

  test("endless frames within the size limit does not exhaust memory", async () => {
    const frame = Buffer.concat([Buffer.from("020000000000100000", "hex"), Buffer.alloc(MIB, 0)]);
    let sent = 0;
    const before = process.memoryUsage().arrayBuffers;
    let most = 0;
    const { wire } = await startAgainst(
      (request, response) => {
        response.writeHead(200, STREAM_HEAD);
        if (!request.url?.includes("msgapp")) return;
        const pump = (): void => {
          most = Math.max(most, process.memoryUsage().arrayBuffers - before);
          sent += frame.length;
          wire.sink.notifyWaiters();
          if (!response.destroyed && sent < 200 * MIB) response.write(frame, pump);
        };
        pump();
      },
      { messageBytesMax: MIB },
    );
    // Zero bytes are not a valid message, so each frame ends its stream, and the member dials the next one.
    await wire.sink.waitUntil("many frames", () => sent >= 40 * MIB);
    expect(most).toBeLessThan(24 * MIB);
  });

  test("no data is disconnected and redialed", async () => {
    const { wire, requests } = await startAgainst(
      (_request, response) => {
        response.writeHead(200, STREAM_HEAD);
        response.flushHeaders();
      },
      { readTimeoutMs: 150 },
    );
    await wire.sink.waitUntil("a second attempt on both", () => requests.length >= 4);
    // On a busy machine, an attempt may time out before it has connected.
    await expect.poll(() => wire.stats.getCounters(2n).disconnected).toBeGreaterThan(0);
  });
});

describe("a peer that answers a stream request", () => {
  test("with a redirect is not followed", async () => {
    const elsewhere = vi.fn<() => void>();
    const { wire, requests } = await startAgainst((request, response) => {
      if (request.url === "/elsewhere") elsewhere();
      response.writeHead(307, { Location: "/elsewhere", ...STREAM_HEAD }).end();
    });
    await wire.sink.waitUntil("several attempts", () => requests.length >= 6);
    expect(elsewhere).not.toHaveBeenCalled();
    expect(wire.transport.activeSince(2n)).toBeUndefined();
  });

  test.for([
    [403, "removed"],
    [404, "error sender not found"],
    [412, "incompatible version"],
    [412, "cluster ID mismatch"],
    [412, "x".repeat(100_000)],
    [500, ""],
  ] as const)("with %i %s is redialed, and this member keeps running", async ([status, text]) => {
    const { wire, requests } = await startAgainst((_request, response) => {
      response.writeHead(status, STREAM_HEAD).end(`${text}\n`);
    });
    await wire.sink.waitUntil("several attempts", () => requests.length >= 6);
    expect(wire.sink.removedSelfTimes).toBe(0);
    expect(wire.transport.activeSince(2n)).toBeUndefined();
  });

  test("as a version too old for streams does not become active", async () => {
    const { wire, requests } = await startAgainst((_request, response) => {
      response.writeHead(200).end();
    });
    await wire.sink.waitUntil("several attempts", () => requests.length >= 6);
    expect(wire.transport.activeSince(2n)).toBeUndefined();
  });

  test("with 410 tells this member that it was removed", async () => {
    const { wire } = await startAgainst((_request, response) => {
      response.writeHead(410, STREAM_HEAD).end("removed member\n");
    });
    await wire.sink.waitUntil("the news", () => wire.sink.removedSelfTimes > 0);
    expect(wire.transport.activeSince(2n)).toBeUndefined();
  });
});

test("a peer that accepts connections but stays silent is redialed without leaking sockets", async () => {
  const wire = await openWire(1n, { readTimeoutMs: 120 });
  let connections = 0;
  const { port, sockets } = await listenTcp((socket) => {
    connections += 1;
    socket.resume();
    wire.sink.notifyWaiters();
  });
  wire.transport.addPeer(2n, [`http://127.0.0.1:${port}`]);
  await wire.sink.waitUntil("several attempts", () => connections >= 6);
  // The server may see a new connection before it sees the previous one close.
  await expect.poll(() => sockets.size).toBeLessThanOrEqual(3);
});

test("a peer that is repeatedly removed and added reconnects each time", async () => {
  const one = await openWire(1n);
  const two = await openWire(2n);
  one.transport.addPeer(2n, [two.url]);
  two.transport.addPeer(1n, [one.url]);
  for (let i = 0; i < 20; i += 1) {
    await one.sink.waitUntil("a connection", () => one.transport.activeSince(2n) !== undefined || poke(one));
    one.cut();
    two.cut();
    one.transport.removeAllPeers();
    one.transport.addPeer(2n, [two.url]);
  }
  await one.sink.waitUntil("a connection", () => one.transport.activeSince(2n) !== undefined || poke(one));
  expect([...one.stats.getAllCounters().keys()]).toEqual([2n, 0n]);

  /** Makes the sink check its condition again shortly, because it gets no event when a connection comes up. */
  function poke({ sink }: Wire): boolean {
    setTimeout(() => sink.notifyWaiters(), 5);
    return false;
  }
});
