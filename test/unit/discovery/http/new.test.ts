/** `/new` responds with a token's URL, or with a plain-text error if the request is invalid. */
import { describe, expect, test } from "vitest";
import { NAMED_SETTINGS } from "#discovery/http/parameters.ts";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { computeFootprint } from "#discovery/rules/footprint.ts";
import { requireLive } from "#discovery/rules/token-state.ts";
import { listClusters } from "../support/make.ts";
import { OTHER_SETTINGS, SAMPLE_SETTINGS } from "../support/sample-settings.ts";
import { fakeConnection, openHarness, readJson } from "./harness.ts";

test.each(["GET", "PUT", "POST"])("%s /new returns a URL as text without a newline", async (method) => {
  const { app } = await openHarness();
  const response = await app.request("http://quorate.test:8087/new", { method });
  expect(response.status).toBe(200);
  expect(response.headers.get("content-type")).toBe("text/plain; charset=utf-8");
  expect(response.headers.get("cache-control")).toBe("no-store");
  expect(await response.text()).toMatch(/^http:\/\/quorate\.test:8087\/[0-9a-f]{32}$/);
});

test("/new names the domain of a DNS token in a header", async () => {
  const { app } = await openHarness({ getDomain: () => "some.zone.test" });
  const response = await app.request("/new?member=infra0=http://10.0.1.10:2380");
  expect(response.headers.get("x-quorate-domain")).toBe("some.zone.test");
});

test.each(["HEAD", "DELETE", "OPTIONS", "PATCH", "TRACER"])("%s /new creates no token", async (method) => {
  const { app, discovery } = await openHarness();
  const response = await app.request("/new", { method });
  expect(response.status).toBe(method === "OPTIONS" ? 204 : 405);
  expect(response.headers.get("allow")).toBe("GET, PUT, POST, OPTIONS");
  expect((await discovery.tokens.stats()).clusters).toBe(0);
});

test.each([
  ["", "", "3"],
  ["?size=5", "", "5"],
  ["?size=07", "", "7"],
  ["?x=1&size=5", "", "5"],
  ["", "size=7", "7"],
  ["?size=5", "size=7", "7"],
  ["?size=5", "x=7", "5"],
])("/new%s with the body %j has size %s", async (query, body, size) => {
  const { app } = await openHarness();
  const headers = { "Content-Type": "application/x-www-form-urlencoded" };
  const response = await app.request(`/new${query}`, { method: "POST", headers, body });
  const { pathname } = new URL(await response.text());
  expect((await readJson(app.request(`${pathname}/_config/size`))).node?.value).toBe(size);
});

test.each([
  ["size=0", "a cluster cannot have size 0: expected a whole number from 1 to 100"],
  ["size=-3", "a cluster cannot have size -3: expected a whole number from 1 to 100"],
  ["size=101", "a cluster cannot have size 101: expected a whole number from 1 to 100"],
  ["size=100000000000000000000000", 'size is "100000000000000000000000"; expected a whole number'],
  ["size=3x", 'size is "3x"; expected a whole number such as 3, 5 or 7'],
  ["size=3.5", 'size is "3.5"; expected'],
  ["size=abc", 'size is "abc"; expected'],
  ["size=0x3", 'size is "0x3"; expected'],
  ["size=%203", 'size is " 3"; expected'],
  ["size=3&size=4", "size is given 2 times; give it once"],
  ["member=x", 'member is "x"; expected NAME=URL'],
  ["member==http://10.0.0.1:2380", "expected NAME=URL"],
  ["domain=a.test&domain=b.test", "domain is given 2 times"],
])("/new?%s is rejected with a plain-text error", async (query, message) => {
  const { app, discovery } = await openHarness();
  const response = await app.request(`/new?${query}`);
  expect(response.status).toBe(400);
  expect(response.headers.get("content-type")).toBe("text/plain; charset=utf-8");
  const text = await response.text();
  expect(text).toContain(message);
  expect(text.endsWith("\n")).toBe(true);
  expect((await discovery.tokens.stats()).clusters).toBe(0);
});

test("--max-size limits the size of a new token", async () => {
  const { app } = await openHarness({ maxSize: 5 });
  expect((await app.request("/new?size=5")).status).toBe(200);
  expect(await (await app.request("/new?size=6")).text()).toContain("from 1 to 5");
});

test("an even size gets a warning header", async () => {
  const { app } = await openHarness();
  expect((await app.request("/new?size=4")).headers.get("x-quorate-warning")).toContain(
    "an even size adds no fault tolerance",
  );
  expect((await app.request("/new?size=3")).headers.get("x-quorate-warning")).toBeNull();
});

test("/new lists members under a domain, and rejects a domain that is taken or not allowed", async () => {
  const { app, createToken } = await openHarness({ allowedDomains: ["example.com"] });
  const members = [1, 2, 3].map((n) => `member=infra${n}%3Dhttp://10.0.1.1${n}:2380`).join("&");
  const path = await createToken(`?size=3&${members}&domain=etcd.example.com`);
  expect(await (await app.request(`${path}?status`)).json()).toMatchObject({
    domain: "etcd.example.com",
    members: [1, 2, 3].map((n) => ({ name: `infra${n}`, peer_urls: [`http://10.0.1.1${n}:2380`] })),
  });
  const taken = await app.request("/new?domain=etcd.example.com");
  expect([taken.status, await taken.text()]).toEqual([409, expect.stringContaining("etcd.example.com")]);
  const foreign = await app.request("/new?domain=example.net");
  expect([foreign.status, await foreign.text()]).toEqual([403, expect.stringContaining("example.net")]);
});

test("a client beyond its rate gets 429 with Retry-After, another one does not", async () => {
  const { app } = await openHarness({ rateLimit: 2 });
  const requestFrom = async (address: string): Promise<Response> =>
    app.request("/new", {}, fakeConnection(address));
  const statuses = [];
  for (let n = 0; n < 3; n++) statuses.push((await requestFrom("10.0.0.1")).status);
  expect(statuses).toEqual([200, 200, 429]);
  expect((await requestFrom("10.0.0.1")).headers.get("retry-after")).toBe("1");
  expect((await requestFrom("10.0.0.2")).status).toBe(200);
});

test("the rate limit treats an IPv6 /64 as one client", async () => {
  const { app } = await openHarness({ rateLimit: 1 });
  const requestFrom = async (address: string): Promise<number> =>
    (await app.request("/new", {}, fakeConnection(address))).status;
  expect(await requestFrom("2001:db8:0:1::1")).toBe(200);
  expect(await requestFrom("2001:db8:0:1:ffff::9")).toBe(429);
  expect(await requestFrom("2001:db8:0:2::1")).toBe(200);
});

test("/new rejects a body that is not a form, is malformed, or is too large", async () => {
  const { app } = await openHarness();
  const post = async (body: string, type?: string): Promise<Response> =>
    app.request("/new", {
      method: "POST",
      body,
      headers: type === undefined ? {} : { "Content-Type": type },
    });
  const typed = await post('{"size":3}', "application/json");
  expect([typed.status, await typed.text()]).toEqual([400, expect.stringContaining('"application/json"')]);
  const urlencoded = "application/x-www-form-urlencoded";
  expect((await post("size=%zz", urlencoded)).status).toBe(400);
  expect((await post("size=3", `${urlencoded}; charset=utf-8`)).status).toBe(200);
  expect((await post(`x=${"x".repeat(70_000)}`, urlencoded)).status).toBe(413);
});

test.for([
  [65_536, 200],
  [65_537, 413],
] as const)("a form of %i bytes gets status %i, with and without Content-Length", async ([bytes, status]) => {
  const { app } = await openHarness();
  const body = new URLSearchParams("x=".padEnd(bytes, "x"));
  for (const headers of [new Headers(), new Headers({ "Content-Length": String(bytes) })])
    expect((await app.request("/new", { method: "POST", body, headers })).status).toBe(status);
});

test("the discovery URL uses --public-url if it is set", async () => {
  const { app } = await openHarness({ publicUrl: "https://discovery.example.com" });
  const response = await app.request("http://10.0.0.1:8087/new");
  expect(await response.text()).toMatch(/^https:\/\/discovery\.example\.com\/[0-9a-f]{32}$/);
});

test.each([
  [{ host: "Disc.Example.COM:80" }, "http://disc.example.com/"],
  [{ host: "disc.example.com.:8087" }, "http://disc.example.com:8087/"],
  [{ host: "[2001:db8::1]:8087" }, "http://[2001:db8::1]:8087/"],
  [{ host: "bad host" }, "http://127.0.0.1:8087/"],
  [{ host: "evil/path" }, "http://127.0.0.1:8087/"],
  [{ host: "a:99999" }, "http://127.0.0.1:8087/"],
])("Host %j becomes %s", async (headers, base) => {
  const { app } = await openHarness();
  const response = await app.request("/new", {}, fakeConnection("10.0.0.1", headers));
  expect((await response.text()).slice(0, -32)).toBe(base);
});

test("X-Forwarded-Host and -Proto are honoured only from a trusted proxy", async () => {
  const { app } = await openHarness({ trustProxy: ["10.9.0.0/16"] });
  const headers = {
    host: "inner:8087",
    "x-forwarded-host": "disc.example.com",
    "x-forwarded-proto": "https",
  };
  const through = async (proxy: string): Promise<string> =>
    (await (await app.request("/new", {}, fakeConnection(proxy, headers))).text()).slice(0, -32);
  expect(await through("10.9.0.1")).toBe("https://disc.example.com/");
  expect(await through("::ffff:10.9.0.1")).toBe("https://disc.example.com/");
  expect(await through("10.8.0.1")).toBe("http://inner:8087/");
});

test.each(["?size=", "?size"])("/new%s creates a token for three members", async (query) => {
  const { app, createToken } = await openHarness();
  const response = await app.request(`${await createToken(query)}/_config/size`);
  expect(await response.json()).toMatchObject({ node: { value: "3" } });
});

describe.for(NAMED_SETTINGS)("the setting $parameter", ({ field, parameter }) => {
  const sample = new Map(Object.entries(SAMPLE_SETTINGS)).get(field);
  const other = new Map(Object.entries(OTHER_SETTINGS)).get(field);

  test("is returned in the token's status", async () => {
    const { app, createToken } = await openHarness({ allowedDomains: ["example.com"] });
    const path = await createToken(`?${parameter}=${encodeURIComponent(String(sample))}`);
    const { settings } = (await (await app.request(`${path}?status`)).json()) as { settings?: object };
    expect(settings).toEqual({ [parameter]: sample });
  });

  /** Calls `/new` on a new service, always with the same idempotency key, and returns the stored record. */
  async function create(value?: typeof sample): Promise<TokenCluster> {
    const { app, registry } = await openHarness({ allowedDomains: ["example.com"] });
    const query = value === undefined ? "" : `${parameter}=${encodeURIComponent(value)}`;
    const headers = { "Idempotency-Key": "8e0f5a1c-77b2-4c0e-9d35-0b6f1e2a4c98" };
    const response = await app.request(`/new?${query}`, { headers });
    expect(await response.text()).toMatch(/^http:/);
    const [cluster] = await listClusters(registry);
    return requireLive(cluster);
  }

  test("reaches the token's record", async () => {
    expect((await create(sample)).settings).toEqual({ [field]: sample });
  });

  test("changes the hash of the parameters", async () => {
    const clusters = [await create(), await create(sample), await create(other)];
    expect(new Set(clusters.map(({ parametersHash }) => parametersHash)).size).toBe(3);
  });

  test("counts against the storage limit", async () => {
    const plain = computeFootprint(await create());
    const { baseBytes } = computeFootprint(await create(sample));
    expect(baseBytes - plain.baseBytes).toBeGreaterThanOrEqual(String(sample).length);
  });
});

test.each([1, 65_535])("/new accepts client-port=%i", async (port) => {
  const { app, createToken } = await openHarness();
  const path = await createToken(`?client-port=${port}`);
  expect(await readJson(app.request(`${path}?status`))).toMatchObject({ client_port: port });
});

test.each(["0", "65536", "-1", "1e3", "etcd"])("/new rejects client-port=%s", async (port) => {
  const { app } = await openHarness();
  const response = await app.request(`/new?client-port=${port}`);
  expect([response.status, await response.text()]).toEqual([
    400,
    `client-port is "${port}"; expected a port from 1 to 65535\n`,
  ]);
});

test("the status shows the client port, and the form keeps an invalid one", async () => {
  const { app } = await openHarness();
  const url = await (await app.request("/new?client-port=4001")).text();
  expect(await (await app.request(`${url}?status`)).json()).toMatchObject({ client_port: 4001 });
  const rejected = await app.request("/new?client-port=x", { headers: { Accept: "text/html" } });
  expect(await rejected.text()).toMatch(/<input name="client-port" value="x"[^>]* aria-invalid/);
});

test.each(["ssl", "SSL", "a.b", "-a", "a".repeat(47)])("/new rejects srv-name=%s", async (name) => {
  const { app } = await openHarness();
  const response = await app.request(`/new?srv-name=${name}`);
  expect([response.status, await response.text()]).toEqual([
    400,
    `srv-name is "${name}"; expected up to 46 letters, digits, _ and -, and not "ssl"\n`,
  ]);
});

test("/new gives Java's default Accept header the discovery URL", async () => {
  const { app } = await openHarness();
  const headers = { Accept: "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2" };
  const response = await app.request("/new", { headers });
  expect([response.status, await response.text()]).toEqual([200, expect.stringMatching(/\/[0-9a-f]{32}$/)]);
});

test.each([
  ["a&", 1099],
  ["%ff&", 31],
])("a form or query may repeat %s only %d times, so that parsing it stays cheap", async (field, most) => {
  const { app } = await openHarness();
  const statuses = async (text: string) => [
    (await app.request(`/new?${text}`)).status,
    (await app.request("/new", { method: "POST", body: Buffer.from(text) })).status,
  ];
  expect(await statuses(`${field.repeat(most)}size=3`)).toEqual([200, 200]);
  expect(await statuses(`${field.repeat(most + 1)}size=3`)).toEqual([400, 400]);
});

test.each([
  ["cross-site", "member=a=http://10.0.0.1:2380", 400],
  ["same-site", "domain=blue.example.com", 400],
  ["cross-site", "size=3", 200],
  ["same-origin", "member=a=http://10.0.0.1:2380", 200],
  ["none", "member=a=http://10.0.0.1:2380", 200],
])("a browser's %s request for /new?%s gets status %i", async (site, query, status) => {
  const { app } = await openHarness({ allowedDomains: ["example.com"] });
  expect((await app.request(`/new?${query}`, { headers: { "Sec-Fetch-Site": site } })).status).toBe(status);
});

const BROWSER = { "User-Agent": "Mozilla/5.0 (X11; Linux x86_64)", "Accept-Language": "en" };

test.for([
  ["a form on another website", "POST", { Origin: "http://evil.test" }, 400],
  ["a form on another port", "POST", { Origin: "http://quorate.test:81" }, 400],
  ["a form that hides its origin", "POST", { Origin: "null" }, 400],
  ["a picture or a link", "GET", BROWSER, 400],
  ["the service's own form", "POST", { ...BROWSER, Origin: "http://quorate.test" }, 200],
  ["that form behind a proxy", "POST", { ...BROWSER, Origin: "http://public.test" }, 200],
  ["PowerShell", "GET", { "User-Agent": "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.5.0" }, 200],
  ["Node's fetch", "GET", { "User-Agent": "node", "Accept-Language": "*" }, 200],
] as const)("over plain HTTP, only the user can create a permanent token: %s", async (row) => {
  const [, method, headers, status] = row;
  const { app } = await openHarness({ publicUrl: "http://public.test/discovery" });
  const url = "http://quorate.test/new?member=a=http://10.0.0.1:2380";
  expect((await app.request(url, { method, headers })).status).toBe(status);
});

test("an invalid host from a trusted proxy is ignored", async () => {
  const { app } = await openHarness({ trustProxy: ["10.0.0.1"] });
  const proxy = fakeConnection("10.0.0.1", { "x-forwarded-host": "1.2.3.4.5" });
  expect(await (await app.request("/new", {}, proxy)).text()).toContain("http://127.0.0.1:8087/");
});
