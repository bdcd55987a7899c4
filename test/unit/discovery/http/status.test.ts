/** A token's status as JSON (`?status`), and its DNS name (`?domain`). */
import { expect, test } from "vitest";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { fakeConnection, type HarnessOptions, openHarness } from "./harness.ts";

const ACCEPT = { headers: { Accept: "application/vnd.quorate+json" } };

test("the status follows a token from empty to complete, and lists a proxy", async () => {
  const { app, clock, createToken, put } = await openHarness({ tokenTtlMs: 3_600_000 });
  const path = await createToken("?size=2");
  const status = async (): Promise<TokenStatus> =>
    (await (await app.request(path, ACCEPT)).json()) as TokenStatus;

  expect(await status()).toEqual({
    kind: "open",
    state: "waiting",
    summary: "0 of 2 members registered",
    size: 2,
    registered: 0,
    proxy_count: 0,
    missing: 2,
    members: [],
    waiting: [],
    warnings: [expect.stringContaining("an even size adds no fault tolerance")],
    refusals: [],
    client_port: 2379,
    client_endpoints: [],
    created_at: "2026-01-02T03:04:05.000Z",
    expires_at: "2026-01-02T04:04:05.000Z",
    permanent: false,
    lifetime: expect.stringContaining("expire at 2026-01-02T04:04:05.000Z"),
  });

  clock.now += 60_000;
  await put(`${path}/a1`, "m1=http://10.0.0.1:2380,m1=http://10.0.0.1:7001", fakeConnection("10.0.0.1"));
  expect(await status()).toMatchObject({
    state: "waiting",
    summary: "1 of 2 members registered",
    missing: 1,
    members: [
      {
        id: "a1",
        name: "m1",
        peer_urls: ["http://10.0.0.1:2380", "http://10.0.0.1:7001"],
        rank: 0,
        role: "member",
        registered_at: "2026-01-02T03:05:05.000Z",
        from: "10.0.0.1",
      },
    ],
    waiting: [{ name: "m1", since: "2026-01-02T03:05:05.000Z" }],
  });

  await put(`${path}/a2`, "m2=http://10.0.0.2:2380");
  await put(`${path}/a3`, "m3=http://10.0.0.3:2380");
  const complete = await status();
  expect(complete).toMatchObject({
    state: "complete",
    summary: "complete: all 2 members registered, and 1 proxy",
    registered: 3,
    missing: 0,
    waiting: [],
    initial_cluster: "m1=http://10.0.0.1:2380,m1=http://10.0.0.1:7001,m2=http://10.0.0.2:2380",
  });
  expect(complete.members.map(({ rank, role }) => [rank, role])).toEqual([
    [0, "member"],
    [1, "member"],
    [2, "proxy"],
  ]);
  expect(complete.warnings.join()).toContain("even size");
});

test("the status is served only for ?status or its Accept type, so etcd never gets it", async () => {
  const { app, createToken } = await openHarness();
  const path = await createToken();
  const type = async (query: string, accept?: string): Promise<string | null> =>
    (
      await app.request(path + query, accept === undefined ? {} : { headers: { Accept: accept } })
    ).headers.get("content-type");
  expect(await type("?status")).toBe("application/vnd.quorate+json");
  expect(await type("/?status=1")).toBe("application/vnd.quorate+json");
  expect(await type("", "text/html, application/vnd.quorate+json;q=0.9")).toBe(
    "application/vnd.quorate+json",
  );
  expect(await type("")).toBe("application/json");
  expect(await type("", "*/*")).toBe("application/json");
  expect(await type("/_config/size?status")).toBe("application/json");
});

test.for(["*/*", "text/html"])("?domain is one line of plain text for Accept: %s", async (Accept) => {
  const { app, createToken } = await openHarness({ getDomain: () => "some.zone.test" });
  const path = await createToken();
  const response = await app.request(`${path}?domain`, { headers: { Accept } });
  expect(response.headers.get("content-type")).toMatch(/^text\/plain/);
  expect(await response.text()).toBe("some.zone.test\n");
  expect(await (await app.request(`${path}?status`)).json()).toMatchObject({ domain: "some.zone.test" });
});

test.for<[string, HarnessOptions, string, RegExp]>([
  ["a service without DNS", {}, "TOKEN", /^this service does not serve DNS; start it with --listen-dns\n$/],
  ["a token without a name", { getDomain: () => undefined }, "TOKEN", /^this token has no name in the DNS/],
  ["an unknown token", { getDomain: () => "a.test" }, `/${"0".repeat(32)}`, /^[^{].*\/new\?size=3/],
])("?domain explains its 404 for %s", async ([, options, path, text]) => {
  const { app, createToken } = await openHarness(options);
  const url = `${path.replace("TOKEN", await createToken())}?domain`;
  const response = await app.request(url, { headers: { Accept: "text/html" } });
  expect([response.status, await response.text()]).toEqual([404, expect.stringMatching(text)]);
});

test("/new, ?domain, ?status and the page all say how long a token's names last, and who needs them", async () => {
  const { app, put } = await openHarness({ tokenTtlMs: 3_600_000, getDomain: () => "d.test" });
  const readPath = async (path: string) => {
    const status = (await (await app.request(path, ACCEPT)).json()) as TokenStatus;
    expect((await app.request(`${path}?domain`)).headers.get("x-quorate-lifetime")).toBe(status.lifetime);
    return {
      path,
      status,
      page: await (await app.request(path, { headers: { Accept: "text/html" } })).text(),
    };
  };
  const read = async (query: string) => {
    const created = await app.request(`/new?${query}`);
    const views = await readPath(new URL(await created.text()).pathname);
    expect(created.headers.get("x-quorate-lifetime")).toBe(views.status.lifetime);
    return views;
  };

  const waiting = await read("size=1");
  expect(waiting.status.lifetime).toMatch(
    /DNS names expire at 2026-01-02T04:04:05.000Z unless the cluster is complete/,
  );
  expect(waiting.page).toMatch(
    /DNS names expire <time[^]*unless the cluster is complete[^]*they never expire/,
  );

  await put(`${waiting.path}/a1`, "m1=http://10.0.0.1:2380");
  const complete = await readPath(waiting.path);
  expect(complete.status).not.toHaveProperty("expires_at");
  expect(complete.status).toMatchObject({
    permanent: false,
    lifetime: expect.stringContaining("never expire; new proxies"),
  });
  expect(complete.page).toMatch(/DNS names never expire[^]*ew proxies/);

  const permanent = await read("size=1&member=m1=http://10.0.0.1:2380");
  expect(permanent.status).toMatchObject({ permanent: true, members: [{ name: "m1" }] });
  expect(permanent.status).not.toHaveProperty("expires_at");
  expect(permanent.status.members[0]).not.toHaveProperty("registered_at");
  expect(permanent.status.lifetime).toMatch(/never expire; .*for as long as they run/);
  expect(permanent.page).toMatch(/DNS names never expire[^]*for as long as they run/);
});
