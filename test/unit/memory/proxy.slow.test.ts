/** A proxy with a small heap survives clients that make it hold memory while nothing moves. */
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { connect, createServer, type NetConnectOpts, type Socket } from "node:net";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, type TestContext, test } from "vitest";
import { linux } from "#test/support/host/features.ts";
import { QUORATE } from "#test/support/lab/binaries.ts";
import { PROXY_READY } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { readMemoryBytes } from "#test/support/lab/rig/measure.ts";
import { getFreePort } from "#test/support/ports.ts";

const MB = 1e6;
const PEAK_BYTES_MAX = 350 * MB;
const ATTACK_MS = 10_000;

function buildFrame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const head = Buffer.alloc(9);
  head.writeUIntBE(payload.length, 0, 3);
  head.set([type, flags], 3);
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, payload]);
}

/** The preface and empty settings. */
const HTTP2_START = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  buildFrame(4, 0, 0, Buffer.alloc(0)),
]);
/** A POST to `/` at the host `a`. */
const CALL_HEADERS = Buffer.from([0x83, 0x86, 0x84, 0x01, 0x01, 0x61]);
const CALLS = Array.from({ length: 100 }, (_, at) => buildFrame(1, 4, 2 * at + 1, CALL_HEADERS));
const LARGE_REQUEST = Buffer.concat([
  Buffer.from(`PUT /v2/keys/a HTTP/1.1\r\nHost: a\r\nContent-Length: ${30 * MB}\r\n\r\n`),
  Buffer.alloc(30 * MB),
]);

/**
 * Starts a proxy before a fake member. Both use Unix sockets for clients, because thousands of full TCP buffers would
 * slow down every other connection on this machine.
 * @param serve Handles the connections to the member's client URL.
 */
async function openSite(context: TestContext, serve: (socket: Socket) => void) {
  const [lab] = openLab(context, linux);
  const sockets = new Set<Socket>();
  const track = (socket: Socket): Socket => {
    sockets.add(socket);
    return socket.on("error", () => undefined).once("close", () => sockets.delete(socket));
  };
  const peerPort = await getFreePort();
  const peerUrl = `http://127.0.0.1:${peerPort}`;
  const list = JSON.stringify([{ id: 1, name: "m", peerURLs: [peerUrl], clientURLs: ["unix://member:1"] }]);
  let isSilent = false;
  const peer = createHttpServer((_incoming, outgoing) => {
    if (!isSilent) outgoing.writeHead(200, { "X-Etcd-Cluster-Id": "7" }).end(list);
  });
  const member = createServer((socket) => serve(track(socket)));
  await once(peer.listen(peerPort, "127.0.0.1"), "listening");
  await once(member.listen({ path: join(lab.dir, "member:1"), backlog: 4096 }), "listening");
  lab.onClose(() => {
    for (const socket of sockets) socket.destroy();
    peer.close().closeAllConnections();
    member.close();
  });

  const flags = ["--proxy=on", `--initial-cluster=m=${peerUrl}`, "--listen-client-urls=unix://proxy:1"];
  const env = { NODE_OPTIONS: "--max-old-space-size=256" };
  const proxy = lab.start("proxy", QUORATE, ["node", ...flags], { env });
  await proxy.waitForOutput(PROXY_READY);
  const address: NetConnectOpts = { path: join(lab.dir, "proxy:1") };
  return {
    connect: () => track(connect(address)),
    silencePeer: () => (isSilent = true),
    stopMember: () => member.close(),
    /** Runs this many clients. Each connects again when its connection has closed. Returns the proxy's peak memory. */
    async attack(clients: number, use: (socket: Socket) => void): Promise<number> {
      const ended = AbortSignal.timeout(ATTACK_MS);
      const runClient = async (): Promise<void> => {
        while (!ended.aborted) {
          const socket = track(connect(address));
          use(socket);
          await new Promise((resolve) => socket.once("close", resolve));
          await pause(50);
        }
      };
      for (let started = 0; started < clients; started++) void runClient();
      await once(ended, "abort");
      const peakBytes = readMemoryBytes(proxy, "VmHWM");
      console.info(`${context.task.name}: ${Math.round(peakBytes / MB)} MB`);
      expect(proxy.running).toBe(true);
      return peakBytes;
    },
  };
}

test.for(["stopped", "silent"])(
  "a proxy survives 5,500 HTTP/2 clients while its member is %s",
  async (state, context) => {
    const site = await openSite(context, () => undefined);
    site.silencePeer();
    if (state === "stopped") site.stopMember();
    const calls = Buffer.concat([HTTP2_START, ...CALLS]);
    const peakBytes = await site.attack(5500, (socket) => socket.resume().write(calls));
    expect(peakBytes).toBeLessThan(PEAK_BYTES_MAX);
  },
);

test("a proxy survives 5,500 HTTP/2 clients that send as much as they can while it has no member", async (context) => {
  const site = await openSite(context, () => undefined);
  site.stopMember();
  const bytes = Buffer.concat([HTTP2_START, Buffer.alloc(150_000)]);
  const peakBytes = await site.attack(5500, (socket) => socket.resume().write(bytes));
  expect(peakBytes).toBeLessThan(PEAK_BYTES_MAX);
});

test.for([
  ["HTTP/2", HTTP2_START, PEAK_BYTES_MAX],
  // Node's parser copies each chunk, so a member that answers this fast leaves about 100 MB of garbage between collections.
  ["HTTP/1.1", "GET /v2/keys HTTP/1.1\r\nHost: a\r\n\r\n", 500 * MB],
] as const)("a proxy survives 2,500 unread responses over %s", async ([, request, bytesMax], context) => {
  const response = Buffer.concat([Buffer.from("HTTP/1.1 200 OK\r\n\r\n"), Buffer.alloc(4 * MB)]);
  const site = await openSite(context, (socket) => socket.once("data", () => socket.write(response)));
  const peakBytes = await site.attack(2500, (socket) => socket.write(request));
  expect(peakBytes).toBeLessThan(bytesMax);
});

test.for(["its check", "its request"])(
  "a proxy survives six clients that keep sending 30 MB and leaving while %s hangs",
  async (step, context) => {
    const site = await openSite(context, () => undefined);
    if (step === "its check") site.silencePeer();
    const peakBytes = await site.attack(6, (socket) => {
      socket.write(LARGE_REQUEST, () => socket.destroy());
      socket.setTimeout(200, () => socket.destroy());
    });
    expect(peakBytes).toBeLessThan(PEAK_BYTES_MAX);
  },
);

test("a proxy survives 2,500 large requests that its member does not read", async (context) => {
  const site = await openSite(context, () => undefined);
  const peakBytes = await site.attack(2500, (socket) => socket.write(LARGE_REQUEST));
  expect(peakBytes).toBeLessThan(PEAK_BYTES_MAX);
});

test("a proxy forwards ten large requests at once, although together they exceed its memory budget", async (context) => {
  const complete: Socket[] = [];
  const site = await openSite(context, (socket) =>
    socket.on("data", () => {
      if (socket.bytesRead < 30 * MB || complete.includes(socket) || complete.push(socket) < 10) return;
      // The pause gives the budget time to look at all of them.
      setTimeout(() => complete.map((each) => each.write("HTTP/1.1 204 No Content\r\n\r\n")), 1000);
    }),
  );
  const send = async (): Promise<string> => {
    const socket = site.connect();
    socket.write(LARGE_REQUEST);
    return String(await Promise.race([once(socket, "data"), once(socket, "close")])).slice(0, 12);
  };
  expect(new Set(await Promise.all(Array.from({ length: 10 }, send)))).toEqual(new Set(["HTTP/1.1 204"]));
});
