/** The console through `app.request()`. test/release/browser takes a real browser through it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { AttentionScan } from "#discovery/http/console/attention-scan.ts";
import { startSession } from "#discovery/http/console/sign-in.ts";
import type { ClusterPage } from "#discovery/registry/registry.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { computeHashedLabel } from "#discovery/rules/dns/dns-label.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { selectByStore } from "#test/support/test-store.ts";
import { fakeConnection, form, openHarness } from "#test/unit/discovery/http/harness.ts";

const KEY = "admin-secret-0123456789";
const SECOND_KEY = "other-secret-0123456789";
const ORIGIN = "https://quorate.test";

async function open() {
  const adminKeyFile = join(createTemporaryFolder(), "admin");
  writeFileSync(adminKeyFile, `ops ${KEY}\nops ${SECOND_KEY}`);
  const harness = await openHarness({ access: { adminKeyFile } });
  const send = async (
    path: string,
    headers: Record<string, string>,
    body?: Record<string, string>,
    from = "10.0.0.9",
  ) =>
    harness.app.request(
      new URL(path, `${ORIGIN}/admin/`),
      { headers, ...(body && { method: "POST", body: form(body) }) },
      fakeConnection(from),
    );
  const signIn = (key: string, from?: string, place = "") =>
    send("sign-in", { Origin: ORIGIN }, { key, place }, from);
  const signInForCookie = async (key: string) =>
    (await signIn(key)).headers.get("set-cookie")?.split(";")[0] ?? "";
  const cookie = await signInForCookie(KEY);
  const text = async (path: string) => (await send(path, { cookie })).text();
  return {
    ...harness,
    adminKeyFile,
    send,
    signIn,
    cookie,
    signInForCookie,
    text,
    post: (path: string, body = {}) => send(path, { cookie, Origin: ORIGIN }, body),
    names: async (path: string) =>
      [...(await text(path)).matchAll(/token\?id=\w+">([^<]+)/g)].map(([, it]) => it),
    firstId: async () => /token\?id=(\w+)/.exec(await text("list"))?.[1] ?? "",
    create: async (label: string, size = 3, ...members: string[]) => {
      harness.clock.now++;
      const path = await harness.createToken(`?size=${size}&label=${label}`);
      for (const [at, name] of members.entries())
        await harness.put(
          `${path}/a${at}`,
          `${name}=http://10.0.0.${at + 1}:2380`,
          fakeConnection(`10.0.0.${at + 1}`),
        );
      return path;
    },
  };
}

test("without an admin key, the console says how to create one", async () => {
  const response = await (await openHarness()).app.request("/admin/");
  expect([response.status, await response.text()]).toEqual([403, expect.stringContaining("--admin-key")]);
});

test("the session cookie is hidden from scripts and other hosts, and does not contain the key", async () => {
  const { signIn, app } = await open();
  expect((await signIn(KEY)).headers.get("set-cookie")).toMatch(
    /^__Host-quorate-console=\d+%3Aops\.[\w%]+; Max-Age=43200; Path=\/; HttpOnly; Secure; SameSite=Strict$/,
  );
  const request = { method: "POST", headers: { Origin: "http://localhost" }, body: form({ key: KEY }) };
  expect((await app.request("/admin/sign-in", request)).headers.get("set-cookie")).toMatch(
    /^quorate-console=[^;]+; Max-Age=43200; HttpOnly; SameSite=Strict$/,
  );
});

test("a session works at another front end, until its own key is removed or 12 hours have passed", async () => {
  const { cookie, signInForCookie } = await open();
  const second = await signInForCookie(SECOND_KEY);
  const other = await open();
  const statuses = () =>
    Promise.all([cookie, second].map(async (it) => (await other.send("list", { cookie: it })).status));
  expect(await statuses()).toEqual([200, 200]);
  writeFileSync(other.adminKeyFile, `ops ${SECOND_KEY}`);
  await nextTurn();
  expect(await statuses()).toEqual([401, 200]);
  vi.setSystemTime(Date.now() + 12 * 3_600_000);
  onTestFinished(() => void vi.useRealTimers());
  expect(await statuses()).toEqual([401, 401]);
});

test("a missing or altered cookie opens no page, and a session does not open the admin API", async () => {
  const { send, cookie, create, firstId, names } = await open();
  await create("payments");
  const id = await firstId();
  for (const altered of [
    "",
    cookie.replace("=", "=9"),
    cookie.replace(/\..*/, ""),
    `${cookie}x`,
    "quorate-console=%",
  ])
    for (const path of ["../admin", "list", `token?id=${id}`, `delete?id=${id}`, `extend?id=${id}&by=1d`])
      for (const body of [undefined, {}])
        expect((await send(path, { cookie: altered, Origin: ORIGIN }, body)).status).toBe(401);
  expect((await send("tokens", { cookie })).status).toBe(401);
  expect(await names("list")).toEqual(["payments"]);
});

test("a form from another origin is rejected, even from a host of the same site", async () => {
  const { send, cookie, create, firstId } = await open();
  await create("payments");
  for (const path of [`delete?id=${await firstId()}`, "sign-in", "sign-out"])
    for (const headers of [
      {},
      { Origin: "null" },
      { Origin: "http://quorate.test" },
      { Origin: "https://member.quorate.test", "Sec-Fetch-Site": "same-site" },
    ])
      expect((await send(path, { cookie, ...headers }, { key: KEY })).status).toBe(403);
});

test("after five wrong keys an address must wait, even with the right key, and others need not", async () => {
  const { signIn } = await open();
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const guesses = await Promise.all(Array.from({ length: 7 }, () => signIn("wrong")));
  expect(guesses.map(({ status }) => status)).toEqual([401, 401, 401, 401, 401, 429, 429]);
  expect((await signIn(KEY)).headers.get("retry-after")).toBe("12");
  expect((await signIn(KEY, "10.0.0.8")).status).toBe(303);
  vi.advanceTimersByTime(12_000);
  expect((await signIn(KEY)).status).toBe(303);
});

function forgeCookie(key: string, name = "ops"): string {
  return startSession(ORIGIN, name, key).split(";")[0] ?? "";
}

test("cookies that are signed with guessed keys share the limit and the log of the sign-in", async () => {
  const { send, signIn, cookie, logged } = await open();
  stopClock();
  expect((await send("list", { cookie })).status).toBe(200);
  const forged = Array.from({ length: 7 }, (_, at) =>
    forgeCookie(`guess-${at}`, at === 0 ? "nobody" : "ops"),
  );
  const guesses = await Promise.all(forged.map((it) => send("list", { cookie: it })));
  expect(guesses.map(({ status }) => status)).toEqual([401, 401, 401, 401, 401, 429, 429]);
  expect(logged.filter((line) => /key refused.*10\.0\.0\.9/.test(line))).toHaveLength(5);
  expect((await send("list", { cookie: forgeCookie(SECOND_KEY) })).status).toBe(429);
  expect((await signIn(KEY)).status).toBe(429);
  // The session that was already in use continues.
  expect((await send("list", { cookie })).status).toBe(200);
});

test("a browser that keeps sending one stale cookie can still sign in", async () => {
  const { send, signIn, logged } = await open();
  stopClock();
  const cookie = forgeCookie("a-key-that-was-removed");
  const tabs = await Promise.all(Array.from({ length: 20 }, () => send("list", { cookie })));
  expect(new Set(tabs.map(({ status }) => status))).toEqual(new Set([401]));
  expect(logged.filter((line) => line.includes("key refused"))).toHaveLength(1);
  expect((await signIn(KEY)).status).toBe(303);
});

test("the sign-in accepts a whole line of the key file", async () => {
  const { signIn } = await open();
  for (const line of [`ops ${KEY}\n`, ` ops\t${KEY} # since May`, `${KEY} # since May`])
    expect((await signIn(line)).status).toBe(303);
  expect((await signIn(`${KEY} wrong`)).status).toBe(401);
});

test("a cookie that is too long for a session is skipped, because decoding it would be slow", async () => {
  const { send, cookie } = await open();
  const hostile = `__Host-quorate-console=${"%ffa".repeat(4000)}`;
  expect((await send("list", { cookie: hostile })).status).toBe(401);
  expect((await send("list", { cookie: `${hostile}; ${cookie}` })).status).toBe(200);
});

test("the overview lists the first five clusters that need attention, and links to all of them", async () => {
  const { create, names, text } = await open();
  await create("done", 1, "a");
  expect(await text("../admin")).not.toContain("Needs attention");
  await create("refused", 2, "a", "a");
  for (const label of ["a", "b", "c", "d", "e"]) await create(label, 2, "a");
  await expect.poll(() => names("../admin")).toEqual(["refused", "e", "d", "c", "b", "done"]);
  expect(await text("../admin")).toContain('admin/list?filter=attention">Show all 6<');
});

test("a sign-in returns only to a page of the console", async () => {
  const { signIn } = await open();
  const target = async (place: string) => (await signIn(KEY, undefined, place)).headers.get("location");
  expect(await target("admin/list?filter=attention")).toBe("../admin/list?filter=attention");
  for (const place of ["//evil.example", "new", "admin/list?\r\nX: y", `admin/list?${"x".repeat(3000)}`])
    expect(await target(place)).toBe("../admin");
});

test("the list begins with the newest token, its attention filter with the faults, and both follow changes", async () => {
  const { create, names, text, put } = await open();
  const late = await create("late", 1, "a");
  await put(`${late}/a0`, "b=http://10.0.0.1:2380");
  await expect.poll(() => names("list?filter=attention")).toEqual(["late"]);
  const half = await create("half", 2, "a");
  await create("unused");
  await create("done", 1, "a");
  expect(await names("list")).toEqual(["done", "unused", "half", "late"]);
  expect(await text("list")).toContain("waiting for 1 more member");
  expect(await names("list?filter=attention")).toEqual(["late", "half"]);
  expect(await names("list?filter=waiting")).toEqual(["unused", "half"]);
  expect(await names("list?filter=complete&search=D+one")).toEqual(["done"]);
  expect([await names("list?search=label:hal"), await names("list?search=label:half")]).toEqual([
    [],
    ["half"],
  ]);
  await put(`${half}/b`, "b=http://10.0.0.2:2380", fakeConnection("10.0.0.2"));
  await create("refused", 3, "a", "a");
  await expect.poll(() => names("list")).toEqual(["refused", "done", "unused", "half", "late"]);
  expect(await names("list?filter=attention")).toEqual(["refused", "late"]);
  expect(await text("list")).toContain("Needs attention <b>2</b>");
});

test("the pages of the list show every token once", async () => {
  const { create, names, text } = await open();
  const labels = Array.from({ length: 50 }, (_, at) => `t${at}`);
  for (const label of labels) await create(label);
  const next = /rel="next" href="([^"]+)/.exec(await text("list"))?.[1] ?? "";
  const listed = [...(await names("list")), ...(await names(next))];
  expect([listed.length, new Set(listed)]).toEqual([50, new Set(labels)]);
  // The etcd store sorts tokens by their hashes.
  expect(listed).toEqual(
    selectByStore({ sqlite: labels.toReversed(), etcd: expect.arrayContaining(labels) as string[] }),
  );
  expect(await text(next)).not.toContain("Next page");
});

test("a search finds the names of registered and listed members, and follows an edit", async () => {
  const { app, create, createToken, names } = await open();
  await create("registered", 2, "Web-1", "db-1");
  const listed = await createToken("?label=listed&member=web-10=http://10.0.0.1:2380");
  expect(new Set(await names("list?search=WEB-1"))).toEqual(new Set(["listed", "registered"]));
  expect(await names("list?search=member:web-1")).toEqual(["registered"]);
  await app.request(`${listed}/members/cache?url=http://10.0.0.2:2380`, { method: "PUT" });
  await app.request(`${listed}/members/web-10`, { method: "DELETE" });
  expect(await names("list?search=cache")).toEqual(["listed"]);
  expect(await names("list?search=web-10")).toEqual([]);
});

test("a search finds a member's address or host name, and a custom token's name", async () => {
  const { create, createToken, names, discovery, post } = await open();
  await create("open", 3, "a", "b");
  await createToken("?label=listed&member=a=http://Etcd-1.Example.com:2380");
  const secret = "6c007a14875d53d9bf0ef5a6fc0257c817f0fb83";
  for (const [label, name] of Object.entries({ plain: "Shop-Production", secret }))
    await discovery.createCustom(`_etcd/registry/${name}` as Token, { size: 3, settings: { label } });
  expect(await names("list?search=10.0.0.2:2380")).toEqual(["open"]);
  expect(await names("list?search=open,+b")).toEqual(["open"]);
  expect(await names("list?search=listed+etcd-1.example.COM")).toEqual(["listed"]);
  expect(await names("list?search=shop-production")).toEqual(["plain"]);
  expect(await names("list?search=peerurls")).toEqual([]);
  // A name that is a secret stays out of the address of the results.
  expect((await post("list", { search: secret })).headers.get("location")).toMatch(/admin\/token\?id=/);
});

test("a member's name cannot pass for another field in a search, and only its start is searched", async () => {
  const { create, names } = await open();
  await create("forged", 2, "x key:ops y", `${"n".repeat(63)}tail`);
  expect(await names(`list?search=ops+${"n".repeat(63)}`)).toEqual(["forged"]);
  expect(await names("list?search=key:ops")).toEqual([]);
  expect(await names("list?search=tail")).toEqual([]);
});

test("a search opens the token that a URL or DNS name gives, turns others into the hash, and drops a secret", async () => {
  const { create, post, text, firstId } = await open();
  const token = (await create("payments")).slice(1) as Token;
  const target = async (search: string) => (await post("list", { search })).headers.get("location");
  for (const search of [
    token,
    `${ORIGIN}/${token}#members`,
    `${computeHashedLabel(token)}.discovery.internal`,
  ])
    expect(await target(search)).toBe(`../admin/token?id=${await firstId()}`);
  expect(await target(`pay ${token}`)).toBe(`../admin/list?search=pay+${hashToken(token)}`);
  expect(await target(`quorate://${"5e".repeat(32)}@example.com`)).not.toContain("5e5e");
  expect(await target("_etcd/registry/x")).toContain(hashToken("_etcd/registry/x" as Token));
  const page = await text(`list?search=${hashToken(token)}`);
  expect([page.includes("payments</a>"), page.includes(token)]).toEqual([true, false]);
});

test("extending and deleting need a confirmation, and are logged with the key's name", async () => {
  const { create, firstId, text, post, logged, names } = await open();
  await create("payments");
  const id = await firstId();
  const events = () => logged.filter((line) => /token (extended|deleted)/.test(line));
  expect(await text(`extend?id=${id}&by=30d`)).toContain("8 Feb 2026");
  expect(await text(`delete?id=${id}`)).toContain("Delete payments?");
  expect((await post(`extend?id=${id}`, { by: "soon" })).status).toBe(400);
  expect(events()).toEqual([]);
  await post(`extend?id=${id}`, { by: "30d" });
  expect(await text(`token?id=${id}`)).toContain("8 Feb 2026");
  await post(`delete?id=${id}`);
  expect(events()).toEqual(
    Array(2).fill(expect.stringContaining('"key-name":"ops","remote-addr":"10.0.0.9"')),
  );
  expect([await names("list"), (await post(`delete?id=${id}`)).status]).toEqual([[], 303]);
});

test("the confirmations of a deletion and of a purge warn about a permanent token, and only about such a token", async () => {
  const { createToken, discovery, firstId, text } = await open();
  const confirm = async (query: string): Promise<string> => {
    const path = await createToken(query);
    const page = await text(`delete?id=${await firstId()}`);
    await discovery.deleteToken(path.slice(1) as Token);
    return page;
  };
  expect(await confirm("?size=1&member=m1=http://10.0.0.1:2380")).toMatch(
    /This token is permanent\..*--discovery-srv<\/code> can no longer find each other/,
  );
  expect(await confirm("?size=1")).not.toContain("permanent");
  await createToken("?label=old&member=m1=http://10.0.0.1:2380");
  expect(await text("networks?preview&label=old&include-protected=true")).toMatch(
    /This includes 1 permanent token.*can no longer find each other/,
  );
});

test("names and searches cannot inject markup or reverse the text of a page", async () => {
  const { create, firstId, text, send, cookie } = await open();
  const hostile = `"><i>\u202E`;
  await create("payments", 3, hostile, hostile);
  for (const path of ["list", `token?id=${await firstId()}`]) {
    expect(await text(path)).toContain("&lt;i&gt;");
    expect(await text(path)).not.toMatch(/<i>|\u202E/);
  }
  expect(await text(`list?search=${hostile}&after=${hostile}`)).not.toContain("<i>");
  const { headers } = await send("list", { cookie });
  expect(headers.get("content-security-policy")).toMatch(/default-src 'none'.*frame-ancestors 'none'/);
  expect(headers.get("cache-control")).toBe("no-store");
});

test("a custom token has a page, although neither its link nor the list's positions reveal it", async () => {
  const { discovery, text, firstId, post, clock } = await open();
  const tokens = Array.from({ length: 26 }, (_, at) => `_etcd/registry/hush${at}` as Token);
  await Promise.all(tokens.map((token) => discovery.createCustom(token, { size: 3 })));
  expect(await text("list")).toMatch(/^(?!.*(?:hush|68757368)).*rel="next"/s);
  const id = await firstId();
  expect(await text(`token?id=${id}`)).toContain("hush");
  expect(await text(`token?id=${id}00`)).toContain("Token not found");
  await Promise.all(tokens.map((token) => discovery.deleteToken(token)));
  clock.now++;
  await Promise.all(tokens.map((token) => discovery.createCustom(token, { size: 3 })));
  expect((await post(`delete?id=${id}`)).status).toBe(404);
});

test("a search finds old and new tokens across many reads of the store", async () => {
  const { create, discovery, names } = await open();
  await create("needle-old", 2, "a");
  await Promise.all(Array.from({ length: 450 }, () => discovery.create({ size: 3 })));
  await create("Needle-new");
  expect(await names("list?search=needle")).toEqual(["Needle-new", "needle-old"]);
  expect(await names("list?search=needle&filter=attention")).toEqual(["needle-old"]);
});

test("a visit does not wait for the scan of a large registry, which keeps only the most urgent clusters", async () => {
  const { create, discovery } = await open();
  const refused = await create("refused", 2, "a", "a");
  for (const label of ["a", "b", "c"]) await create(label, 2, "a");
  const gate = Promise.withResolvers<void>();
  const readPage = discovery.tokens.list.bind(discovery.tokens);
  const list = vi.spyOn(discovery.tokens, "list").mockImplementation(async (query) => {
    if (query.cursor !== undefined) await gate.promise;
    return readPage(query);
  });
  const limits = { stepTokens: 1, listedMax: 1 };
  const scan = new AttentionScan(discovery, silentLogger, {
    isPublic: false,
    limits,
  });
  expect(await scan.read()).toMatchObject({ isReading: true });
  await scan.read();
  expect(list.mock.calls.filter(([{ cursor }]) => cursor === undefined)).toHaveLength(1);
  gate.resolve();
  await expect.poll(() => scan.read()).toMatchObject({ count: 4, tokens: [refused.slice(1)] });
});

test("the first page of a large registry reads only its own tokens, and gives no number that it has not counted", async () => {
  const { create, discovery, text } = await open();
  await Promise.all(Array.from({ length: 1000 }, () => discovery.create({ size: 3 })));
  await create("proxied", 1, "a", "b");
  await create("half", 2, "a");
  const list = vi.spyOn(discovery.tokens, "list");
  const countRead = async (): Promise<number> => {
    const pages = await Promise.all(list.mock.results.map(({ value }) => value as Promise<ClusterPage>));
    list.mockClear();
    return pages.flatMap(({ clusters }) => clusters).length;
  };
  expect(await text("list")).toContain("Needs attention</a>");
  // One more token tells whether there is a next page.
  expect(await countRead()).toBe(26);
  // SQLite can also skip the ordinary tokens when it looks for problems.
  await expect.poll(() => text("list?filter=attention")).toContain("Needs attention <b>1</b>");
  expect(await countRead()).toEqual(selectByStore({ sqlite: 1, etcd: expect.any(Number) }));
});

test("the list does not wait for a front end that is still counting, and says why it has no numbers", async () => {
  const { create, discovery, text } = await open();
  await create("payments");
  vi.spyOn(discovery.storage, "state", "get").mockReturnValue({
    ...discovery.storage.state,
    isCounting: true,
  });
  const stats = vi.spyOn(discovery.tokens, "stats");
  expect(await text("list")).toMatch(/>All<\/a>.*still counting.*>payments</s);
  expect(stats).not.toHaveBeenCalled();
});

test("stopping the service during the scan of a large registry logs no failure", async () => {
  const { create, discovery } = await open();
  for (const label of ["a", "b", "c"]) await create(label, 2, "a");
  const logged: string[] = [];
  const ended = Promise.withResolvers<void>();
  const readPage = discovery.tokens.list.bind(discovery.tokens);
  vi.spyOn(discovery.tokens, "list").mockImplementation(async (query) => {
    if (query.cursor === undefined) return readPage(query);
    await discovery.close();
    return readPage(query).finally(ended.resolve);
  });
  const logger = createLogger("debug", (line) => logged.push(line));
  await new AttentionScan(discovery, logger, {
    isPublic: false,
    limits: { stepTokens: 1, listedMax: 1 },
  }).read();
  await ended.promise;
  await nextTurn();
  expect(logged).toEqual([]);
});
