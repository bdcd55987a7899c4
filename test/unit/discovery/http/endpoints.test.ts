/** `/health`, `/metrics`, `/version` and `/robots.txt`, and how the service reports errors. */
import { expect, test, vi } from "vitest";
import type { StoreStats } from "#discovery/registry/store.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { selectByStore } from "#test/support/test-store.ts";
import { openHarness, readJson, readRejection } from "./harness.ts";

/** The service, with some methods replaced. */
function withMethods(replaced: Partial<Discovery>): (discovery: Discovery) => Discovery {
  return (discovery) =>
    new Proxy(discovery, {
      get(target, name) {
        if (name in replaced) return Reflect.get(replaced, name) as unknown;
        const value: unknown = Reflect.get(target, name);
        return typeof value === "function" ? (value.bind(target) as unknown) : value;
      },
    });
}

const diskFull = (): Promise<never> => Promise.reject(new EnvironmentError("disk_full", "the disk is full"));

test("/health says OK, or 503 with the reason", async () => {
  const { app, discovery } = await openHarness();
  const healthy = await app.request("/health");
  expect([healthy.status, await healthy.text()]).toEqual([200, "OK"]);
  expect((await discovery.tokens.stats()).clusters).toBe(0);
  const ill = await (await openHarness({ wrap: withMethods({ checkWritable: diskFull }) })).app.request(
    "/health",
  );
  expect([ill.status, await ill.text()]).toEqual([503, "registrations cannot be stored: the disk is full\n"]);
});

test("the health check runs at most once a second, and concurrent callers share it", async () => {
  let checks = 0;
  const count = (): Promise<void> => {
    checks++;
    return checks === 1 ? Promise.resolve() : diskFull();
  };
  const { app } = await openHarness({ wrap: withMethods({ checkWritable: count }) });
  const check = async (): Promise<number> => (await app.request("/health")).status;
  stopClock();
  expect(await Promise.all([check(), check(), check()])).toEqual([200, 200, 200]);
  vi.advanceTimersByTime(999);
  expect(await check()).toBe(200);
  expect(checks).toBe(1);
  vi.advanceTimersByTime(1);
  expect(await check()).toBe(503);
  expect(checks).toBe(2);
});

test("concurrent /metrics requests share one collection, and a later request gets a new one", async () => {
  let made = 0;
  const stats = (): Promise<StoreStats> => {
    made++;
    return Promise.resolve({ complete: 0, clusters: made, members: 0, bytes: 0 });
  };
  const { app, discovery } = await openHarness();
  vi.spyOn(discovery.tokens, "stats").mockImplementation(stats);
  const clusters = async (): Promise<string> =>
    /\{of="clusters"\} (\d+)/.exec(await (await app.request("/metrics")).text())?.[1] ?? "";
  expect(await Promise.all([clusters(), clusters(), clusters()])).toEqual(["1", "1", "1"]);
  expect(await clusters()).toBe("2");
});

test("/metrics has discovery.etcd.io's names and ours", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken("?size=1");
  await createToken();
  await app.request("/new?size=0");
  await put(`${path}/a1`, "m1=http://10.0.0.1:2380");
  await put(`${path}/a2`, "m2=http://10.0.0.2:2380");
  await app.request("/health");
  await app.request(path, { method: "PROPFIND" });
  await app.request(`/${"0".repeat(32)}`);
  await app.request("/nothing");
  const response = await app.request("/metrics");
  expect(response.headers.get("content-type")).toContain("text/plain; version=0.0.4");
  const lines = (await response.text()).split("\n");
  expect(lines).toEqual(
    expect.arrayContaining([
      'endpoint_new_requests_total{code="200",method="get"} 2',
      'endpoint_new_requests_total{code="400",method="get"} 1',
      'endpoint_token_requests_total{code="201",method="put"} 2',
      'endpoint_token_requests_total{code="405",method="unknown"} 1',
      'endpoint_token_requests_total{code="404",method="get"} 1',
      'endpoint_health_requests_total{code="200",method="get"} 1',
      'quorate_registrations_total{role="member",repeated="false"} 1',
      'quorate_registrations_total{role="proxy",repeated="false"} 1',
      'quorate_registry_size{of="clusters"} 2',
      'quorate_registry_size{of="members"} 2',
      selectByStore<unknown>({
        sqlite: "quorate_registry_index 5",
        etcd: expect.stringMatching(/^quorate_registry_index [1-9]\d*$/),
      }),
      "quorate_long_polls_open 0",
      'quorate_http_request_duration_seconds_count{endpoint="new"} 3',
    ]),
  );
  expect(lines.some((line) => line.startsWith("process_cpu_seconds_total"))).toBe(true);
});

test("/version, /robots.txt and / are served, and the informational paths allow HEAD but not POST", async () => {
  const { app } = await openHarness();
  expect(await (await app.request("/version")).json()).toMatchObject({
    quorate: expect.stringMatching(/^\d+\.\d+/) as string,
  });
  expect(await (await app.request("/robots.txt")).text()).toBe("User-agent: *\nDisallow: /");
  expect(await (await app.request("/")).text()).toContain("GET /new?size=3");
  for (const page of ["/version", "/robots.txt", "/", "/health", "/metrics"]) {
    const response = await app.request(page, { method: "POST" });
    expect([page, response.status, response.headers.get("allow")]).toEqual([page, 405, "GET, HEAD, OPTIONS"]);
    expect((await app.request(page, { method: "HEAD" })).status).toBe(200);
  }
});

test("a storage failure is reported with a 4xx to a member, with 503 to everyone else", async () => {
  const full = await openHarness({
    wrap: withMethods({ register: diskFull, create: diskFull, createCustom: diskFull }),
  });
  const value = "m1=http://10.0.0.1:2380";
  const token = "/0123456789abcdef0123456789abcdef";
  expect(await readRejection(full.put(`${token}/abc?prevExist=false`, value))).toEqual({
    status: 403,
    errorCode: 300,
    cause: "the disk is full",
  });
  expect(await readRejection(full.put("/v2/keys/x/_config/size", "3"))).toMatchObject({
    status: 403,
    errorCode: 300,
  });
  const created = await full.app.request("/new");
  expect([created.status, created.headers.get("retry-after"), await created.text()]).toEqual([
    503,
    "1",
    "the disk is full\n",
  ]);
  const unreadable = await openHarness();
  vi.spyOn(unreadable.discovery.tokens, "find").mockImplementation(diskFull);
  const read = await unreadable.app.request(token);
  expect([read.status, read.headers.get("retry-after")]).toEqual([503, "1"]);
  expect(await readJson(read)).toMatchObject({ errorCode: 300, cause: "the disk is full" });
});

test("a full disk is not logged for every failed request", async () => {
  const { app, logged } = await openHarness({ wrap: withMethods({ create: diskFull }) });
  for (let n = 0; n < 20; n++) expect((await app.request("/new")).status).toBe(503);
  const failures = logged.filter((line) => line.includes("a request failed"));
  // The failure is logged at most once a second, and on a slow machine twenty requests may take more than a second.
  expect(failures.length).toBeLessThan(10);
  expect(failures[0]).toContain('"code":"disk_full"');
});

test('an unexpected error is logged in full, and the client gets only "internal error"', async () => {
  const broken = await openHarness();
  vi.spyOn(broken.discovery.tokens, "find").mockRejectedValue(new TypeError("x is undefined"));
  const answer = await readRejection(broken.app.request("/0123456789abcdef0123456789abcdef"));
  expect(answer).toEqual({ status: 503, errorCode: 300, cause: "internal error" });
  expect(broken.logged.join("")).toContain("TypeError: x is undefined");
});

test("no token is ever logged", async () => {
  const { app, logged, createToken, put } = await openHarness();
  const token = (await createToken()).slice(1);
  await put(`/${token}/abc`, "m1=http://10.0.0.1:2380");
  await app.request(`//${token}//_config/size`);
  await app.request(`/${token.toUpperCase()}`);
  await app.request(`/v2/keys/discovery/${token}/_config/size`, { method: "DELETE" });
  const text = logged.join("");
  expect(text).not.toContain(token);
  expect(text).not.toContain(token.toUpperCase());
  expect(text).toContain(hashToken(token as Token));
  expect(logged.filter((line) => line.includes('"msg":"request"'))).toHaveLength(5);
});

test("security.txt names the operator and expires within a year, and is missing without --contact", async () => {
  const path = "/.well-known/security.txt";
  const response = await (await openHarness({ contact: "ops@example.com" })).app.request(path);
  expect(response.headers.get("content-type")).toBe("text/plain; charset=utf-8");
  const [, expires = ""] =
    /^Contact: mailto:ops@example\.com\nExpires: (\S+Z)\n$/.exec(await response.text()) ?? [];
  expect(Math.round((Date.parse(expires) - Date.now()) / (30 * 86_400_000))).toBe(1);
  expect((await (await openHarness()).app.request(path)).status).toBe(404);
});

test("the home page names the operator, the lifetimes and the stored addresses", async () => {
  const { app } = await openHarness({
    contact: "ops@example.com",
    tokenTtlMs: 5_400_000,
    clusterTtlMs: 86_400_000,
  });
  const page = await (await app.request("/", { headers: { Accept: "text/html" } })).text();
  expect(page).toContain('<a href="mailto:ops@example.com">');
  expect(page).toContain("A token may wait 90 minutes for its members, and then lasts for at least 1 day.");
  expect(page).toContain("IP address for 90 minutes");
  expect(await (await app.request("/")).text()).toMatch(
    /wait 90 minutes .* for at least 1 day[^]*member=NAME=URL[^]*\nOperator: ops@example\.com\n$/,
  );
});

test("the usage text names the port of the endpoint, because etcd adds none", async () => {
  const { app } = await openHarness({ publicUrl: "https://disc.example.com" });
  expect(await (await app.request("/")).text()).toContain(
    "etcd --discovery-token TOKEN --discovery-endpoints https://disc.example.com:443 ",
  );
});
