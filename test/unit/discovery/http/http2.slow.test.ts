/** HTTP/2 on the same ports: what it shares with HTTP/1.1, and what only streams can do. */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { constants } from "node:http2";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { createLogger } from "#lib/log/logger.ts";
import { openServerTls } from "#net/pki/server-tls.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { message } from "#test/unit/etcd-api/server/support/frames.ts";
import { FLAG, FRAME, type Frame, fields, frame, get, PREFACE, parseFrames, reset } from "./frames.ts";
import { type Client, encodeRegistration, openClient } from "./http2-client.ts";
import { holdRegistrations } from "./slow-registrations.ts";
import { formatRegistration, openServer, type ServerHarness, type Wire } from "./socket.ts";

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
  await second.waitFor(/OK/);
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
  ["an absolute URL as its path", { ":path": "http://q/version" }],
  ["a line break in its path", { ":path": "/version HTTP/1.1\r\nX-Forwarded-For: 192.0.2.1" }],
  ["a line break in a header", { a: "b\r\nX-Forwarded-For: 192.0.2.1" }],
  ["a transfer encoding", { "transfer-encoding": "chunked" }],
  ["an unknown pseudo-header", { ":protocol": "websocket" }],
])("a request with %s is rejected with PROTOCOL_ERROR", async (_what, request) => {
  const wire = await (await openServer()).connect();
  const whole = { ":method": "GET", ":scheme": "http", ":authority": "q", ":path": "/version", ...request };
  wire.socket.write(openedWith);
  wire.socket.write(frame(FRAME.headers, FLAG.endHeaders + FLAG.endStream, 1, fields(whole)));
  await expect.poll(() => readResets(wire), { interval: 2 }).toEqual([[1, constants.NGHTTP2_PROTOCOL_ERROR]]);
});

test.each([
  ["no authority", {}],
  ["an invalid authority", { ":authority": "a b" }],
  ["an invalid host", { host: "q/../x" }],
  ["a backslash in its path", { ":authority": "q", ":path": "/a\\b" }],
  ["a space in its path", { ":authority": "q", ":path": "/version HTTP/1.0" }],
  ["an unknown method", { ":authority": "q", ":method": "NOPE" }],
  ["a control character in a header", { ":authority": "q", a: "b\u0001c" }],
])("a request with %s gets a JSON error", async (_what, request) => {
  const wire = await (await openServer()).connect();
  wire.socket.write(openedWith);
  const whole = { ":method": "GET", ":scheme": "http", ":path": "/version", ...request };
  wire.socket.write(frame(FRAME.headers, FLAG.endHeaders + FLAG.endStream, 1, fields(whole)));
  expect(await wire.waitFor(/\}/)).toContain('"errorCode":209');
});

test("one connection carries gRPC calls and other requests, whichever comes first", async () => {
  const { client, createToken } = await open();
  const path = await createToken();
  const poll = client.send("GET", `${path}?wait=true&waitIndex=3`);
  await poll.headers;
  const call = client.session.request({
    ":method": "POST",
    ":path": getMethodPath(KV.method.range),
    "content-type": "application/grpc",
  });
  const key = Buffer.from(`/_etcd/registry${path}/_config/size`);
  call.end(message(encodeMessage(KV.method.range.input, { key })));
  const [response] = (await once(call, "data")) as [Buffer];
  expect(decodeMessage(KV.method.range.output, response.subarray(5)).count).toBe(1n);
  expect((await client.request("PUT", `${path}/a1`, encodeRegistration(M1))).status).toBe(201);
  expect((await poll.answer).text).toContain(M1);
});

test("a live page gets each change over HTTP/2", async () => {
  const { client, createToken, put } = await open();
  const path = await createToken();
  const { stream } = client.send("GET", path, undefined, { accept: "text/event-stream" });
  let text = "";
  stream.on("data", (piece: string) => (text += piece));
  await expect.poll(() => text).toMatch(/^event: change\n/);
  await put(`${path}/a1`, M1);
  await expect.poll(() => text).toMatch(/\n\nevent: change\n/);
});

test("a live page's stream ends when the service ends the page, so that the browser reconnects", async () => {
  const { client, createToken, polls } = await open();
  const page = client.send("GET", await createToken(), undefined, { accept: "text/event-stream" });
  await page.headers;
  polls.endAll();
  await expect.poll(() => page.stream.closed).toBe(true);
  expect(await page.answer).toMatchObject({ status: 200, resetCode: 0 });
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

test("a handler learns that its client has reset the stream, but a delivered response aborts nothing", async () => {
  const signals: AbortSignal[] = [];
  const fetch = async ({ signal, url }: Request): Promise<Response> => {
    signals.push(signal);
    if (url.endsWith("/lost")) await once(signal, "abort");
    return new Response("done");
  };
  const { client } = await open({}, { app: { fetch } });
  expect((await client.request("PUT", "/delivered", "a")).text).toBe("done");
  const { stream } = client.send("PUT", "/lost", "a");
  await expect.poll(() => signals, { interval: 2 }).toHaveLength(2);
  stream.close(CANCEL);
  await expect.poll(() => signals.map(({ aborted }) => aborted), { interval: 2 }).toEqual([false, true]);
});

describe("a long poll over HTTP/2", () => {
  test("gets its headers before the event, even with 7 polls on one connection", async () => {
    const harness = await open();
    const path = await harness.createToken();
    const polls = Array.from({ length: 7 }, () =>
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
  test.each([
    ["a long header", { long: "x".repeat(17_000) }, "longer than 16384 bytes"],
    ["long cookies", { cookie: "a=b; ".repeat(4000).trim() }, "longer than 16384 bytes"],
    [
      "101 headers",
      Object.fromEntries(Array.from({ length: 101 }, (_value, i) => [`h${i}`, "x"])),
      "100 headers or more",
    ],
  ])("answers 431 to a request with %s, and keeps the connection", async (_what, headers, cause) => {
    const { client } = await open();
    const { status, text } = await client.request("GET", "/version", undefined, headers);
    expect([status, text]).toEqual([431, expect.stringContaining(cause)]);
    expect((await client.request("GET", "/version")).status).toBe(200);
  });

  test("resets a stream as soon as its body exceeds the declared length", async () => {
    const wire = await (await openServer()).connect();
    const request = {
      ":method": "POST",
      ":scheme": "http",
      ":authority": "q",
      ":path": "/new",
      "content-length": "1",
    };
    const smuggled = Buffer.from("aGET /version HTTP/1.1\r\nHost: q\r\n\r\n");
    const frames = [
      frame(FRAME.headers, FLAG.endHeaders, 1, fields(request)),
      frame(FRAME.data, 0, 1, smuggled),
    ];
    wire.socket.write(Buffer.concat([openedWith, ...frames]));
    await expect
      .poll(() => readResets(wire), { interval: 2 })
      .toEqual([[1, constants.NGHTTP2_PROTOCOL_ERROR]]);
  });

  test("answers 413 to an oversized body, which does not block later requests", async () => {
    const { client, createToken } = await open();
    const path = await createToken();
    for (const headers of [{ "content-length": "200000" }, {}] as Record<string, string>[]) {
      const { status, text } = await client.request("PUT", `${path}/a1`, "x".repeat(200_000), headers);
      expect([status, text]).toEqual([413, expect.stringContaining('"errorCode":210')]);
    }
    // The server never reads these bodies. They must not use up the connection's flow-control window.
    for (let n = 0; n < 14; n++) {
      expect((await client.request("PROPFIND", path, "x".repeat(60_000))).status).toBe(405);
    }
    expect((await client.request("PUT", `${path}/a1`, encodeRegistration(M1))).status).toBe(201);
  });

  test("refuses a ninth stream", async () => {
    const harness = await openServer();
    const path = `${await harness.createToken()}?wait=true&waitIndex=9`;
    const many = Buffer.concat(Array.from({ length: 9 }, (_value, n) => get(2 * n + 1, path)));
    const wire = await harness.connect();
    wire.socket.write(Buffer.concat([openedWith, many]));
    await waitForPolls(harness, 8);
    await expect
      .poll(() => readResets(wire), { interval: 2 })
      .toEqual([[17, constants.NGHTTP2_REFUSED_STREAM]]);
    wire.socket.destroy();
    await waitForPolls(harness, 0);
  });

  test("closes only the offending connection on rapid resets", async () => {
    const { connect, client, discovery, createToken } = await open();
    const wire = await connect();
    const path = `${await createToken()}?wait=true&waitIndex=9`;
    wire.socket.write(openedWith);
    const pairs = Array.from({ length: 20_000 }, (_value, n) => [get(2 * n + 1, path), reset(2 * n + 1)]);
    wire.socket.write(Buffer.concat(pairs.flat()));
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
    ["endless settings", openedWith],
  ])("disconnects a client that sends %s", async (what, bytes) => {
    const { connect } = await openServer({}, { timeouts: { headersMs: 50, requestMs: 60_000, checkMs: 10 } });
    const wire = await connect();
    wire.socket.write(bytes);
    if (what.includes("endless")) {
      const busy = setInterval(() => {
        wire.socket.write(frame(FRAME.settings, 0, 0));
      }, 5);
      onTestFinished(() => clearInterval(busy));
    }
    await wire.closed;
    expect(wire.text()).not.toContain("HTTP/1.1");
  });

  test("answers 408 if a body times out, cancels a response that has begun, and keeps the connection", async () => {
    const { client, createToken, discovery } = await open(
      {},
      { timeouts: { headersMs: 500, requestMs: 500, checkMs: 20 } },
    );
    const path = await createToken();
    const poll = client.send("GET", `${path}?wait=true&waitIndex=3`, null);
    expect((await client.request("PUT", `${path}/a1`, null)).status).toBe(408);
    expect(await poll.answer).toMatchObject({ status: 200, text: "", resetCode: CANCEL });
    expect((await client.request("PUT", `${path}/a1`, encodeRegistration(M1))).status).toBe(201);
    expect(await discovery.tokens.find(path.slice(1) as Token)).toMatchObject({ index: 3 });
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

describe("over TLS (needs openssl)", () => {
  test("ALPN selects HTTP/2 only for a client that does not offer HTTP/1.1", async () => {
    const authority = makeAuthority();
    const tls = openServerTls(
      { files: authority.issue("one"), trustedCaFile: undefined },
      createLogger("error", () => undefined),
    );
    const harness = await openServer({}, { tls });
    const ca = readFileSync(authority.caFile);
    const client = openClient(harness.url, { ca });
    expect((await client.request("GET", "/new")).text).toMatch(/^https:\/\/127\.0\.0\.1:\d+\/[0-9a-f]{32}$/);
    expect(client.session.alpnProtocol).toBe("h2");
    for (const options of [
      {},
      { ALPNProtocols: ["http/1.1"] },
      { ALPNProtocols: ["h2", "http/1.1"] },
      { ALPNProtocols: ["h2"] },
    ]) {
      const wire = await harness.connect({ ca, ...options });
      const isSecond = options.ALPNProtocols?.join() === "h2";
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
    const tls = openServerTls(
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
