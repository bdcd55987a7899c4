/**
 * The node's web pages over a single-member cluster in memory: who may see and change what. test/release/browser covers
 * their appearance.
 */

import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { expect, onTestFinished, test, vi } from "vitest";
import { must } from "#lib/assert.ts";
import type { LeaseTimes } from "#node/api/v3/v3-node.ts";
import type { PeerReport } from "#node/peer/interfaces.ts";
import { serve } from "#test/unit/etcd-api/server/support/serving.ts";
import { callUnary } from "#test/unit/node/api/v3/support/calls.ts";
import { GRANT, PUT } from "#test/unit/node/api/v3/support/methods.ts";
import { enableAuth, getValue } from "#test/unit/node/api/v3/support/open.ts";
import { extractRows, putKey, serveUi } from "./support/serve-ui.ts";

const root = { name: "root", password: "r" };

test("the status page's headline reports health, unreachable members, alarms and a missing leader", async () => {
  const { get, node } = await serveUi();
  expect((await get("/ui/"))[2]).toContain('<section id="trouble" aria-label="What to do" hidden></section>');
  const title = async (): Promise<string> => (await get("/ui"))[1];
  expect(await title()).toBe("Healthy: 1 of 1 member");
  node.members.push({ ...node.members[0], id: 7n, name: "two", clientUrls: ["http://two:2379"] } as never);
  expect(await title()).toBe("Degraded: 1 of 2 members");
  const [, , alone] = await get("/ui/");
  expect(alone).toContain('<a href="http://two:2379/ui/">two</a>');
  expect(alone).toContain("reaches 1 of 2 voting members. A quorum needs 2.");
  expect(alone).toContain("<code>quorate doctor http://");
  node.alarms = ["NOSPACE"];
  expect(await title()).toBe("Alarm: the database is full");
  expect((await get("/ui/"))[2]).toContain("etcdctl alarm disarm");
  node.leader = 0n;
  expect(await title()).toBe("No leader: writes are unavailable");
  expect((await get("/ui/"))[2]).toContain('class="verdict bad"');
  expect((await get("/ui/keys"))[2]).toContain("<strong>No leader");
});

test("a follower's status page shows each member's role, version and lag, or says that they are unknown", async () => {
  const reports = new Map<bigint, PeerReport>([
    [1n, { etcd: "3.5.16", quorate: "0.2.0", lags: { 1: 0, 2: 250, 3: 7, "8e9e05c52164694d": 1 } }],
    [2n, { etcd: "3.4.23", lags: {} }],
  ]);
  const { get, node } = await serveUi({ reports: () => Promise.resolve(reports) });
  for (const id of [1n, 2n, 3n])
    node.members.push({ id, name: `m${id}`, peerUrls: [], clientUrls: [], isLearner: id === 2n });
  Object.assign(node, { leader: 1n, isConnected: (id: bigint) => id !== 3n });
  expect(extractRows((await get("/ui/"))[2])).toEqual([
    "default this member Follower http://localhost:2379 Version unknown 1 entry behind",
    "m1 Leader quorate 0.2.0 as etcd 3.5.16 No lag",
    "m2 does not vote Learner etcd 3.4.23 250 entries behind",
    "m3 Unreachable Version unknown 7 entries behind",
  ]);
  reports.delete(1n);
  expect((await get("/ui/"))[2].match(/Lag unknown/g)).toHaveLength(4);
});

test("the database chart is drawn against the quota", async () => {
  const [, , page] = await (await serveUi({ quotaBytes: 2 ** 31 })).get("/ui/");
  expect(page).toMatch(/Database <b>[^<]+<\/b> of 2\.1 GB<.*?<polyline points="0\.0,39\.0/);
});

test("a listing shows values, sizes, the key counts of folders, and leases with their remaining time", async () => {
  const { get, node, v3 } = await serveUi();
  await callUnary(v3.api, GRANT, { ID: 0xabcn, TTL: 5400n });
  for (const key of ["a/1", "a/b/2"]) await putKey(v3, key, "");
  await putKey(v3, "b", "\0\xff");
  await putKey(v3, "c", '{\n"<i>": 1}', 0xabcn);
  const [, , page] = await get("/ui/keys");
  expect(page).toContain(">4 keys<");
  expect(extractRows(page)).toEqual([
    "a/ 2 keys",
    String.raw`b 2 B \x00\xff`,
    expect.stringMatching(/^c 11 B { "&lt;i&gt;": 1} lease 0000000000000abc, 1h(29|30)m\d+s left$/),
  ]);
  expect((await get("/ui/keys?key=c"))[2]).toMatch(/<dt>Expires in<\/dt><dd>1h/);
  node.leader = 0n;
  expect(extractRows((await get("/ui/keys"))[2])[2]).toMatch(/abc, time left unknown$/);
});

test("a listing does not wait for a leader that never reports a lease", async () => {
  const { get, v3 } = await serveUi();
  await callUnary(v3.api, GRANT, { ID: 1n, TTL: 60n });
  await putKey(v3, "a", "", 1n);
  const answer = Promise.withResolvers<LeaseTimes>();
  v3.node.leaseTimeToLive = () => answer.promise;
  expect((await get("/ui/keys"))[2]).toContain("time left unknown");
  answer.resolve({ ttl: 1, grantedTtl: 1, keys: [] });
});

test("a key's page formats JSON, edits only the raw value, and dumps binary data", async () => {
  const { get, v3 } = await serveUi({ mayWrite: true });
  await putKey(v3, "j", "[1.0,2]");
  await putKey(v3, "b", "\0a");
  const [, , formatted] = await get("/ui/keys?key=j");
  expect(formatted).toMatch(/href="\?key=j&amp;raw".*\n\[\n {2}1\.0,\n {2}2\n\]<\/pre>/);
  expect(formatted).not.toContain("<textarea");
  expect((await get("/ui/keys?key=j&edit=2"))[2]).toContain("\n[1.0,2]</textarea>");
  expect((await get("/ui/keys?key=b"))[2]).toMatch(/0000 {2}00 61 +\.a<.*Delete this key/s);
});

test("pages stay small whatever the keys and values are, and paging reaches every key once", async () => {
  const { get, v3 } = await serveUi({ mayWrite: true });
  for (let at = 0; at < 60; at++) await putKey(v3, `${at}${"<".repeat(200)}`, '"'.repeat(200));
  const rows: string[] = [];
  for (let query: string | undefined = ""; query !== undefined;) {
    const [, , page] = await get(`/ui/keys${query}`);
    expect(page.length).toBeLessThan(35_000);
    rows.push(...extractRows(page));
    query = /href="([^"]+)">Next page/.exec(page)?.[1]?.replaceAll("&amp;", "&");
  }
  expect([rows.length, new Set(rows).size]).toEqual([60, 60]);
  for (const value of ['"'.repeat(1e6), `[${'"",'.repeat(3e5)}0]`, "\0".repeat(1e6)]) {
    await putKey(v3, "large", value);
    const [, , page] = await get("/ui/keys?key=large");
    expect([page.length < 35_000, page.includes("Value truncated")]).toEqual([true, true]);
  }
});

test("the status page is told to update itself by server-sent events", async () => {
  const { url } = await serveUi();
  const { body } = await fetch(`${url}/ui/`, { headers: { Accept: "text/event-stream" } });
  const reader = (body ?? new ReadableStream()).getReader();
  expect(new TextDecoder().decode((await reader.read()).value as Uint8Array)).toContain("event: change");
  await reader.cancel();
});

test("the key browser changes keys only if writes are enabled, and detects conflicting edits", async () => {
  const { get, post, v3 } = await serveUi();
  expect((await post("/ui/keys", { key: "a", revision: "0", value: "1" })).status).toBe(403);
  expect(await getValue(v3.api, "a")).toBeUndefined();
  expect(await get("/ui/keys")).toEqual([200, "Keys", expect.not.stringContaining("New key")]);

  const open = await serveUi({ mayWrite: true });
  const saved = await open.post("/ui/keys", { key: "a/b", revision: "0", value: "1\r\n2" });
  expect([saved.status, saved.headers.get("location")]).toEqual([303, "?key=a%2Fb&saved=2"]);
  expect(await getValue(open.v3.api, "a/b")).toBe("1\n2");
  expect(await open.get("/ui/keys")).toEqual([200, "Keys", expect.stringContaining('href="?folder=a%2F"')]);

  // Another client has created the key in the meantime, and its value must not be overwritten.
  const late = await open.post("/ui/keys", { key: "a/b", revision: "0", value: "3" });
  expect([late.status, await late.text()]).toEqual([409, expect.stringContaining("exists already")]);
  expect(await getValue(open.v3.api, "a/b")).toBe("1\n2");
  const revision = String(open.v3.node.machine.kv.revision);
  expect((await open.post("/ui/keys", { key: "a/b", revision, delete: "yes" })).status).toBe(303);
  expect((await open.get("/ui/keys?key=a/b"))[0]).toBe(404);
  expect((await open.get("/ui/keys?key="))[0]).toBe(200);
});

test("the key browser rejects a form with an invalid revision", async () => {
  const { post, v3 } = await serveUi({ mayWrite: true });
  for (const revision of ["Infinity", "1e99", "1.5", "-1", "x"])
    expect((await post("/ui/keys", { key: "a", revision, value: "1" })).status).toBe(400);
  expect(await getValue(v3.api, "a")).toBeUndefined();
});

test("the key browser rejects forms from another origin", async () => {
  const { post, url, v3 } = await serveUi({ mayWrite: true });
  const fields = { key: "a", revision: "0", value: "1" };
  for (const Origin of ["http://evil.example", "null", url.replace("http", "https").replace(/\d+$/, "1")])
    expect((await post("/ui/keys", fields, { Origin })).status).toBe(403);
  expect((await post("/ui/keys", fields, {})).status).toBe(403);
  expect(await getValue(v3.api, "a")).toBeUndefined();
});

test("with auth enabled, the key browser requires sign-in and enforces the user's permissions", async () => {
  const { get, post, url, v3 } = await serveUi({ mayWrite: true });
  await enableAuth(v3.api);
  expect((await get("/ui/keys?folder=a")).slice(0, 2)).toEqual([401, "Sign in"]);
  const wrong = await post("/ui/sign-in", { name: "alice", password: "b", place: "keys" });
  expect([wrong.status, await wrong.text()]).toEqual([401, expect.stringContaining("authentication failed")]);

  const signIn = async (name: string, password: string): Promise<{ Cookie: string; Origin: string }> => {
    const response = await post("/ui/sign-in", { name, password, place: "keys?folder=a" });
    expect([response.status, response.headers.get("location")]).toEqual([303, "keys?folder=a"]);
    const cookie = response.headers.get("set-cookie") ?? "";
    expect(cookie).toMatch(/^quorate-[0-9a-f]+=[^;]+; HttpOnly; SameSite=Strict$/);
    return { Cookie: cookie.split(";")[0] ?? "", Origin: url };
  };
  const alice = await signIn("alice", "a");
  expect((await post("/ui/keys", { key: "a1", revision: "0", value: "1" }, alice)).status).toBe(303);
  const [, , own] = await get("/ui/keys?folder=a", alice);
  expect(own).toContain('href="?key=a1"');
  expect(own).toContain(">1 key that you may read<");
  const [status, title, text] = await get("/ui/keys?key=b", alice);
  expect([status, title]).toEqual([403, "Permission denied"]);
  expect(text).toContain("None of your roles");
  expect((await post("/ui/keys", { key: "b", revision: "0", value: "1" }, alice)).status).toBe(403);
  expect((await get("/ui/keys", await signIn(root.name, root.password)))[1]).toBe("Keys");

  const out = await post("/ui/sign-out", {}, alice);
  expect(out.headers.get("set-cookie")).toContain("Max-Age=0");
  // The form cannot redirect to another site.
  const elsewhere = await post("/ui/sign-in", { ...root, place: "//evil.example" });
  expect(elsewhere.headers.get("location")).toBe("keys");
});

test("the v2 key browser reads and changes keys, keeps TTLs, and enforces v2 auth", async () => {
  const { get, post, node, url } = await serveUi({ mayWrite: true });
  expect((await post("/ui/v2", { key: "/app/one", revision: "0", value: "1" })).status).toBe(303);
  expect((await get("/ui/v2"))[2]).toContain('href="?folder=%2Fapp%2F"');
  expect((await get("/ui/v2?from=/app/"))[2]).toContain('href="?folder=%2Fapp%2F"');
  expect((await get("/ui/v2?folder=/app/"))[2]).toContain('href="?key=%2Fapp%2Fone"');
  expect((await get("/ui/v2?key=/app/one")).slice(0, 2)).toEqual([200, "/app/one"]);
  expect((await post("/ui/v2", { key: "/app/one", revision: "0", value: "2" })).status).toBe(409);

  // A key keeps its TTL after a change.
  await fetch(`${url}/v2/keys/brief?value=1&ttl=100`, { method: "PUT" });
  const revision = String(node.store.index);
  expect((await post("/ui/v2", { key: "/brief", revision, value: "2" })).status).toBe(303);
  expect((await get("/ui/v2?key=/brief"))[2]).toMatch(/<dt>Expires in<\/dt><dd>(100|9\d) s/);

  const json = { "Content-Type": "application/json" };
  const user = JSON.stringify({ user: "root", password: "r" });
  await fetch(`${url}/v2/auth/users/root`, { method: "PUT", headers: json, body: user });
  const basic = { Authorization: `Basic ${btoa("root:r")}` };
  await fetch(`${url}/v2/auth/enable`, { method: "PUT" });
  await fetch(`${url}/v2/auth/roles/guest`, { method: "DELETE", headers: basic });
  const rejected = await fetch(`${url}/ui/v2?key=/app/one`);
  expect([rejected.status, rejected.headers.get("www-authenticate")]).toEqual([
    401,
    'Basic realm="v2 keys", charset="UTF-8"',
  ]);
  expect((await get("/ui/v2?key=/app/one", basic)).slice(0, 2)).toEqual([200, "/app/one"]);
  expect((await get("/ui/keys"))[2]).toContain('href="v2"');
});

test("the v2 key browser normalizes .. in paths, so internal and forbidden keys stay hidden", async () => {
  const { get, post, node, url } = await serveUi({ mayWrite: true });
  expect((await get("/ui/v2?key=/../0/version"))[0]).toBe(404);
  expect((await get("/ui/v2?folder=/../0/"))[2]).not.toContain("members");
  for (const key of ["/../0/version", "/a/../b", "c"])
    expect((await post("/ui/v2", { key, revision: "0", value: "1" })).status).toBe(303);
  expect(node.proposed).toEqual(["PUT /1/0/version", "PUT /1/b", "PUT /1/c"]);

  const put = (path: string, value: unknown): Promise<Response> =>
    fetch(`${url}/v2/auth/${path}`, { method: "PUT", body: JSON.stringify(value) });
  await put("roles/guest", { role: "guest", permissions: { kv: { read: ["/a/*"] } } });
  await put("users/root", { user: "root", password: "r" });
  await put("enable", {});
  expect((await get("/ui/v2?key=/a/b"))[0]).toBe(404);
  expect((await get("/ui/v2?folder=/a/"))[0]).toBe(200);
  expect((await get("/ui/v2?key=/a/../b"))[0]).toBe(401);
});

test("over HTTP/2 a page's forms pass the origin check", async () => {
  const { api } = await serveUi({ mayWrite: true });
  const { address } = await serve({ fallback: api.listener });
  const url = `http://${address}`;
  const session = connectHttp2(url);
  onTestFinished(() => session.destroy());
  const signOutFrom = async (origin: string): Promise<unknown> => {
    const stream = session.request({ ":method": "POST", ":path": "/ui/sign-out", origin });
    stream.resume().end();
    const [head] = (await once(stream, "response")) as [Record<string, unknown>];
    return head[":status"];
  };
  expect([await signOutFrom(url), await signOutFrom("http://evil.example")]).toEqual([303, 403]);
});

test("the host whitelist, CORS and --enable-v2 also apply to the UI pages", async () => {
  const { url } = await serveUi({}, { hostWhitelist: ["good.example"], cors: ["http://a.example:80"] });
  expect((await fetch(`${url}/ui/`)).status).toBe(421);
  const allowed = await serveUi({}, { cors: ["http://a.example:80"], enableV2: false });
  const from = (Origin: string): Promise<Response> => fetch(`${allowed.url}/ui/`, { headers: { Origin } });
  expect((await from("http://a.example:80")).headers.get("access-control-allow-origin")).toBe(
    "http://a.example:80",
  );
  expect((await from("http://b.example:80")).headers.get("access-control-allow-origin")).toBeNull();
  expect((await fetch(`${allowed.url}/ui/v2`)).status).toBe(404);
});

test("a page grows in proportion to its key, and a very long key is rejected", async () => {
  const { get } = await serveUi();
  const size = async (slashes: number): Promise<number> =>
    (await get(`/ui/keys?key=${"/".repeat(slashes)}`))[2].length;
  expect(await size(500)).toBeLessThan(2.1 * (await size(250)));
  for (const page of ["keys?key", "keys?folder", "keys?from", "v2?key"])
    expect((await get(`/ui/${page}=${"/".repeat(5000)}`))[0]).toBe(414);
});

test("a listing shows only the start of a very long key", async () => {
  const { get, v3 } = await serveUi();
  await callUnary(v3.api, PUT, { key: Buffer.alloc(100_000, "k") });
  const [, , page] = await get("/ui/keys");
  expect(page.length).toBeLessThan(10_000);
  expect(page).toContain("kkk…");
});

test("a failed assertion in a page answers 500", async () => {
  const { get, node } = await serveUi();
  node.store.get = () => must<never>(undefined, () => "a planted bug");
  expect((await get("/ui/v2"))[0]).toBe(500);
});

test("a browser at / gets the status page, and other clients get etcd's 404", async () => {
  const { get } = await serveUi();
  expect((await get("/"))[1]).toMatch(/^Healthy/);
  expect(await get("/", { Accept: "*/*" })).toEqual([404, "", "404 page not found\n"]);
});

test("the 404 page finds its style sheet at any depth", async () => {
  const { get, url } = await serveUi();
  for (const path of ["/ui/x", "/ui/keys/plain", `/ui${"/x".repeat(30)}`]) {
    const [status, title, text] = await get(path);
    const [, style = ""] = /rel="stylesheet" href="([^"]+)"/.exec(text) ?? [];
    const [styleStatus] = await get(new URL(style, url + path).pathname);
    expect([status, title, styleStatus]).toEqual([404, "Page not found", 200]);
  }
});

test("the charts show activity from before the page was opened", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const { get, v3 } = await serveUi();
  await callUnary(v3.api, PUT, { key: Buffer.from("k") });
  vi.advanceTimersByTime(2000);
  vi.useRealTimers();
  expect((await get("/ui/"))[2]).toContain("Writes <b>0.5/s</b>");
});
