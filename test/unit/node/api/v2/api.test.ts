/** The HTTP entry point: host checks, CORS, routes and hostile requests. */

import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { array, assert, constantFrom, json, oneof, property, record, string, tuple } from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { codePoint } from "#test/support/code-point.ts";
import { serve } from "#test/unit/etcd-api/server/support/serving.ts";
import { type Served, serveApi } from "./support/serve.ts";

/** Sends bytes, and reads until the other end closes. */
async function exchange(port: number, bytes: string): Promise<string> {
  const socket = connect(port, "127.0.0.1");
  let text = "";
  socket.setEncoding("latin1").on("data", (chunk: string) => (text += chunk));
  socket.end(bytes, "latin1");
  await once(socket, "close");
  return text;
}

const CORS = {
  "access-control-allow-headers": "accept, content-type, authorization",
  "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
  "access-control-allow-origin": "*",
};

function getCorsHeaders(response: Response): Record<string, string> {
  return Object.fromEntries([...response.headers].filter(([name]) => name.startsWith("access-control")));
}

test("without --cors, no response has CORS headers", async () => {
  const { url } = await serveApi({ cors: [] });
  expect(getCorsHeaders(await fetch(`${url}/version`))).toEqual({});
});

test("--cors '*' allows every origin", async () => {
  const { url } = await serveApi({ cors: ["*"] });
  for (const path of ["/version", "/v2/keys/none", "/nope", "/v2/keys//x"]) {
    expect(getCorsHeaders(await fetch(`${url}${path}`, { redirect: "manual" }))).toEqual(CORS);
  }
  const options = await fetch(`${url}/anything`, { method: "OPTIONS" });
  expect([options.status, options.headers.get("content-length"), getCorsHeaders(options)]).toEqual([
    200,
    "0",
    CORS,
  ]);
});

test("CORS headers are sent only to the listed origins", async () => {
  const { url } = await serveApi({ cors: ["http://a.example:80"] });
  const from = (Origin: string): Promise<Response> => fetch(`${url}/version`, { headers: { Origin } });
  expect(getCorsHeaders(await from("http://a.example:80"))).toEqual({
    ...CORS,
    "access-control-allow-origin": "http://a.example:80",
  });
  expect(getCorsHeaders(await from("http://b.example:80"))).toEqual({});
  expect(getCorsHeaders(await fetch(`${url}/version`))).toEqual({});
});

test("a host outside --host-whitelist gets 421 with a message that names the flag", async () => {
  const { port, url, logged } = await serveApi({ hostWhitelist: ["good.example", "::1"] });
  const requestWithHost = (host: string): Promise<string> =>
    exchange(port, `GET /version HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n\r\n`);
  for (const host of ["good.example", "good.example:2379", "[::1]:2379"]) {
    expect(await requestWithHost(host)).toMatch(/^HTTP\/1\.1 200 OK/);
  }
  const rejected = await requestWithHost("evil.example:2379");
  expect(rejected).toMatch(/^HTTP\/1\.1 421 Misdirected Request/);
  expect(rejected).toContain('--host-whitelist "evil.example"');
  expect(rejected).not.toContain("Access-Control");
  expect(logged.join("")).toContain("rejecting HTTP request to prevent DNS rebinding attacks");
  expect(await requestWithHost("good.example:1:2")).toMatch(/^HTTP\/1\.1 421/);
  // An absolute URL as the request target overrides the Host header.
  const absolute = `GET http://evil.example/version HTTP/1.1\r\nHost: good.example\r\nConnection: close\r\n\r\n`;
  expect(await exchange(port, absolute)).toMatch(/^HTTP\/1\.1 421/);
  expect((await fetch(url)).status).toBe(421);
});

test("a malformed request target gets 400 and a closed connection, as from Go's server", async () => {
  const { port } = await serveApi();
  const answer = await exchange(port, "GET /v2/keys/%zz HTTP/1.1\r\nHost: x\r\n\r\n");
  expect(answer).toBe(
    "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad Request",
  );
  const star = (method: string): Promise<string> => exchange(port, `${method} * HTTP/1.1\r\nHost: x\r\n\r\n`);
  expect(await star("OPTIONS")).toMatch(/^HTTP\/1\.1 200 OK/);
});

test("Connection: keep-alive is sent to HTTP/1.0 clients only", async () => {
  const { port } = await serveApi();
  const request = (version: string, connection: string): string =>
    `GET /version HTTP/${version}\r\nHost: x\r\nConnection: ${connection}\r\n\r\n`;
  const two = await exchange(port, request("1.1", "keep-alive") + request("1.1", "close"));
  expect(two.match(/HTTP\/1\.1 200/g)).toHaveLength(2);
  expect(two.match(/^Connection: .*$/gim)).toEqual(["Connection: close"]);
  expect(await exchange(port, request("1.0", "keep-alive"))).toMatch(/^Connection: keep-alive\r$/im);
});

test("a v2 client learns that the v2 API is disabled, and the log says so once", async () => {
  const { url, logged } = await serveApi({ enableV2: false });
  expect(await (await fetch(`${url}/v20`)).text()).toBe("404 page not found\n");
  for (const path of ["/v2/keys/a", "/v2/members"])
    expect(await (await fetch(url + path)).text()).toContain("start the members with --enable-v2");
  expect(logged).toEqual([expect.stringContaining("the v2 API is disabled")]);
});

test("with the v2 API disabled, /v2 paths answer 404 and the health endpoints still work", async () => {
  const { url } = await serveApi({ enableV2: false });
  const status = async (path: string): Promise<number> => (await fetch(`${url}${path}`)).status;
  for (const path of [
    "/v2/keys",
    "/v2/keys/a",
    "/v2/members",
    "/v2/stats/self",
    "/v2/auth/enable",
    "/v2/machines",
  ])
    expect(await status(path)).toBe(404);
  for (const path of ["/version", "/health", "/metrics", "/livez", "/readyz/linearizable_read"])
    expect(await status(path)).toBe(200);
});

test("the metrics listener serves metrics and health only", async () => {
  const { metricsUrl } = await serveApi();
  const get = (path: string): Promise<Response> => fetch(`${metricsUrl}${path}`);
  for (const path of ["/metrics", "/health", "/livez", "/readyz"]) expect((await get(path)).status).toBe(200);
  for (const path of ["/version", "/v2/keys", "/config/local/log"]) {
    const response = await get(path);
    expect([response.status, getCorsHeaders(response)]).toEqual([404, {}]);
  }
});

test("the v2 API gives the same responses over HTTP/2", async () => {
  const { api } = await serveApi();
  const { address } = await serve({ fallback: api.listener });
  const session = connectHttp2(`http://${address}`);
  onTestFinished(() => session.destroy());
  const send = async (headers: Record<string, string>, body?: string): Promise<[number, string, string]> => {
    const stream = session.request({ ...headers });
    stream.end(body);
    const [head] = (await once(stream, "response")) as [Record<string, string | number>];
    let text = "";
    for await (const chunk of stream.setEncoding("utf8")) text += chunk as string;
    return [Number(head[":status"]), String(head["x-etcd-index"]), text];
  };
  const form = { "content-type": "application/x-www-form-urlencoded" };
  expect(await send({ ":method": "PUT", ":path": "/v2/keys/a", ...form }, "value=1")).toEqual([
    201,
    "4",
    '{"action":"set","node":{"key":"/a","value":"1","modifiedIndex":4,"createdIndex":4}}\n',
  ]);
  expect(await send({ ":path": "/v2/keys/a?wait=true&waitIndex=4" })).toEqual([
    200,
    "4",
    expect.stringContaining('"action":"set"'),
  ]);
  const large = await send(
    { ":method": "PUT", ":path": "/v2/keys/a", ...form },
    `value=${"v".repeat(10_485_760)}`,
  );
  expect(large).toEqual([400, "0", expect.stringContaining("POST too large")]);
});

const METHODS = ["GET", "PUT", "POST", "DELETE", "HEAD", "OPTIONS", "PATCH", "TRACE"];
const NAMES = [
  ["value", "dir", "ttl", "prevExist", "prevValue", "prevIndex", "refresh", "recursive", "sorted", "quorum"],
  ["waitIndex", "stream", "noValueOnSuccess", "exclude", "verbose"],
].flat();
const VALUES = [
  "",
  "1",
  "0",
  "true",
  "false",
  "x",
  "-1",
  "18446744073709551615",
  "99999999999999999999",
  "%FF",
  "%zz",
  ";",
];

/** The parameters omit `wait`, so every request gets a response at once. */
test("random v2 requests all get a response, and no internal error that etcd would not give", async () => {
  const served: Served = await serveApi();
  const word = constantFrom(
    "a",
    "b",
    "_h",
    "%2F",
    "%2e%2e",
    "%00",
    "%FF",
    "é",
    ".",
    "..",
    "",
    "root",
    "leader",
  );
  const root = constantFrom(
    "/v2/keys",
    "/v2/members",
    "/v2/auth/users",
    "/v2/auth/roles",
    "/v2/auth",
    "/v2",
    "/health",
    "",
  );
  const parameter = tuple(constantFrom(...NAMES), constantFrom(...VALUES)).map(
    ([name, value]) => `${name}=${value}`,
  );
  const parameters = array(parameter, { maxLength: 4 }).map((all) => all.join("&"));
  const body = oneof(parameters, json({ maxDepth: 3 }), string({ unit: codePoint, maxLength: 40 }));
  const type = constantFrom(
    "application/x-www-form-urlencoded",
    "application/json",
    "",
    ";",
    "a/b;c",
    "text/plain",
  );
  const request = record({
    method: constantFrom(...METHODS),
    path: tuple(root, array(word, { maxLength: 4 })).map(
      ([first, rest]) => [first, ...rest].join("/") || "/",
    ),
    parameters,
    body,
    type,
  });
  await assert(
    property(request, async (generated) => {
      const payload = Buffer.from(generated.body).toString("latin1");
      const target = Buffer.from(`${generated.path}?${generated.parameters}`).toString("latin1");
      const answer = await exchange(
        served.port,
        `${generated.method} ${target} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n` +
          `Content-Type: ${generated.type}\r\nContent-Length: ${payload.length}\r\n\r\n${payload}`,
      );
      // Like etcd, the lists of users and roles fail on a malformed query.
      const isEtcds = generated.path.startsWith("/v2/auth/") && /%zz|;/.test(generated.parameters);
      expect(answer).toMatch(isEtcds ? /^HTTP\/1\.1 [2-5]\d\d / : /^HTTP\/1\.1 [2-4]\d\d /);
    }),
    { numRuns: 400 },
  );
  expect(served.node.store.metrics.watchers).toBe(0);
});
