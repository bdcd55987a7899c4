/**
 * Sends arbitrary input over HTTP. The service must not crash, respond with 5xx or leak anything, and every error below
 * a token must be etcd's JSON.
 * A failure prints its seed and the smallest input; `fc.assert(…, { seed, path })` replays it.
 */
import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { schedulerStats } from "#lib/limits/scheduler.ts";
import { selectByStore } from "#test/support/test-store.ts";
import { FLAG, FRAME, fields, frame, get, PREFACE, reset } from "#test/unit/discovery/http/frames.ts";
import { fakeConnection, openHarness, type V2ResponseBody } from "#test/unit/discovery/http/harness.ts";
import { openServer, openWire } from "#test/unit/discovery/http/socket.ts";

/** Most inputs exercise only the parsers, which are the same for both stores. */
const RUNS = selectByStore({ sqlite: 2000, etcd: 200 });
/**
 * The time limit applies to each input, so that a failure names the input that hangs and a slow machine can still
 * finish.
 */
const INPUT_MS_MAX = 60_000;

const HEX = "0123456789abcdef".split("");
const METHODS = ["GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS", "PATCH", "PROPFIND"] as const;

/**
 * Generates path segments. Some mean something to the service, so that deep paths are reached, and others are nonsense.
 */
function segments(token: string): fc.Arbitrary<string> {
  return fc.oneof(
    {
      weight: 5,
      arbitrary: fc.constantFrom(
        token,
        "v2",
        "keys",
        "discovery",
        "_config",
        "size",
        "new",
        "health",
        "members",
      ),
    },
    { weight: 3, arbitrary: fc.string({ unit: fc.constantFrom(...HEX), minLength: 1, maxLength: 20 }) },
    {
      weight: 2,
      arbitrary: fc.constantFrom(
        "",
        ".",
        "..",
        "%2e%2e",
        "%2F",
        "%zz",
        "%",
        "%00",
        "%c3%28",
        "ä",
        "a b",
        "\\",
      ),
    },
    { weight: 1, arbitrary: fc.string({ maxLength: 12 }) },
    { weight: 1, arbitrary: fc.string({ unit: "binary", maxLength: 12 }) },
  );
}

const numbers = fc.oneof(
  fc.integer().map(String),
  fc.constantFrom(
    "",
    "0",
    "1",
    "3",
    "-1",
    "1e3",
    "3.5",
    "0x3",
    "007",
    "18446744073709551616",
    "99999999999999999999999",
  ),
);
const booleans = fc.constantFrom("true", "false", "1", "0", "", "yes", "TRUE");
const urls = fc.oneof(
  fc
    .tuple(
      fc.constantFrom("http", "https", "ftp", ""),
      fc.constantFrom("10.0.0.1", "localhost", "[::1]", "h", "", "0.0.0.0"),
      numbers,
    )
    .map(([s, h, p]) => `${s}://${h}:${p}`),
  fc.webUrl(),
  fc.string(),
);
const values = fc.oneof(
  fc.tuple(fc.constantFrom("m1", "m2", "m3", "", "é"), urls).map(([name, url]) => `${name}=${url}`),
  fc
    .array(
      fc.tuple(fc.constantFrom("m1", "m2"), urls).map(([name, url]) => `${name}=${url}`),
      { maxLength: 20 },
    )
    .map((pairs) => pairs.join(",")),
  fc.string({ unit: "binary", maxLength: 300 }),
);

const parameters = fc.array(
  fc.oneof(
    fc.tuple(fc.constantFrom("size", "waitIndex", "prevIndex", "ttl"), numbers),
    fc.tuple(fc.constantFrom("recursive", "sorted", "quorum", "prevExist", "dir", "refresh"), booleans),
    fc.tuple(fc.constantFrom("value", "member", "prevValue"), values),
    fc.tuple(fc.constant("url"), urls),
    fc.tuple(fc.constantFrom("status", "domain", "x", "dns"), fc.string({ maxLength: 20 })),
    fc.tuple(fc.string({ maxLength: 5 }), fc.string({ maxLength: 5 })),
  ),
  { maxLength: 5 },
);

const text = fc.oneof(
  parameters.map((pairs) => new URLSearchParams(pairs).toString()),
  parameters.map((pairs) => pairs.map((pair) => pair.join("=")).join("&")),
);

const contentTypes = fc.constantFrom(
  undefined,
  "application/x-www-form-urlencoded",
  "application/json",
  "text/plain",
  ";",
  "multipart/form-data; boundary=x",
);

/** Describes the defect of a response, if it has one. */
async function findProblem(response: Response, method: string, wait: boolean): Promise<string | undefined> {
  const answer = await response.text();
  const { status } = response;
  if (status >= 500 || status === 429) return `status ${status}: ${answer}`;
  const isKey = response.headers.has("x-etcd-index");
  if (!isKey || method === "HEAD" || status === 204) return undefined;
  // Below a token, a response is a long poll that timed out, the status, or JSON with a node or an error. It is never
  // an empty object.
  if (answer === "") return status === 200 && wait ? undefined : `an empty ${status}`;
  const json = JSON.parse(answer) as V2ResponseBody;
  if (status < 300)
    return json.node !== undefined || "state" in json ? undefined : `a success without node: ${answer}`;
  const words = typeof json.message === "string" && typeof json.cause === "string";
  return typeof json.errorCode === "number" && words
    ? undefined
    : `an error that etcd cannot read: ${answer}`;
}

test("random requests never get a 5xx, or an error that etcd cannot parse", async () => {
  const { app, discovery, createToken, polls } = await openHarness({
    waitTimeoutMs: 1,
    allowedDomains: ["example.com"],
  });
  const token = (await createToken("?size=7")).slice(1);
  const request = fc.record({
    method: fc.constantFrom(...METHODS),
    path: fc.oneof(
      fc.array(segments(token), { maxLength: 6 }).map((parts) => `/${parts.join("/")}`),
      fc.constantFrom("a1", "a2", "a3", "a4").map((id) => `/${token}/${id}`),
    ),
    query: fc.oneof(fc.constantFrom("", "prevExist=false"), text),
    wait: fc.boolean(),
    body: fc.oneof(
      text,
      fc.integer({ min: 1, max: 5 }).map((n) => `value=m${n}%3Dhttp%3A%2F%2F10.0.0.${n}%3A2380`),
    ),
    type: fc.oneof(fc.constant("application/x-www-form-urlencoded"), contentTypes),
    from: fc.constantFrom("10.0.0.1", "10.0.0.2", "2001:db8::1", ""),
    host: fc.oneof(fc.constantFrom("q", "q:1", "[::1]:1", ""), fc.string({ maxLength: 10 })),
  });
  await fc.assert(
    fc.property(request, async ({ method, path, query, wait, body, type, from, host }) => {
      const hasBody = method !== "GET" && method !== "HEAD";
      const response = await app.request(
        `http://q.test${path}?${wait ? "wait=true&" : ""}${query}`,
        {
          method,
          ...(hasBody ? { body } : {}),
          headers: type === undefined ? {} : { "Content-Type": type },
        },
        fakeConnection(from, { host }),
      );
      expect(await findProblem(response, method, wait)).toBeUndefined();
    }),
    { numRuns: 10 * RUNS, plugins: [fc.timeout(INPUT_MS_MAX)] },
  );
  expect([discovery.waiting, polls.size]).toEqual([0, 0]);
});

test("random edits of a DNS token never get a 5xx, and a rejected edit changes nothing", async () => {
  const { app, createToken } = await openHarness({ maxSize: 5, getDomain: () => "a.discovery.internal" });
  const path = await createToken("?member=m1=http://10.0.0.1:2380");
  const readStatus = async (): Promise<TokenStatus> =>
    (await (await app.request(`${path}?status`)).json()) as TokenStatus;
  const request = fc.record({
    method: fc.oneof(fc.constantFrom("PUT", "DELETE", "POST"), fc.constantFrom(...METHODS)),
    name: fc.oneof(fc.constantFrom("m1", "M1", "m2", "m3"), segments(path.slice(1))),
    url: fc.oneof(
      fc.nat(9).map((n) => `http://10.0.0.${n}:2380`),
      urls,
    ),
    more: fc.oneof(fc.constantFrom("", "remove"), text),
    type: fc.oneof({ weight: 4, arbitrary: fc.constant("application/x-www-form-urlencoded") }, contentTypes),
  });
  let before = await readStatus();
  const sizes = new Set<number>();
  await fc.assert(
    fc.property(request, async ({ method, name, url, more, type }) => {
      const target = new URL(`http://q.test${path}/members${method === "POST" ? "" : `/${name}`}`);
      // A name such as `..` leads to the token itself, which DELETE would delete.
      fc.pre(target.pathname.startsWith(`${path}/members`));
      const body =
        method === "GET" || method === "HEAD"
          ? null
          : `${new URLSearchParams({ name, url }).toString()}&${more}`;
      const headers = type === undefined ? {} : { "Content-Type": type };
      const response = await app.request(target, { method, body, headers }, fakeConnection("10.0.0.1"));
      expect(await findProblem(response, method, false)).toBeUndefined();
      const after = await readStatus();
      expect(after).toMatchObject(response.status < 400 ? { kind: "dns" } : before);
      expect(new Set(after.members.map((member) => member.published_url)).size).toBe(after.size);
      sizes.add(after.size);
      before = after;
    }),
    { numRuns: Math.max(RUNS, 1000), plugins: [fc.timeout(INPUT_MS_MAX)] },
  );
  // Check that some of the inputs were valid edits.
  expect(sizes.size).toBeGreaterThan(1);
});

/** Bytes that are almost valid HTTP. */
const nearlyHttp = fc
  .record({
    line: fc.oneof(
      fc
        .tuple(
          fc.constantFrom(...METHODS, "get", "G\u0000T", ""),
          fc.constantFrom("/", "/new", "*", "http://q/new", "//x", "/%zz", "x", "\\"),
          fc.constantFrom("HTTP/1.1", "HTTP/1.0", "HTTP/2.0", ""),
        )
        .map((parts) => parts.join(" ")),
      fc.string({ unit: "binary-ascii", maxLength: 40 }),
    ),
    headers: fc.array(
      fc.oneof(
        fc.constantFrom(
          "Host: q",
          "Host: a b",
          "Host:",
          "Content-Length: 5",
          "Content-Length: -1",
          "Content-Length: 5, 6",
          "Transfer-Encoding: chunked",
          "Transfer-Encoding: gzip, chunked",
          "Connection: close",
          "Connection: upgrade",
          "Upgrade: h2c",
          "Expect: 100-continue",
          "Expect: x",
          "X-Forwarded-For: ,,,",
        ),
        fc.string({ unit: "binary-ascii", maxLength: 30 }),
      ),
      { maxLength: 6 },
    ),
    body: fc.oneof(
      fc.constantFrom("", "size=", "5\r\nsize=\r\n0\r\n\r\n", "zz\r\n", "ffffffffffffffff\r\n"),
      fc.string({ unit: "binary-ascii", maxLength: 40 }),
    ),
  })
  .map(({ line, headers, body }) => `${[line, ...headers].join("\r\n")}\r\n\r\n${body}`);

test("malformed HTTP/1.1 never causes a 5xx or a logged error", async () => {
  const harness = await openServer({ waitTimeoutMs: 1 });
  await fc.assert(
    fc.property(nearlyHttp, async (bytes) => {
      const wire = await openWire(harness.port);
      wire.socket.end(bytes, "latin1");
      const answer = await wire.closed;
      wire.socket.removeAllListeners();
      for (const [, status] of answer.matchAll(/^HTTP\/1\.1 (\d+)/gm))
        expect(Number(status)).toBeLessThan(500);
    }),
    { numRuns: RUNS, plugins: [fc.timeout(INPUT_MS_MAX)] },
  );
  expect(await (await fetch(`${harness.url}/health`)).text()).toBe("OK");
  expect(harness.logged.filter((line) => line.includes('"level":"error"'))).toEqual([]);
});

/** Generates frames to follow the preface: valid, misplaced or random. */
function nearlyFrames(path: string): fc.Arbitrary<Buffer[]> {
  const stream = fc.constantFrom(0, 1, 1, 3, 3, 5, 2);
  const bytes = (max: number): fc.Arbitrary<Uint8Array> => fc.uint8Array({ maxLength: max });
  const below = fc.constantFrom(
    "/new",
    "/health",
    "/nothing",
    path,
    `${path}/a1`,
    `${path}?wait=true&waitIndex=99`,
  );
  const request = fc.record({
    ":method": fc.constantFrom(...METHODS, "CONNECT"),
    ":scheme": fc.constantFrom("http", "https", "x"),
    ":authority": fc.constantFrom("q", "", "a b"),
    ":path": below,
  });
  const piece = fc.oneof(
    fc.tuple(stream, below).map(([at, to]) => get(at, to)),
    fc
      .tuple(stream, fc.nat(7), request)
      .map(([at, flags, of]) => frame(FRAME.headers, flags, at, fields(of))),
    fc.tuple(stream, fc.nat(1), bytes(99)).map(([at, flags, of]) => frame(FRAME.data, flags, at, of)),
    stream.map(reset),
    fc.tuple(fc.nat(11), fc.nat(255), stream, bytes(40)).map((of) => frame(...of)),
    fc.constant(frame(FRAME.settings, FLAG.acknowledge, 0)),
    bytes(30).map((of) => Buffer.from(of)),
  );
  // Most runs begin with SETTINGS, because otherwise the connection ends before any other frame is read.
  const settings = fc.constantFrom(frame(FRAME.settings, 0, 0), frame(FRAME.settings, 0, 0), Buffer.alloc(0));
  return fc
    .tuple(settings, fc.array(piece, { maxLength: 20 }))
    .map(([first, pieces]) => [Buffer.concat([PREFACE, first]), ...pieces]);
}

test("malformed HTTP/2 never causes a logged error or leaks a long poll", async () => {
  const harness = await openServer();
  const frames = nearlyFrames(await harness.createToken());
  await fc.assert(
    fc.property(frames, fc.boolean(), fc.boolean(), async (pieces, isAtOnce, isReset) => {
      const wire = await openWire(harness.port);
      wire.socket.setNoDelay();
      // A request that waits for its turn is dropped if a later frame ends the connection, so some runs pause.
      for (const bytes of isAtOnce ? [Buffer.concat(pieces)] : pieces) {
        if (!wire.socket.writable) break;
        await new Promise((resolve) => wire.socket.write(bytes, resolve));
        if (!isAtOnce)
          for (let turn = 0; turn < 3 || schedulerStats.waiting > 0; turn++) await setImmediate();
      }
      if (isReset) wire.socket.resetAndDestroy();
      else wire.socket.end();
      await wire.closed;
      wire.socket.removeAllListeners();
    }),
    { numRuns: RUNS, plugins: [fc.timeout(INPUT_MS_MAX)] },
  );
  // Check that some of the inputs were valid requests.
  expect(harness.discovery.tokens.index).toBeGreaterThan(10);
  expect(await (await fetch(`${harness.url}/health`)).text()).toBe("OK");
  await expect.poll(() => harness.discovery.waiting, { interval: 5 }).toBe(0);
  expect(harness.logged.filter((line) => line.includes('"level":"error"'))).toEqual([]);
});

test("long polls whose clients disconnect leave no waiters behind", async () => {
  const harness = await openServer();
  const path = await harness.createToken();
  for (let round = 0; round < 20; round++) {
    const wires = await Promise.all(Array.from({ length: 50 }, () => openWire(harness.port)));
    for (const wire of wires) wire.write(`GET ${path}?wait=true&waitIndex=99 HTTP/1.1\r\nHost: q\r\n\r\n`);
    await Promise.all(wires.map((wire) => wire.waitFor(/\r\n\r\n/)));
    for (const wire of wires) wire.socket.destroy();
  }
  await expect.poll(() => harness.discovery.waiting, { interval: 5 }).toBe(0);
  expect(harness.polls.size).toBe(0);
});
