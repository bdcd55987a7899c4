/** HTTP/2 on the same ports: what it shares with HTTP/1.1, and what only streams can do. */
import { readFileSync } from "node:fs";
import { constants } from "node:http2";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { createLogger } from "#lib/log/logger.ts";
import { HAS_OPENSSL, makeAuthority } from "#test/support/certificates.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { openServerTls } from "#wire/pki/server-tls.ts";
import { type Http2Options, Http2Server } from "#wire/server/http2.ts";
import { FLAG, FRAME, type Frame, fields, frame, get, PREFACE, parseFrames, reset } from "./frames.ts";
import { type Client, encodeRegistration, openClient } from "./http2-client.ts";
import { holdRegistrations } from "./slow-registrations.ts";
import { formatRegistration, openServer, openWire, type ServerHarness, type Wire } from "./socket.ts";

const M1 = "m1=http://10.0.0.1:2380";
const CANCEL = constants.NGHTTP2_CANCEL;

async function open(...args: Parameters<typeof openServer>): Promise<ServerHarness & { client: Client }> {
  const harness = await openServer(...args);
  return { ...harness, client: openClient(harness.url) };
}

async function waitForPolls({ discovery }: ServerHarness, count: number): Promise<void> {
  await expect.poll(() => discovery.waiting, { interval: 2 }).toBe(count);
}

const readFrames = (wire: Wire): readonly Frame[] => parseFrames(Buffer.from(wire.text(), "latin1"));
/** Returns the stream and error code of every RST_STREAM. */
const readResets = (wire: Wire): (readonly [stream: number, code: number])[] =>
  readFrames(wire)
    .filter(({ type }) => type === FRAME.rstStream)
    .map(({ stream, payload }) => [stream, payload.readUInt32BE()]);
/** Returns the last stream and error code of every GOAWAY. */
const readGoaways = (wire: Wire): (readonly [stream: number, code: number])[] =>
  readFrames(wire)
    .filter(({ type }) => type === FRAME.goaway)
    .map(({ payload }) => [payload.readUInt32BE(), payload.readUInt32BE(4)]);
const openedWith = Buffer.concat([PREFACE, frame(FRAME.settings, 0, 0)]);

test("one HTTP/2 connection creates a token, registers a member and reads the status", async () => {
  const { client, url } = await open();
  const token = await client.request("GET", "/new?size=1");
  expect(token.text).toMatch(new RegExp(`^${url}/[0-9a-f]{32}$`));
  const path = new URL(token.text).pathname;
  const put = await client.request("PUT", `${path}/a1?prevExist=false`, encodeRegistration(M1));
  expect(put).toMatchObject({ status: 201, headers: { "x-etcd-index": "3" }, resetCode: 0 });
  expect(JSON.parse(put.text)).toMatchObject({ action: "create", node: { value: M1 } });
  expect((await client.request("GET", `${path}?status`)).text).toContain('"from": "127.0.0.1"');
  expect(await client.request("GET", "/nothing")).toMatchObject({ status: 404, resetCode: 0 });
  expect(await client.request("HEAD", "/version")).toMatchObject({
    status: 200,
    text: "",
    headers: { "content-length": (await client.request("GET", "/version")).headers["content-length"] },
  });
});

test("HTTP/1.1 and HTTP/2 are distinguished even when bytes arrive one at a time", async () => {
  const { connect, createToken } = await openServer();
  const sendBytewise = async (bytes: Buffer): Promise<Wire> => {
    const wire = await connect();
    for (const byte of bytes) {
      await new Promise((resolve) => wire.socket.write(Buffer.of(byte), resolve));
    }
    return wire;
  };
  const second = await sendBytewise(Buffer.concat([openedWith, get(1, "/health")]));
  await second.waitFor(/OK$/);
  expect(readFrames(second)[0]).toMatchObject({ type: FRAME.settings, stream: 0 });
  const first = await sendBytewise(Buffer.from(formatRegistration(`${await createToken()}/a1`, M1)));
  expect(await first.waitFor(/\}\}$/)).toMatch(/^HTTP\/1\.1 201 Created\r\n/);
  const neither = await sendBytewise(Buffer.from("PRI * HTTP/2.0\r\n\r\nXX"));
  expect(await neither.waitFor(/\}/)).toMatch(/^HTTP\/1\.1 400 Bad Request\r\n/);
});

test.each(["end", "resetAndDestroy"] as const)("survives a client's %s() in mid-preface", async (how) => {
  const harness = await open();
  for (const bytes of ["", "PRI * HT"]) {
    const wire = await harness.connect();
    wire.write(bytes);
    wire.socket[how]();
    await wire.closed;
  }
  expect((await harness.client.request("GET", "/health")).text).toBe("OK");
});

test.each([
  ["no authority", {}],
  ["an invalid authority", { ":authority": "a b" }],
  ["an invalid host", { host: "q/../x" }],
  ["an absolute URL as its path", { ":authority": "q", ":path": "http://q/version" }],
])("a request with %s is rejected with PROTOCOL_ERROR", async (_what, request) => {
  const wire = await (await openServer()).connect();
  const whole = { ":method": "GET", ":scheme": "http", ":path": "/version", ...request };
  wire.socket.write(openedWith);
  wire.socket.write(frame(FRAME.headers, FLAG.endHeaders + FLAG.endStream, 1, fields(whole)));
  // These versions of nghttp2 end the whole connection instead of the stream. conda-forge's Node uses one of them.
  const readErrors = /^1\.6[78]\./.test(process.versions["nghttp2"] ?? "") ? readGoaways : readResets;
  await expect.poll(() => readErrors(wire), { interval: 2 }).toEqual([[1, constants.NGHTTP2_PROTOCOL_ERROR]]);
});

test.each([
  ["scheme", { ":scheme": "ftp", ":authority": "q" }],
  ["path", { ":scheme": "http", ":authority": "q", ":path": "/a\\b" }],
])("a request with an invalid %s gets a JSON error", async (_what, request) => {
  const wire = await (await openServer()).connect();
  wire.socket.write(openedWith);
  const whole = { ":method": "GET", ":path": "/version", ...request };
  wire.socket.write(frame(FRAME.headers, FLAG.endHeaders + FLAG.endStream, 1, fields(whole)));
  expect(await wire.waitFor(/\}/)).toContain('"errorCode":209');
});

test("Host can replace :authority, OPTIONS * gets 204, and CONNECT gets 405", async () => {
  const { client, connect } = await open();
  const wire = await connect();
  const request = { ":method": "GET", ":scheme": "http", ":path": "/new", host: "d.test:99" };
  wire.socket.write(openedWith);
  wire.socket.write(frame(FRAME.headers, FLAG.endHeaders + FLAG.endStream, 1, fields(request)));
  await wire.waitFor(/http:\/\/d\.test:99\/[0-9a-f]{32}/);
  expect(await client.request("OPTIONS", "*")).toMatchObject({
    status: 204,
    headers: { allow: "GET, HEAD, OPTIONS" },
  });
  const tunnel = client.session.request({ ":method": "CONNECT", ":authority": "q:1" });
  const status = await new Promise((resolve) => {
    tunnel.once("response", (headers) => resolve(headers[":status"]));
  });
  expect(status).toBe(405);
});

describe("a long poll over HTTP/2", () => {
  test("gets its headers before the event, even with 50 polls on one connection", async () => {
    const harness = await open();
    const path = await harness.createToken();
    const polls = Array.from({ length: 50 }, () =>
      harness.client.send("GET", `${path}?wait=true&waitIndex=3`),
    );
    for (const poll of polls)
      expect(await poll.headers).toMatchObject({ ":status": 200, "x-etcd-index": "2" });
    await harness.client.request("PUT", `${path}/a1`, encodeRegistration(M1));
    for (const poll of polls) {
      expect(await poll.answer).toMatchObject({ resetCode: 0, text: expect.stringContaining(M1) as unknown });
    }
  });

  test("ends as an empty 200 on timeout", async () => {
    const { client, createToken } = await open({ waitTimeoutMs: 20 });
    const answer = await client.request("GET", `${await createToken()}?wait=true&waitIndex=3`);
    expect(answer).toMatchObject({ status: 200, text: "", resetCode: 0 });
  });

  test.each(["its stream", "its connection", "half of its connection"])(
    "is released when the client closes %s",
    async (what) => {
      const harness = await open();
      const wire = await harness.connect();
      wire.socket.write(openedWith);
      wire.socket.write(get(1, `${await harness.createToken()}?wait=true&waitIndex=3`));
      await waitForPolls(harness, 1);
      if (what === "its stream") wire.socket.write(reset(1));
      else if (what === "its connection") wire.socket.resetAndDestroy();
      else wire.socket.end();
      await waitForPolls(harness, 0);
      expect(harness.polls.size).toBe(0);
    },
  );

  test("is cancelled if a member that it has seen is deleted, and other polls continue", async () => {
    const harness = await open();
    const path = await harness.createToken();
    await harness.put(`${path}/a1`, M1);
    const stale = harness.client.send("GET", `${path}?wait=true&waitIndex=4`);
    const fresh = harness.client.send("GET", `${await harness.createToken()}?wait=true`);
    await stale.headers;
    await fresh.headers;
    await waitForPolls(harness, 2);
    await harness.client.request("DELETE", `${path}/a1`);
    expect(await stale.answer).toMatchObject({ status: 200, text: "", resetCode: CANCEL });
    expect((await harness.client.request("GET", `${path}?wait=true&waitIndex=4`)).resetCode).toBe(CANCEL);
    harness.polls.endAll();
    expect(await fresh.answer).toMatchObject({ text: "", resetCode: 0 });
  });
});

describe("the HTTP/2 server", () => {
  test("resets a request with too many or too large headers", async () => {
    const { client } = await open();
    const rejected = { status: 0, resetCode: constants.NGHTTP2_ENHANCE_YOUR_CALM };
    expect(await client.request("GET", "/version", undefined, { long: "x".repeat(17_000) })).toMatchObject(
      rejected,
    );
    const many = Object.fromEntries(Array.from({ length: 101 }, (_value, i) => [`h${i}`, "x"]));
    expect(await client.request("GET", "/version", undefined, many)).toMatchObject(rejected);
    expect((await client.request("GET", "/version")).status).toBe(200);
  });

  test("answers 413 to an oversized body, which does not block later requests", async () => {
    const { client, createToken } = await open();
    const path = await createToken();
    for (const headers of [{ "content-length": "200000" }, {}] as Record<string, string>[]) {
      const { status, text } = await client.request("PUT", `${path}/a1`, "x".repeat(200_000), headers);
      expect([status, text]).toEqual([413, expect.stringContaining('"errorCode":210')]);
    }
    // The server never reads these bodies. They must not use up the connection's flow-control window.
    for (let n = 0; n < 4; n++) {
      expect((await client.request("PATCH", path, "x".repeat(200_000))).status).toBe(405);
    }
    expect((await client.request("PUT", `${path}/a1`, encodeRegistration(M1))).status).toBe(201);
  });

  test("refuses a 101st stream, and closes the connection if the client had acknowledged the limit", async () => {
    const harness = await openServer();
    const path = `${await harness.createToken()}?wait=true&waitIndex=9`;
    const many = Buffer.concat(Array.from({ length: 101 }, (_value, n) => get(2 * n + 1, path)));
    const unaware = await harness.connect();
    unaware.socket.write(Buffer.concat([openedWith, many]));
    await waitForPolls(harness, 100);
    await expect
      .poll(() => readResets(unaware), { interval: 2 })
      .toEqual([[201, constants.NGHTTP2_REFUSED_STREAM]]);
    unaware.socket.destroy();
    await waitForPolls(harness, 0);

    const aware = await harness.connect();
    aware.socket.write(Buffer.concat([openedWith, frame(FRAME.settings, FLAG.acknowledge, 0), many]));
    await aware.closed;
    expect(readFrames(aware).at(-1)?.type).toBe(FRAME.goaway);
    await waitForPolls(harness, 0);
  });

  test("closes only the offending connection on rapid resets", async () => {
    const { connect, client, discovery, createToken } = await open();
    const wire = await connect();
    const path = `${await createToken()}?wait=true&waitIndex=9`;
    wire.socket.write(openedWith);
    for (let n = 0; n < 3000; n++) wire.socket.write(Buffer.concat([get(2 * n + 1, path), reset(2 * n + 1)]));
    await wire.closed;
    expect(readFrames(wire).at(-1)?.type).toBe(FRAME.goaway);
    await expect.poll(() => discovery.waiting, { interval: 2 }).toBe(0);
    expect((await client.request("GET", "/health")).text).toBe("OK");
  });

  test.each([
    ["nothing after the preface", PREFACE],
    ["part of a preface", PREFACE.subarray(0, 9)],
    [
      "headers without end",
      Buffer.concat([openedWith, frame(FRAME.headers, 0, 1, fields({ ":method": "GET" }))]),
    ],
    ["endless settings and pings", openedWith],
  ])("disconnects a client that sends %s", async (what, bytes) => {
    const { connect } = await openServer({}, { timeouts: { headersMs: 50, requestMs: 60_000, checkMs: 10 } });
    const wire = await connect();
    wire.socket.write(bytes);
    if (what.includes("without end")) {
      const busy = setInterval(() => {
        wire.socket.write(frame(FRAME.settings, 0, 0));
        wire.socket.write(frame(FRAME.ping, 0, 0, Buffer.alloc(8)));
      }, 5);
      onTestFinished(() => clearInterval(busy));
    }
    await wire.closed;
    expect(wire.text()).not.toContain("HTTP/1.1");
  });

  test("cancels a request whose body times out, and keeps the connection", async () => {
    stopClock("setTimeout", "clearTimeout");
    const { client, createToken, discovery } = await open(
      {},
      { timeouts: { headersMs: 500, requestMs: 500, checkMs: 100 } },
    );
    const path = await createToken();
    const endless = client.request("PUT", `${path}/a1`, null);
    // This round trip proves that the server has started the first request's timer.
    await client.request("GET", "/health");
    vi.advanceTimersByTime(500);
    const { resetCode, status } = await endless;
    expect([status, resetCode]).toEqual([0, CANCEL]);
    expect((await client.request("PUT", `${path}/a1`, encodeRegistration(M1))).status).toBe(201);
    expect(await discovery.find(path.slice(1) as Token)).toMatchObject({ index: 3 });
    vi.useRealTimers();
  });

  /** Starts only the HTTP/2 server, with the given timeouts. */
  async function startBareServer(
    times: Partial<Http2Options>,
    prepare: (socket: Socket) => void = () => undefined,
  ): Promise<{ port: number; accepted: Promise<Socket> }> {
    const http2 = new Http2Server({
      onRequest: (_incoming, outgoing) => outgoing.end("x".repeat(100)),
      requestsMax: 100,
      headerBytesMax: 1000,
      headerCountMax: 100,
      headersMs: 10_000,
      requestMs: 10_000,
      keepAliveMs: 10_000,
      stalledMs: 10_000,
      logger: createLogger("error", () => undefined),
      ...times,
    });
    const server = createServer((socket) => {
      prepare(socket);
      http2.serve(socket);
    });
    const accepted = new Promise<Socket>((resolve) => server.once("connection", resolve));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => {
      server.close();
    });
    return { port: (server.address() as AddressInfo).port, accepted };
  }

  test("refuses requests beyond the limit for all connections, until one ends", async () => {
    const { port } = await startBareServer({ requestsMax: 2, onRequest: () => undefined });
    const one = await openWire(port);
    const two = await openWire(port);
    one.socket.write(Buffer.concat([openedWith, get(1, "/"), get(3, "/")]));
    await waitForPingAck(one);
    two.socket.write(Buffer.concat([openedWith, get(1, "/")]));
    await expect
      .poll(() => readResets(two), { interval: 2 })
      .toEqual([[1, constants.NGHTTP2_REFUSED_STREAM]]);
    one.socket.write(reset(3));
    await waitForPingAck(one);
    two.socket.write(get(3, "/"));
    await waitForPingAck(two);
    expect(readResets(two)).toHaveLength(1);
  });

  test("at the limit for all connections, a new network's request replaces one of the heaviest", async () => {
    const served: string[] = [];
    const { port } = await startBareServer({
      requestsMax: 2,
      forwardedFor: ({ url }) => url?.slice(1),
      onRequest: ({ url }) => served.push(url),
    });
    const proxy = await openWire(port);
    const requests = [get(1, "/192.0.2.1"), get(3, "/192.0.2.1"), get(5, "/203.0.113.1")];
    proxy.socket.write(Buffer.concat([openedWith, ...requests]));
    await expect.poll(() => readResets(proxy), { interval: 2 }).toEqual([[1, CANCEL]]);
    await expect.poll(() => served, { interval: 2 }).toContain("/203.0.113.1");
  });

  test("keeps no state for a TLS client that did not negotiate HTTP/2", async () => {
    const begun: Socket[] = [];
    const recordConnection = (socket: Socket): undefined => void begun.push(socket);
    let connections = 0;
    const { port } = await startBareServer({ getSlots: recordConnection }, (socket) => {
      // node:tls reports a missing ALPN protocol as false.
      if (connections++ === 0) Object.assign(socket, { alpnProtocol: false });
    });
    const rejected = await openWire(port);
    rejected.socket.write(openedWith);
    await rejected.waitFor(/ 403 /);
    const wire = await openWire(port);
    wire.socket.write(Buffer.concat([openedWith, get(1, "/")]));
    await wire.waitFor(/x{100}/);
    expect(begun).toHaveLength(1);
  });

  test("sends GOAWAY on an idle connection, and closes it even if the client does not", async () => {
    const { port, accepted } = await startBareServer({ keepAliveMs: 30 });
    const wire = await openWire(port);
    wire.socket.allowHalfOpen = true;
    wire.socket.write(Buffer.concat([openedWith, get(1, "/")]));
    await wire.waitFor(/x{100}/);
    const server = await accepted;
    await expect
      .poll(() => server.destroyed, { interval: 10, message: "the connection is still open" })
      .toBe(true);
    expect(readFrames(wire).at(-1)?.type).toBe(FRAME.goaway);
  });

  test("cancels a response that the client does not read, and keeps the connection", async () => {
    const { port } = await startBareServer({ stalledMs: 30 });
    const wire = await openWire(port);
    const window = Buffer.from([0, 4, 0, 0, 0, 10]);
    wire.socket.write(Buffer.concat([PREFACE, frame(FRAME.settings, 0, 0, window), get(1, "/")]));
    await expect.poll(() => readResets(wire), { interval: 2 }).toEqual([[1, CANCEL]]);
    await waitForPingAck(wire);
  });
});

describe("shutdown", () => {
  test("ends long polls, answers requests in flight, and closes idle connections", async () => {
    const slow = holdRegistrations();
    const harness = await openServer({ wrap: slow.wrap });
    const path = await harness.createToken();
    const idle = openClient(harness.url);
    const busy = openClient(harness.url);
    const silent = await harness.connect();
    await idle.request("GET", "/version");
    const poll = busy.send("GET", `${path}?wait=true&waitIndex=9`);
    await waitForPolls(harness, 1);
    const put = busy.send("PUT", `${path}/a1`, encodeRegistration(M1));
    await slow.arrived;

    const closed = harness.server.close(10_000);
    expect(await poll.answer).toMatchObject({ status: 200, text: "", resetCode: 0 });
    await idle.closed;
    await silent.closed;
    await slow.release();
    expect(await put.answer).toMatchObject({ status: 201, resetCode: 0 });
    await busy.closed;
    await closed;
  });

  test("aborts requests that are still in flight at the deadline", async () => {
    const slow = holdRegistrations();
    const harness = await openServer({ wrap: slow.wrap });
    const client = openClient(harness.url);
    const put = client.send("PUT", `${await harness.createToken()}/a1`, encodeRegistration(M1));
    await slow.arrived;
    await harness.server.close(20);
    expect((await put.answer).status).toBe(0);
    await slow.release();
  });
});

describe.skipIf(!HAS_OPENSSL)("over TLS (needs openssl)", () => {
  test("ALPN selects the protocol, and a client without ALPN gets HTTP/1.1", async () => {
    const authority = makeAuthority();
    const tls = await openServerTls(
      { files: authority.issue("one"), trustedCaFile: undefined },
      createLogger("error", () => undefined),
    );
    const harness = await openServer({}, { tls });
    const ca = readFileSync(authority.caFile);
    const client = openClient(harness.url, { ca });
    expect((await client.request("GET", "/new")).text).toMatch(/^https:\/\/127\.0\.0\.1:\d+\/[0-9a-f]{32}$/);
    expect(client.session.alpnProtocol).toBe("h2");
    for (const options of [{}, { ALPNProtocols: ["http/1.1"] }, { ALPNProtocols: ["http/1.1", "h2"] }]) {
      const wire = await harness.connect({ ca, ...options });
      const isSecond = options.ALPNProtocols?.includes("h2") ?? false;
      wire.socket.write(
        isSecond ? Buffer.concat([openedWith, get(1, "/version")]) : "GET /version HTTP/1.0\r\n\r\n",
      );
      await wire.waitFor(/quorate/);
      expect(wire.text().startsWith("HTTP/1.1 200 OK")).toBe(!isSecond);
    }
  });

  test("--client-cert-auth is enforced for HTTP/2", async () => {
    const authority = makeAuthority();
    const otherCa = makeAuthority();
    const files = authority.issue("server");
    const tls = await openServerTls(
      { files, trustedCaFile: authority.caFile },
      createLogger("error", () => undefined),
    );
    const { url } = await openServer({}, { tls });
    const status = async (from: typeof authority | undefined): Promise<number> => {
      const issued = from?.issue("client");
      const own =
        issued === undefined
          ? {}
          : { cert: readFileSync(issued.certFile), key: readFileSync(issued.keyFile) };
      const client = openClient(url, { ca: readFileSync(authority.caFile), ...own });
      return Promise.race([
        client.request("GET", "/version").then((answer) => answer.status),
        client.closed.then(() => 0),
      ]);
    };
    expect(await status(authority)).toBe(200);
    expect(await status(otherCa)).toBe(0);
    expect(await status(undefined)).toBe(0);
  });
});

test("X-Forwarded headers from a trusted proxy are honoured over HTTP/2", async () => {
  const { client, createToken } = await open({ trustProxy: ["127.0.0.1"] });
  const path = await createToken();
  await client.request("PUT", `${path}/a1`, encodeRegistration(M1), { "x-forwarded-for": "192.0.2.7" });
  expect((await client.request("GET", `${path}?status`)).text).toContain('"from": "192.0.2.7"');
  const forwarded = { "x-forwarded-host": "d.test", "x-forwarded-proto": "https" };
  expect((await client.request("GET", "/new", undefined, forwarded)).text).toMatch(/^https:\/\/d\.test\//);
});

/** Sends a PING and waits for its acknowledgement, which shows that the server has read everything before it. */
async function waitForPingAck(wire: Wire): Promise<void> {
  // The payload must differ from that of the earlier PINGs on this connection.
  const payload = `read${String(wire.text().length).padStart(4, "0")}`;
  wire.socket.write(frame(FRAME.ping, 0, 0, Buffer.from(payload)));
  await wire.waitFor(new RegExp(payload));
}
