/** Behaviour that needs a real socket: early headers, odd requests, broken connections, limits and shutdown. */
import { request as httpRequest } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { expect, test } from "vitest";
import { startHttpServer } from "#discovery/http/server.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { ipv6Loopback } from "#test/support/host/features.ts";
import { requireFound } from "#test/support/lab/binaries.ts";
import { getFreePort } from "#test/support/ports.ts";
import { holdRegistrations } from "./slow-registrations.ts";
import { formatRegistration, openServer, openWire, type ServerHarness } from "./socket.ts";

const M1 = "m1=http://10.0.0.1:2380";
const M2 = "m2=http://10.0.0.2:2380";

async function waitForPolls({ discovery }: ServerHarness, count: number): Promise<void> {
  await expect.poll(() => discovery.waiting, { interval: 2 }).toBe(count);
}

test("a poll's headers arrive before its event", async () => {
  const harness = await openServer();
  const path = await harness.createToken();
  const wire = await harness.connect();
  wire.write(`GET ${path}?recursive=true&wait=true&waitIndex=3 HTTP/1.1\r\nHost: q\r\n\r\n`);
  const headers = await wire.waitFor(/\r\n\r\n/);
  expect(headers).toMatch(/^HTTP\/1\.1 200 OK\r\n/);
  expect(listHeaders(headers)).toContain("x-etcd-index: 2");
  expect(headers).toMatch(/\r\n\r\n$/);
  await harness.put(`${path}/a1`, M1);
  expect(await wire.waitFor(/\r\n0\r\n\r\n$/)).toContain('"value":"m1=http://10.0.0.1:2380"');
});

test("a long poll that times out ends empty and keeps its connection", async () => {
  const harness = await openServer({ waitTimeoutMs: 20 });
  const path = await harness.createToken();
  const wire = await harness.connect();
  wire.write(`GET ${path}?wait=true&waitIndex=3 HTTP/1.1\r\nHost: q\r\n\r\n`);
  await wire.waitFor(/\r\n\r\n0\r\n\r\n$/);
  wire.write(`GET ${path}/_config/size HTTP/1.1\r\nHost: q\r\n\r\n`);
  expect(await wire.waitFor(/"value":"3"/)).toContain("Content-Length");
});

test("a long poll is released when its client disconnects", async () => {
  const harness = await openServer();
  const path = await harness.createToken();
  const wire = await harness.connect();
  wire.write(`GET ${path}?wait=true&waitIndex=3 HTTP/1.1\r\nHost: q\r\n\r\n`);
  await wire.waitFor(/\r\n\r\n/);
  await waitForPolls(harness, 1);
  wire.socket.destroy();
  await waitForPolls(harness, 0);
  expect(harness.polls.size).toBe(0);
});

test("a long poll is aborted if a member that it has seen is deleted", async () => {
  const harness = await openServer();
  const path = await harness.createToken();
  await harness.put(`${path}/a1`, M1);
  const wire = await harness.connect();
  wire.write(`GET ${path}?wait=true&waitIndex=4 HTTP/1.1\r\nHost: q\r\n\r\n`);
  await wire.waitFor(/\r\n\r\n/);
  await waitForPolls(harness, 1);
  await harness.app.request(`${path}/a1`, { method: "DELETE" });
  expect(await wire.closed).not.toContain("\r\n0\r\n");
  const late = await harness.connect();
  late.write(`GET ${path}?wait=true&waitIndex=4 HTTP/1.1\r\nHost: q\r\n\r\n`);
  expect(await late.closed).toBe("");
});

test("absolute URLs, doubled slashes, OPTIONS * and HTTP/1.0 without Host are served", async () => {
  const harness = await openServer();
  const path = await harness.createToken();
  const send = async (request: string): Promise<string> => {
    const wire = await harness.connect();
    wire.write(`${request}\r\n\r\n`);
    return wire.closed;
  };
  const close = "Connection: close";
  expect(await send(`GET http://q.test${path}/_config/size HTTP/1.1\r\nHost: q.test\r\n${close}`)).toContain(
    '"value":"3"',
  );
  expect(await send(`GET //${path}//_config//size// HTTP/1.1\r\nHost: q\r\n${close}`)).toContain(
    '"value":"3"',
  );
  expect(await send(`GET http://q.test:99/new HTTP/1.1\r\nHost: q.test:99\r\n${close}`)).toMatch(
    /\r\n\r\nhttp:\/\/q\.test:99\/[0-9a-f]{32}$/,
  );
  expect(await send(`OPTIONS * HTTP/1.1\r\nHost: q\r\n${close}`)).toMatch(
    /^HTTP\/1\.1 204 .*\r\nAllow: GET, HEAD, OPTIONS\r\n/s,
  );
  expect(await send("GET /health HTTP/1.0")).toMatch(/^HTTP\/1\.1 200 OK\r\n.*\r\n\r\nOK$/s);
  expect(await send("GET /new HTTP/1.0")).toMatch(new RegExp(`\\r\\n\\r\\n${harness.url}/[0-9a-f]{32}$`));
  expect(await send(`HEAD ${path} HTTP/1.1\r\nHost: q\r\n${close}`)).toMatch(
    /^HTTP\/1\.1 200 OK\r\n.*x-etcd-index: \d+\r\n.*\r\n\r\n$/is,
  );
});

/** Returns the lines of a response's head in order, with the names in lower case. */
function listHeaders(head = ""): string[] {
  return head
    .replaceAll(/^[\w-]+:/gm, (name) => name.toLowerCase())
    .split("\r\n")
    .toSorted();
}

test("HEAD gets the same headers as GET, and no body, on every path", async () => {
  const harness = await openServer();
  const token = await harness.createToken();
  await harness.put(`${token}/a1`, M1);
  const paths = [
    "/",
    "/health",
    "/version",
    "/robots.txt",
    token,
    `${token}/_config`,
    `${token}/_config/size`,
  ];
  for (const path of [...paths, `${token}/a1`, `${token}/b2`, `${token}?status`, "/nothing", "/%"]) {
    const send = async (method: string): Promise<string> => {
      const wire = await harness.connect();
      wire.write(`${method} ${path} HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n`);
      return (await wire.closed).replace(/\r\nDate: [^\r]+/, "");
    };
    const [headers, body] = (await send("GET")).split("\r\n\r\n");
    const [inHead, inBody] = (await send("HEAD")).split("\r\n\r\n");
    expect([path, listHeaders(inHead)]).toEqual([path, listHeaders(headers)]);
    expect(headers).toContain(`\r\nContent-Length: ${body?.length}`);
    expect(inBody).toBe("");
  }
  const wire = await harness.connect();
  wire.write(
    "HEAD /new HTTP/1.1\r\nHost: q\r\n\r\nHEAD /metrics HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n",
  );
  expect(await wire.closed).toMatch(
    /^HTTP\/1\.1 405 .*\r\nContent-Length: \d+\r\n.*200 OK.*Content-Length: \d+\r\n.*\r\n\r\n$/is,
  );
});

const NO_URL = "the request's target and host do not form a valid URL";

const NOT_HTTP = "the request is not valid HTTP";
const TOO_LONG = "the request has 100 headers or more, or its line and headers are longer than 16384 bytes";

test.each([
  ["GET /x HTTP/1.1\r\n\r\n", "400 Bad Request", "the request has no Host header; HTTP/1.1 requires one"],
  [
    "GET /x HTTP/1.1\r\nHost: a\r\nhost: b\r\n\r\n",
    "400 Bad Request",
    "the request has 2 Host headers; send one",
  ],
  [
    "GET /x HTTP/1.0\r\nHost: a\r\nHOST: a\r\n\r\n",
    "400 Bad Request",
    "the request has 2 Host headers; send one",
  ],
  ["GET /x HTTP/1.1\r\nHost: a b\r\n\r\n", "400 Bad Request", NO_URL],
  ["GET /docs/ HTTP/1.1\r\nHost: 1.2.3.4.5\r\n\r\n", "400 Bad Request", NO_URL],
  ["GET /docs/ HTTP/1.1\r\nHost: a.0x1:8087\r\n\r\n", "400 Bad Request", NO_URL],
  ["GET /x HTTP/1.1\r\nHost: q/../x\r\n\r\n", "400 Bad Request", NO_URL],
  ["GET \\x HTTP/1.1\r\nHost: q\r\n\r\n", "400 Bad Request", NOT_HTTP],
  ["GET http://[ HTTP/1.1\r\nHost: q\r\n\r\n", "400 Bad Request", NO_URL],
  ["DELETE http://user:password@q/x HTTP/1.1\r\nHost: q\r\n\r\n", "400 Bad Request", NO_URL],
  ["nonsense\r\n\r\n", "400 Bad Request", NOT_HTTP],
  ["GET /x HTTP/9.9\r\nHost: q\r\n\r\n", "400 Bad Request", NOT_HTTP],
  ["POST /new HTTP/1.1\r\nHost: q\r\nContent-Length: x\r\n\r\n", "400 Bad Request", NOT_HTTP],
  [
    "POST /new HTTP/1.1\r\nHost: q\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n",
    "400 Bad Request",
    NOT_HTTP,
  ],
  [`GET /${"x".repeat(20_000)} HTTP/1.1\r\nHost: q\r\n\r\n`, "431 Request Header Fields Too Large", TOO_LONG],
  [
    `GET /x HTTP/1.1\r\nHost: q\r\nA: ${"x".repeat(20_000)}\r\n\r\n`,
    "431 Request Header Fields Too Large",
    TOO_LONG,
  ],
])("the malformed request %j gets a JSON error", async (bytes, status, cause) => {
  const harness = await openServer();
  const wire = await harness.connect();
  wire.write(bytes);
  const answer = await wire.waitFor(/\r\n\r\n.*\}/s);
  expect(answer.split("\r\n", 1)[0]).toBe(`HTTP/1.1 ${status}`);
  const body: unknown = JSON.parse(answer.slice(answer.indexOf("\r\n\r\n")));
  expect(body).toMatchObject({ errorCode: 209, index: 1, cause });
});

test("CONNECT gets 405, and a client that resets during CONNECT does not harm the server", async () => {
  const harness = await openServer();
  const wire = await harness.connect();
  wire.write("CONNECT example.com:443 HTTP/1.1\r\nHost: example.com:443\r\n\r\n");
  const answer = await wire.closed;
  expect(answer).toMatch(/^HTTP\/1\.1 405 Method Not Allowed\r\n.*Allow: GET, .*Connection: close\r\n/s);
  expect(JSON.parse(answer.slice(answer.indexOf("\r\n\r\n")))).toMatchObject({
    errorCode: 0,
    cause: "CONNECT is for proxies, and this server is not a proxy",
  });
  const gone = await harness.connect();
  gone.write("CONNECT example.com:443 HTTP/1.1\r\nHost: example.com:443\r\n\r\n");
  gone.socket.resetAndDestroy();
  expect(await (await fetch(`${harness.url}/health`)).text()).toBe("OK");
});

test("an oversized body gets 413 before it is fully read, with or without Content-Length", async () => {
  const harness = await openServer();
  const path = await harness.createToken();
  const head = `PUT ${path}/abc HTTP/1.1\r\nHost: q\r\nContent-Type: application/x-www-form-urlencoded\r\n`;
  const declared = await harness.connect();
  declared.write(`${head}Content-Length: 1000000000\r\n\r\nvalue=`);
  expect(await declared.waitFor(/\r\n\r\n.*\}/s)).toMatch(/^HTTP\/1\.1 413 .*"errorCode":210/s);
  const chunked = await harness.connect();
  chunked.write(`${head}Transfer-Encoding: chunked\r\n\r\n`);
  for (let n = 0; n < 20; n++) chunked.write(`1000\r\n${"x".repeat(4096)}\r\n`);
  expect(await chunked.waitFor(/\r\n\r\n.*\}/s)).toMatch(/^HTTP\/1\.1 413 .*"errorCode":210/s);
  await chunked.closed;
});

test("a registration with a chunked body succeeds", async () => {
  const harness = await openServer();
  const path = await harness.createToken();
  const wire = await harness.connect();
  wire.write(`PUT ${path}/abc HTTP/1.1\r\nHost: q\r\nTransfer-Encoding: chunked\r\n\r\n`);
  for (const part of ["value=m1%3", "Dhttp%3A%2F%2F", "10.0.0.1%3A2380"])
    wire.write(`${part.length.toString(16)}\r\n${part}\r\n`);
  wire.write("0\r\n\r\n");
  expect(await wire.waitFor(/\}$/)).toMatch(/^HTTP\/1\.1 201 Created\r\n.*m1=http:\/\/10\.0\.0\.1:2380/s);
});

test("pipelined requests are answered in their order", async () => {
  const harness = await openServer();
  const path = await harness.createToken();
  const wire = await harness.connect();
  const get = (below: string): string => `GET ${path}${below} HTTP/1.1\r\nHost: q\r\n\r\n`;
  wire.write(
    formatRegistration(`${path}/a1`, M1) +
      formatRegistration(`${path}/a2`, M2) +
      get("/_config") +
      get("/_config/size"),
  );
  const text = await wire.waitFor(/"node":\{"key":"[^"]+_config\/size","value":"3".*\}\}$/s);
  const actions = [...text.matchAll(/\{"action":"(\w+)","node":\{"key":"[^"]+\/([^"/]+)"/g)];
  expect(actions.map(([, action, key]) => `${action} ${key}`)).toEqual([
    "create a1",
    "create a2",
    "get _config",
    "get size",
  ]);
});

test("32 unanswered requests may be pipelined, and a 33rd closes the connection", async () => {
  const slow = holdRegistrations();
  const harness = await openServer({ wrap: slow.wrap });
  const path = await harness.createToken("?size=3");
  const get = `GET ${path}/_config/size HTTP/1.1\r\nHost: q\r\n\r\n`;
  const patient = await harness.connect();
  for (let round = 1; round <= 3; round++) {
    patient.write(get.repeat(32));
    await expect.poll(() => patient.text().split('"value":"3"').length - 1, { interval: 5 }).toBe(32 * round);
  }
  const hasty = await harness.connect();
  hasty.write(formatRegistration(`${path}/a1`, M1) + get.repeat(31));
  await slow.arrived;
  expect(hasty.text()).toBe("");
  hasty.write(get);
  expect(await hasty.closed).toBe("");
  await slow.release();
});

test.each(["closed", "reset"])(
  "a registration that waits for the store does not undo a confirmation once its connection is %s",
  async (how) => {
    const slow = holdRegistrations();
    const harness = await openServer({ wrap: slow.wrap });
    const path = await harness.createToken("?size=2");
    const firstTry = await harness.connect();
    firstTry.write(formatRegistration(`${path}/a1`, M1));
    await slow.arrived;
    const seen = new Promise((resolve) => harness.latestSocket().once("close", resolve));
    if (how === "closed") firstTry.socket.destroy();
    else firstTry.socket.resetAndDestroy();
    await seen;
    await harness.put(`${path}/a1`, M1);
    await harness.app.request(`${path}/a1?wait=true&waitIndex=3`);
    await slow.release();
    await harness.put(`${path}/a2`, "m2=http://10.0.0.2:2380");
    expect((await harness.put(`${path}/a1`, M1)).status).toBe(412);
  },
);

test("a connection that breaks inside a registration's body stores nothing", async () => {
  const harness = await openServer();
  const path = await harness.createToken();
  const wire = await harness.connect();
  wire.write(`PUT ${path}/a1 HTTP/1.1\r\nHost: q\r\nContent-Length: 100\r\n\r\nvalue=m1%3Dhttp`);
  expect((await harness.app.request(path)).headers.get("x-etcd-index")).toBe("2");
  wire.socket.destroy();
  await wire.closed;
  expect((await harness.app.request(`${path}/a1`)).status).toBe(404);
  expect(harness.logged.filter((line) => line.includes('"level":"error"'))).toEqual([]);
});

test("shutdown ends long polls, answers requests in flight, and refuses new connections", async () => {
  const slow = holdRegistrations();
  const harness = await openServer({ wrap: slow.wrap });
  const path = await harness.createToken();
  const poll = await harness.connect();
  poll.write(`GET ${path}?wait=true&waitIndex=9 HTTP/1.1\r\nHost: q\r\n\r\n`);
  await poll.waitFor(/\r\n\r\n/);
  await waitForPolls(harness, 1);
  const idle = await harness.connect();
  idle.write("GET /version HTTP/1.1\r\nHost: q\r\n\r\n");
  await idle.waitFor(/\}$/);
  const put = await harness.connect();
  put.write(formatRegistration(`${path}/a1`, M1));
  await slow.arrived;

  const closed = harness.server.close(10_000);
  expect(await poll.closed).toMatch(/\r\n\r\n0\r\n\r\n$/);
  await idle.closed;
  await expect(harness.connect()).rejects.toThrow("ECONNREFUSED");
  await slow.release();
  expect(await put.closed).toMatch(/^HTTP\/1\.1 201 Created\r\n.*\}\}$/s);
  await closed;
});

test("shutdown aborts requests that are still in flight at the deadline", async () => {
  const slow = holdRegistrations();
  const harness = await openServer({ wrap: slow.wrap });
  const path = await harness.createToken();
  const put = await harness.connect();
  put.write(formatRegistration(`${path}/a1`, M1));
  await slow.arrived;
  await harness.server.close(20);
  expect(await put.closed).toBe("");
  await slow.release();
});

test("a listen error says that the port is in use, or that the address is not local", async () => {
  const taken = createServer().listen(0, "127.0.0.1");
  await new Promise((resolve) => {
    taken.once("listening", resolve);
  });
  const { port } = taken.address() as AddressInfo;
  const start = async (host: string, at: number): Promise<unknown> =>
    openServer({}, { listen: [{ scheme: "http", host, port: at }] }).catch((error: unknown) => error);
  const used = await start("127.0.0.1", port);
  expect(used).toBeInstanceOf(EnvironmentError);
  expect(String(used)).toContain(
    `cannot listen on --listen-http http://127.0.0.1:${port}: the port is in use, probably by another quorate`,
  );
  expect(String(await start("192.0.2.1", 0))).toContain("this machine does not have that address");
  taken.close();
});

test("when one of several listen addresses fails, none is left open", async () => {
  const harness = await openServer();
  const port = await getFreePort();
  await expect(
    startHttpServer({
      app: harness.app,
      listen: [
        { scheme: "http", host: "127.0.0.1", port },
        { scheme: "http", host: "127.0.0.1", port: harness.port },
      ],
      tls: undefined,
      clients: harness.clients,
      clientLimit: 0,
      onClientLimit: () => undefined,
      grpcMethods: harness.grpcMethods,
      waitTimeoutMs: 1000,
      index: () => 1,
      logger: silentLogger,
    }),
  ).rejects.toThrow("the port is in use");
  await expect(openWire(port)).rejects.toThrow("ECONNREFUSED");
});

test("several addresses serve one registry, including IPv6", async (context) => {
  requireFound(context, ipv6Loopback);
  const harness = await openServer(
    {},
    {
      listen: [
        { scheme: "http", host: "127.0.0.1", port: 0 },
        { scheme: "http", host: "::1", port: 0 },
      ],
    },
  );
  const [v4, v6] = harness.server.addresses;
  expect(v6).toMatch(/^http:\/\/\[::1\]:\d+$/);
  const url = await (await fetch(`${v6}/new`)).text();
  expect(url.startsWith(`${v6}/`)).toBe(true);
  expect((await fetch(`${v4}${new URL(url).pathname}`)).status).toBe(200);
});

test("a request with Expect: 100-continue gets the interim response and succeeds", async () => {
  const harness = await openServer();
  const path = await harness.createToken();
  const status = await new Promise<number | undefined>((resolve, reject) => {
    const request = httpRequest(`${harness.url}${path}/a1`, {
      method: "PUT",
      headers: { Expect: "100-continue", "Content-Type": "application/x-www-form-urlencoded" },
    });
    request.on("continue", () => request.end(`value=${encodeURIComponent(M1)}`));
    request.on("response", (response) => {
      response.resume();
      resolve(response.statusCode);
    });
    request.on("error", reject);
  });
  expect(status).toBe(201);
});

test.each([
  ["nothing at all", ""],
  ["half a line", "GET /ver"],
  ["headers without end", "GET /version HTTP/1.1\r\nHost: q\r\n"],
  ["a body that never ends", "POST /new HTTP/1.1\r\nHost: q\r\nContent-Length: 9\r\n\r\nsize="],
])("a client that sends %s is disconnected after the timeout", async (_what, bytes) => {
  const harness = await openServer({}, { timeouts: { headersMs: 30, requestMs: 60, checkMs: 10 } });
  const wire = await harness.connect();
  wire.write(bytes);
  expect(await wire.closed).toMatch(/^(?:HTTP\/1\.1 408 Request Timeout\r\n.*"errorCode":209.*)?$/s);
  expect(harness.discovery.tokens.index).toBe(1);
});
