/** The listener: which connections and protocols it accepts, and which it rejects. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { type IncomingMessage, request, type ServerResponse } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { KEYSPACE_LIMITS, MemoryBudget } from "#lib/limits/memory-budget.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { openServerTls, type ServerTlsOptions } from "#net/pki/server-tls.ts";
import { type ListenerOptions } from "#net/server/listener.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { trickle } from "#test/support/hostile/trickle.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { serve } from "#test/unit/etcd-api/server/support/serving.ts";
import { LIMITS, type Opened, openListener } from "./open-listener.ts";

interface Wire {
  readonly socket: Socket;
  readonly until: (pattern: RegExp) => Promise<string>;
  /** Resolves with everything received, once the listener has closed the connection. */
  readonly closed: Promise<string>;
}

function wrapSocket(socket: Socket): Wire {
  let text = "";
  const checks = new Set<() => void>();
  socket.setEncoding("latin1").on("error", () => undefined);
  socket.on("data", (chunk: string) => {
    text += chunk;
    for (const check of checks) check();
  });
  onTestFinished(() => {
    socket.destroy();
  });
  const closed = new Promise<string>((resolve) => socket.once("close", () => resolve(text)));
  return {
    socket,
    closed,
    until: (pattern) =>
      new Promise((resolve, reject) => {
        const check = (): void => (pattern.test(text) ? resolve(text) : undefined);
        checks.add(check);
        check();
        void closed.then(() => reject(new Error(`closed before ${String(pattern)}: ${text}`)));
      }),
  };
}

const wire = ({ port }: Opened): Wire => wrapSocket(connect({ port, host: "127.0.0.1" }));
const secureWire = ({ port }: Opened, options: ConnectionOptions): Wire =>
  wrapSocket(connectTls({ port, host: "127.0.0.1", ...options }));

const GET = "GET /a HTTP/1.1\r\nHost: q\r\n\r\n";
const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

describe("a listener without TLS", () => {
  test("serves HTTP/1.1, and hands over HTTP/2 connections with all their bytes", async () => {
    const taken = Promise.withResolvers<string>();
    const listener = await openListener({
      onHttp2: (socket) => {
        socket.once("data", (chunk: Buffer) => taken.resolve(chunk.toString())).resume();
      },
    });
    const one = wire(listener);
    one.socket.write(GET);
    expect(await one.until(/served GET \/a$/)).toMatch(/^HTTP\/1\.1 200 OK/);
    wire(listener).socket.write(`${PREFACE}and more`);
    expect(await taken.promise).toBe(`${PREFACE}and more`);
  });

  test("closes a connection that speaks a protocol that is not enabled", async () => {
    const http1 = wire(await openListener());
    http1.socket.write(PREFACE);
    expect(await http1.closed).toBe("");
    const http2 = wire(await openListener({ onRequest: undefined, onHttp2: () => undefined }));
    http2.socket.write(GET);
    expect(await http2.closed).toBe("");
  });

  test.each([
    ["garbage", "\x00\x01\x02\r\n\r\n", "400 Bad Request"],
    ["a TLS handshake", "\x16\x03\x01\x00\x05hello", "400 Bad Request"],
    ["no Host", "GET / HTTP/1.1\r\n\r\n", "400 Bad Request: missing required Host header"],
    ["long headers", `GET / HTTP/1.1\r\nHost: q\r\nx: ${"y".repeat(5000)}\r\n\r\n`, "431 Request Header"],
    ["CONNECT", "CONNECT q:1 HTTP/1.1\r\nHost: q\r\n\r\n", "405 Method Not Allowed"],
    [
      "a body that breaks off",
      "PUT / HTTP/1.1\r\nHost: q\r\nContent-Length: 9\r\n\r\nabc",
      "400 Bad Request",
    ],
  ])("answers %s as Go's server does", async (what, bytes, status) => {
    const listener = await openListener({
      onRequest: what.includes("body") ? (incoming) => incoming.resume() : undefined,
    });
    const served = await openListener();
    const one = wire(what.includes("body") ? listener : served);
    one.socket.write(bytes, "latin1");
    if (what.includes("body")) one.socket.end();
    const text = await one.closed;
    expect(text).toContain(`HTTP/1.1 ${status.slice(0, 3)}`);
    expect(text).toContain(status);
    expect(text).toContain("Content-Type: text/plain; charset=utf-8\r\n");
  });

  test("accepts HTTP/1.0 without a Host header", async () => {
    const one = wire(await openListener());
    one.socket.write("GET /old HTTP/1.0\r\n\r\n");
    expect(await one.closed).toContain("served GET /old");
  });

  test("times out a client that is silent or sends its headers too slowly", async () => {
    // Only the wait for the first bytes stops. node:http times the headers with its own clock.
    stopClock("setTimeout", "clearTimeout");
    const listener = await openListener({ limits: { ...LIMITS, headersMs: 50 } });
    const silent = wire(listener);
    const slow = wire(listener);
    slow.socket.write("GET / HTTP/1.1\r\nHost");
    expect(await slow.closed).toContain("408 Request Timeout");
    vi.advanceTimersByTime(50);
    expect(await silent.closed).toBe("");
    vi.useRealTimers();
  });

  test("closes a connection whose body stalls, unless the handler has paused reading", async () => {
    const limits = { ...LIMITS, readMs: 60 };
    const waiting = wire(await openListener({ limits, onRequest: (incoming) => incoming.resume() }));
    const body = "PUT / HTTP/1.1\r\nHost: q\r\nContent-Length: 1000000\r\n\r\n";
    waiting.socket.write(`${body}abc`);
    expect(await waiting.closed).toBe("");

    const arrived = Promise.withResolvers<ServerResponse>();
    const unread = wire(
      await openListener({
        limits,
        onRequest: (incoming, outgoing) => {
          incoming.pause();
          arrived.resolve(outgoing);
        },
      }),
    );
    unread.socket.write(body + "x".repeat(500_000));
    const answer = await arrived.promise;
    await new Promise((resolve) => {
      setTimeout(resolve, 200);
    });
    answer.end("read at last");
    expect(await unread.until(/read at last/)).toContain("200 OK");
  });

  test("closes a connection whose response is not read, even as writes continue", async () => {
    const gone = Promise.withResolvers<boolean>();
    const listener = await openListener({
      limits: { ...LIMITS, writeMs: 60 },
      onRequest: (_incoming, outgoing) => {
        const more = setInterval(() => outgoing.write(Buffer.alloc(1024 * 1024)), 5);
        outgoing.once("close", () => {
          clearInterval(more);
          gone.resolve(outgoing.writableFinished);
        });
      },
    });
    const one = wire(listener);
    one.socket.pause();
    one.socket.write(GET);
    expect(await gone.promise).toBe(false);
  });

  describe("when it is full", () => {
    /** Requests for `/wait` get their headers, and stay open. */
    async function openSmall(connectionsMax: number, options: Partial<ListenerOptions> = {}) {
      const { port } = await openListener({
        limits: { ...LIMITS, connectionsMax },
        onRequest: ({ url }, outgoing) => (url === "/wait" ? outgoing.flushHeaders() : outgoing.end()),
        ...options,
      });
      const dial = (localAddress: string): Wire =>
        wrapSocket(connect({ port, host: "127.0.0.1", localAddress }));
      const requestFrom = async (localAddress: string, path: string, client = ""): Promise<Wire> => {
        const opened = dial(localAddress);
        opened.socket.write(`GET ${path} HTTP/1.1\r\nHost: q\r\nFrom: ${client}\r\n\r\n`);
        await opened.until(/200 OK/);
        return opened;
      };
      return { dial, requestFrom };
    }

    test("a new network replaces a connection of the heaviest one, and an idle one first", async () => {
      const { requestFrom } = await openSmall(5);
      const modest = await requestFrom("127.0.1.1", "/");
      const neighbour = await requestFrom("127.0.2.1", "/");
      const busy = await requestFrom("127.0.2.2", "/wait");
      const idle = await requestFrom("127.0.2.2", "/");
      await requestFrom("127.0.2.2", "/wait");
      await requestFrom("127.0.3.1", "/wait");
      await idle.closed;
      expect(busy.socket.closed).toBe(false);
      await requestFrom("127.0.4.1", "/wait");
      await busy.closed;
      expect([modest.socket.closed, neighbour.socket.closed]).toEqual([false, false]);
    });

    test("the heaviest address keeps its busy connections and loses the new one, with a warning", async () => {
      const lines: string[] = [];
      const { requestFrom, dial } = await openSmall(1, {
        logger: createLogger("warn", (line) => lines.push(line)),
      });
      const busy = await requestFrom("127.0.0.1", "/wait");
      expect(await dial("127.0.0.1").closed).toBe("");
      expect(busy.socket.closed).toBe(false);
      expect(lines.join("")).toContain("too many open connections");
    });

    test("a proxy's connections count for the clients behind it", async () => {
      const { requestFrom } = await openSmall(3, { forwardedFor: ({ headers }) => headers.from });
      const member = await requestFrom("127.0.0.1", "/wait", "192.0.2.1");
      const greedy = await requestFrom("127.0.0.1", "/wait", "198.51.100.1");
      await requestFrom("127.0.0.1", "/wait", "198.51.100.1");
      await requestFrom("127.0.0.1", "/wait", "203.0.113.1");
      await greedy.closed;
      expect(member.socket.closed).toBe(false);
    });
  });

  test("serves HTTP on a socket file", async () => {
    const folder = createTemporaryFolder();
    const path = join(folder, "listener.sock");
    const listener = await openListener({ address: { path } });
    expect(listener.urls).toEqual([`unix://${path}`]);
    const text = await new Promise((resolve, reject) => {
      const asked = request({ socketPath: path, path: "/a" }, (answer: IncomingMessage) => {
        answer.setEncoding("utf8").once("data", resolve);
      });
      asked.once("error", reject).end();
    });
    expect(text).toBe("served GET /a");
  });
});

test("pipelined requests run one at a time, in order, and not after the client disconnects", async () => {
  const begun: (string | undefined)[] = [];
  const answers: (() => void)[] = [];
  const listener = await openListener({
    onRequest: ({ url }, outgoing) => {
      begun.push(url);
      answers.push(() => outgoing.end(`answer to ${url}`));
    },
  });
  const { socket, until } = wire(listener);
  socket.write(["/1", "/2", "/3"].map((path) => `GET ${path} HTTP/1.1\r\nHost: q\r\n\r\n`).join(""));
  const other = wire(listener);
  other.socket.write(GET);
  await expect.poll(() => begun).toEqual(["/1", "/a"]);
  answers[0]?.();
  await until(/answer to \/1/);
  await expect.poll(() => begun).toEqual(["/1", "/a", "/2"]);
  answers[2]?.();
  await expect.poll(() => begun).toEqual(["/1", "/a", "/2", "/3"]);
  // The queued requests of a disconnected client are dropped.
  const gone = wire(listener);
  gone.socket.write(GET + GET.replace("/a", "/never"));
  await expect.poll(() => begun.length).toBe(5);
  gone.socket.destroy();
  await gone.closed;
  answers[4]?.();
  answers[3]?.();
  expect(await until(/answer to \/3/)).toMatch(/answer to \/1[^]*answer to \/2[^]*answer to \/3/);
  expect(begun).not.toContain("/never");
});

describe("closing a listener", () => {
  test("finishes requests in flight, and closes idle and silent connections at once", async () => {
    let release: (() => void) | undefined;
    const arrived = new Promise<void>((resolve) => {
      release = resolve;
    });
    let answer: ServerResponse | undefined;
    const listener = await openListener({
      onRequest: (incoming, outgoing) => {
        if (incoming.url === "/idle") outgoing.end("done");
        else {
          answer = outgoing;
          release?.();
        }
      },
    });
    const idle = wire(listener);
    const silent = wire(listener);
    const busy = wire(listener);
    idle.socket.write(GET.replace("/a", "/idle"));
    await idle.until(/done/);
    busy.socket.write(GET);
    await arrived;
    const closed = listener.close(10_000);
    await Promise.all([idle.closed, silent.closed]);
    answer?.end("finished");
    expect(await busy.closed).toMatch(/finished$/);
    await closed;
  });

  test("drops the connections still open at the deadline", async () => {
    const arrived = Promise.withResolvers<void>();
    const listener = await openListener({ onRequest: () => arrived.resolve() });
    const one = wire(listener);
    one.socket.write(GET);
    await arrived.promise;
    await listener.close(20);
    expect(await one.closed).toBe("");
  });
});

describe("a listener with TLS (needs openssl)", () => {
  async function openWithTls(
    options: Partial<ListenerOptions> = {},
    more: Partial<ServerTlsOptions> & { readonly mutual?: boolean } = {},
  ): Promise<{
    readonly listener: Opened;
    readonly authority: ReturnType<typeof makeAuthority>;
    readonly ca: Buffer;
  }> {
    const authority = makeAuthority();
    const trustedCaFile = more.mutual === true ? authority.caFile : undefined;
    const tls = openServerTls({ files: authority.issue("listener"), trustedCaFile, ...more }, silentLogger);
    const listener = await openListener({ tls, plain: false, ...options });
    return { listener, authority, ca: readFileSync(authority.caFile) };
  }

  test("serves http and https on one port", async () => {
    const { listener, ca } = await openWithTls({ plain: true });
    expect(listener.urls.map((url) => url.replace(/\d+$/, ""))).toEqual([
      "http://127.0.0.1:",
      "https://127.0.0.1:",
    ]);
    for (const one of [wire(listener), secureWire(listener, { ca })]) {
      one.socket.write(GET);
      expect(await one.until(/served GET \/a$/)).toContain("200 OK");
    }
  });

  test("knows the address of a client that resets the connection right after its request", async () => {
    const address = Promise.withResolvers<string | undefined>();
    const { listener, ca } = await openWithTls({
      onRequest: ({ socket }) => {
        raw.resetAndDestroy().once("close", () => address.resolve(socket.remoteAddress));
      },
    });
    const raw = connect({ port: listener.port, host: "127.0.0.1" });
    secureWire(listener, { ca, socket: raw }).socket.write(GET);
    expect(await address.promise).toBe("127.0.0.1");
  });

  test("negotiates HTTP/2 with ALPN", async () => {
    const { server } = await serve({
      fallback: (incoming, outgoing) => outgoing.end(`second ${incoming.url}`),
    });
    const { listener, ca } = await openWithTls({ onHttp2: (socket) => server.serve(socket) });
    const session = connectHttp2(`https://127.0.0.1:${listener.port}`, { ca });
    onTestFinished(() => session.destroy());
    const stream = session.request({ ":path": "/b" });
    stream.setEncoding("utf8");
    const text = await new Promise((resolve, reject) => {
      stream.once("data", resolve).once("error", reject);
      session.once("error", reject);
    });
    expect(text).toBe("second /b");
  });

  test("detects HTTP/2 by its preface when the client does not use ALPN", async () => {
    const taken = Promise.withResolvers<string>();
    const onHttp2 = (socket: Socket): void => {
      socket.once("data", (chunk: Buffer) => taken.resolve(chunk.toString())).resume();
    };
    const { listener, ca } = await openWithTls({ onHttp2 });
    secureWire(listener, { ca }).socket.write(`${PREFACE}and more`);
    expect(await taken.promise).toBe(`${PREFACE}and more`);
  });

  test.each([
    [undefined, "h2"],
    [true, "http/1.1"],
  ])("chooses the protocol when the client offers both (preferHttp1: %s)", async (preferHttp1, chosen) => {
    const { listener, ca } = await openWithTls({
      onHttp2: (socket) => socket.destroy(),
      ...(preferHttp1 === undefined ? {} : { preferHttp1 }),
    });
    const socket = secureWire(listener, { ca, ALPNProtocols: ["http/1.1", "h2"] }).socket as TLSSocket;
    await new Promise((resolve) => socket.once("secureConnect", resolve));
    expect(socket.alpnProtocol).toBe(chosen);
  });

  test("logs a rejected client with etcd's fields", async () => {
    const { listener, authority, ca } = await openWithTls(
      {},
      { mutual: true, allowed: { commonNames: ["good"], hostnames: [] } },
    );
    const clientOptions = (name: string): ConnectionOptions => {
      const { certFile, keyFile } = authority.issue(name, 1, "IP:127.0.0.1,DNS:x.test");
      return { ca, cert: readFileSync(certFile), key: readFileSync(keyFile) };
    };
    const good = secureWire(listener, clientOptions("good"));
    good.socket.write(GET);
    await good.until(/served/);
    expect(listener.rejected).toEqual([]);

    await secureWire(listener, {
      ...clientOptions("bad"),
      servername: "d.test",
      checkServerIdentity: () => undefined,
    }).closed;
    await secureWire(listener, { ca }).closed;
    const untrusted = makeAuthority().issue("good");
    const strange = { cert: readFileSync(untrusted.certFile), key: readFileSync(untrusted.keyFile) };
    await secureWire(listener, { ca, ...strange }).closed;
    const plain = wire(listener);
    plain.socket.write(GET);
    await plain.closed;
    wire(listener).socket.end();
    await expect.poll(() => listener.rejected, { interval: 5 }).toHaveLength(5);
    expect(listener.rejected.map(({ error }) => error)).toEqual([
      "client certificate authentication failed",
      "tls: client didn't provide a certificate",
      "x509: certificate signed by unknown authority",
      "tls: first record does not look like a TLS handshake",
      "EOF",
    ]);
    expect(listener.rejected[0]).toMatchObject({
      "remote-addr": expect.stringMatching(/^127\.0\.0\.1:\d+$/) as string,
      "server-name": "d.test",
      "ip-addresses": ["127.0.0.1"],
      "dns-names": ["x.test"],
    });
    for (const { "remote-addr": address } of listener.rejected) expect(address).toMatch(/^127\.0\.0\.1:\d+$/);
  });

  test("times out a partial or missing handshake", async () => {
    const { listener } = await openWithTls({ limits: { ...LIMITS, headersMs: 50 } });
    const half = wire(listener);
    const silent = wire(listener);
    half.socket.write("\x16\x03\x01\x02\x00\x01", "latin1");
    await Promise.all([half.closed, silent.closed]);
    expect(listener.rejected.map(({ error }) => error)).toEqual([
      "tls: handshake timed out",
      "tls: handshake timed out",
    ]);
  });

  test("closes a connection whose body stalls", async () => {
    const { listener, ca } = await openWithTls({
      limits: { ...LIMITS, readMs: 60 },
      onRequest: (incoming) => incoming.resume(),
    });
    const one = secureWire(listener, { ca });
    one.socket.write("PUT / HTTP/1.1\r\nHost: q\r\nContent-Length: 9\r\n\r\nabc");
    expect(await one.closed).toBe("");
  });

  test("closes a connection that is idle after its handshake when the listener closes", async () => {
    const { listener, ca } = await openWithTls();
    const quiet = secureWire(listener, { ca });
    await new Promise((resolve) => quiet.socket.once("secureConnect", resolve));
    await listener.close(60_000);
    expect(await quiet.closed).toBe("");
  });
});

test("a chunked body may have many short chunks, but not a flood of one-byte chunks", async () => {
  const listener = await openListener({
    onRequest: (incoming, outgoing) => incoming.resume().on("end", () => outgoing.end("read")),
  });
  const post = async (chunk: string, count: number): Promise<string> => {
    const { socket, until } = wire(listener);
    socket.write("POST / HTTP/1.1\r\nHost: q\r\nTransfer-Encoding: chunked\r\n\r\n");
    await trickle(socket, count, chunk);
    socket.write("0\r\n\r\n");
    return until(/read$/);
  };
  expect(await post('{"create_request":{"key":"YQ=="}}', 5000)).toContain("200 OK");
  await expect(post("x", 50_000)).rejects.toThrow("closed");
});

test("a connection that was reset before it was accepted counts against no limit", async () => {
  const admits = vi.fn<() => boolean>(() => true);
  const { port } = await openListener({ admits });
  // This process accepts nothing until the child has ended.
  const reset = `const socket = net.connect(${port}, "127.0.0.1", () => socket.resetAndDestroy())`;
  execFileSync(process.execPath, ["-e", reset]);
  expect((await fetch(`http://127.0.0.1:${port}`)).status).toBe(200);
  expect(admits).toHaveBeenCalledOnce();
});

test("pipelined requests stay charged to their connection after the response before them has ended", async () => {
  const budget = new MemoryBudget(KEYSPACE_LIMITS, silentLogger);
  const responses: ServerResponse[] = [];
  const { port } = await openListener({
    budget,
    onRequest: (_incoming, outgoing) => void responses.push(outgoing),
  });
  const padded = `GET / HTTP/1.1\r\nHost: q\r\nPadding: ${"x".repeat(3000)}\r\n\r\n`;
  wrapSocket(connect(port, "127.0.0.1")).socket.write(padded.repeat(3));
  await expect.poll(() => budget.bytes).toBeGreaterThanOrEqual(3 * padded.length);
  const before = budget.bytes;
  responses[0]?.end();
  await expect.poll(() => budget.bytes).toBeLessThan(before);
  expect(budget.bytes).toBeGreaterThan(2 * 3000);
  responses[1]?.end();
  await expect.poll(() => responses).toHaveLength(3);
  responses[2]?.end();
  await expect.poll(() => budget.bytes).toBe(0);
});
