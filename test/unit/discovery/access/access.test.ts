/** Keys, the event log and the admin API. test/release/guides/service-keys.md runs the real clients. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseKeys } from "#discovery/access/key-file.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import type { TokenList } from "#discovery-api/messages/admin-api.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { fakeConnection, form } from "../http/harness.ts";
import { openServer } from "../http/socket.ts";
import { HOUR_MS } from "../support/make.ts";
import { V3TestClient } from "../v3/client.ts";

const TEAM = "team-secret-0123456789";
const ADMIN = "admin-secret-0123456789";
const OTHER = "other-secret-0123456789";
const CUSTOM = "/v2/keys/discovery/hidden-name";

async function open() {
  const folder = createTemporaryFolder();
  const newKeyFile = join(folder, "new");
  const adminKeyFile = join(folder, "admin");
  writeFileSync(newKeyFile, `# teams\r\nteam-a ${TEAM} # since May\r\n`);
  writeFileSync(adminKeyFile, `ops ${ADMIN}`);
  const server = await openServer({
    access: { newKeyFile, adminKeyFile, requireOwnerKey: true },
    tokenTtlMs: HOUR_MS,
    allowedDomains: ["example.com"],
  });
  const send = async (method: string, path: string, key = "") =>
    server.app.request(path, { method, headers: { Authorization: `Bearer ${key}` } });
  return {
    ...server,
    newKeyFile,
    send,
    status: async (...args: Parameters<typeof send>) => (await send(...args)).status,
    list: async (query: string) =>
      (await (await send("GET", `/admin/tokens?${query}`, ADMIN)).json()) as TokenList,
    register: (path: string, name: string, n: number) =>
      server.put(`${path}/a${n}`, `${name}=http://10.0.0.${n}:2380`, fakeConnection(`10.0.0.${n}`)),
    create: async (query = "") => {
      const response = await send("POST", `/new?${query}`, TEAM);
      return { path: new URL(await response.text()).pathname, owner: getOwnerKey(response) };
    },
  };
}

function getOwnerKey({ headers }: Response): string {
  return headers.get("x-quorate-owner-key") ?? "";
}

test("no route creates a token without a key", async () => {
  const { status, url, list } = await open();
  for (const key of ["", OTHER, ADMIN, TEAM.slice(0, -1)]) {
    for (const method of ["GET", "PUT", "POST"])
      expect(await status(method, `//new/?key=${TEAM}`, key)).toBe(401);
    expect(await status("PUT", `${CUSTOM}/_config/size?value=3`, key)).toBe(401);
  }
  await expect(new V3TestClient(url).put("/_etcd/registry/x/_config/size", "3")).rejects.toThrow(
    "--user NAME:KEY",
  );
  expect(await list("")).toEqual({ tokens: [] });
});

test("a key is accepted in HTTP basic authentication and in the form", async () => {
  const { app, list } = await open();
  for (const pair of [`anybody:${TEAM}`, `${TEAM}:`])
    await app.request("/new", { headers: { Authorization: `basic ${btoa(pair)}` } });
  for (const key of [TEAM, `team-a ${TEAM}`])
    await app.request("/new", { method: "POST", body: form({ key }) });
  expect((await list("created-by=team-a")).tokens).toHaveLength(4);
});

test("a bearer token may be a whole line of the key file, as in the form", async () => {
  const { send, status } = await open();
  expect(await status("GET", "/admin/tokens", `ops ${ADMIN}`)).toBe(200);
  const wrong = await send("GET", "/admin/tokens", `ops ${OTHER}`);
  expect(await wrong.text()).toContain("the given key is not valid");
});

test("a changed key file applies at once, and only its valid lines count", async () => {
  const { status, newKeyFile, logged } = await open();
  const statusesWith = async (content: string) => {
    writeFileSync(newKeyFile, content);
    await nextTurn();
    return [await status("GET", "/new", TEAM), await status("GET", "/new", OTHER)];
  };
  expect(await statusesWith(`team-b ${OTHER}`)).toEqual([401, 200]);
  expect(await statusesWith(TEAM)).toEqual([401, 401]);
  expect(await statusesWith(`${OTHER}\nteam-a ${TEAM}`)).toEqual([200, 401]);
  expect(await statusesWith("")).toEqual([401, 401]);
  expect(logged.join("")).toContain("line 1: expected NAME KEY");
  expect(logged.join("")).not.toContain("secret");
});

test("without its key file, the service accepts no key, and still needs one", async () => {
  const { status, newKeyFile } = await open();
  stopClock("Date");
  rmSync(newKeyFile);
  vi.advanceTimersByTime(60_000);
  for (const key of [TEAM, ""]) expect(await status("GET", "/new", key)).toBe(401);
});

test.each([
  ["a short", "line 1: expected a key of 16"],
  [`\na: ${TEAM}`, "line 2: expected a name"],
  [`team a ${TEAM}`, "expected NAME KEY"],
  [`a ${TEAM}\nb ${TEAM}`, "the same key"],
])("the key file %j is rejected", (content, message) => {
  expect(() => parseKeys("keys", content)).toThrow(message);
});

test("only the owner or an admin can delete, and only the owner key's hash is stored", async () => {
  const { create, register, status, discovery } = await open();
  const { path, owner } = await create();
  const other = await create();
  await register(path, "a", 1);
  expect(JSON.stringify(await discovery.tokens.find(path.slice(1) as Token))).not.toContain(owner);
  for (const target of [`${path}/a1`, path]) {
    for (const key of ["", TEAM, other.owner]) expect(await status("DELETE", target, key)).toBe(401);
    expect(await status("DELETE", target, owner)).toBe(200);
  }
  expect(await status("DELETE", other.path, ADMIN)).toBe(200);
});

test("a custom token gets an owner key only on creation, and a recreated one rejects the old key", async () => {
  const { send, status, discovery } = await open();
  const create = async () => getOwnerKey(await send("PUT", `${CUSTOM}/_config/size?value=3`, TEAM));
  const first = await create();
  expect(await create()).toBe("");
  expect(await status("DELETE", CUSTOM, first)).toBe(200);
  await discovery.createCustom("discovery/hidden-name" as Token, { size: 3 });
  expect(await create()).toBe("");
  expect(await status("DELETE", CUSTOM, first)).toBe(401);
  expect(await status("DELETE", "/admin/tokens/discovery%2Fhidden-name", ADMIN)).toBe(200);
});

test("each event is logged once, without secrets", async () => {
  const { create, register, put, send, logged, clock } = await open();
  const { path, owner } = await create("size=2&label=blue");
  for (const n of [1, 1, 2]) await register(path, "a", n);
  await put(`${path}/a3`, `c=http://a.${path.slice(1).toUpperCase()}.example/${CUSTOM}`);
  for (const key of [OTHER, owner]) await send("DELETE", `${path}/a1`, key);
  await send("PATCH", `/admin/tokens${path}?extend=1h`, ADMIN);
  for (const n of [1, 2, 3]) await register(path, `m${n}`, n);
  await send("DELETE", `/admin/tokens${path}`, ADMIN);
  for (const key of [OTHER, TEAM]) await send("GET", "/new?label=a+b", key);
  for (const hours of [0, 0, 1]) {
    clock.now += hours * HOUR_MS;
    await send("PUT", `${CUSTOM}/_config/size?value=3`, TEAM);
  }
  const token = hashToken(path.slice(1) as Token);
  expect(
    logged
      .filter((line) => line.includes("discovery/service/event-log"))
      .map((line): unknown => JSON.parse(line)),
  ).toMatchObject([
    { msg: "token created", level: "info", token, label: "blue", "key-name": "team-a", size: 2 },
    { msg: "member registered", token, label: "blue", name: "a" },
    { msg: "registration refused", token, "remote-addr": "10.0.0.2", code: "name_taken" },
    { msg: "registration refused", code: "value_malformed" },
    { msg: "deletion refused", token },
    { msg: "member deleted", name: "a" },
    { msg: "token extended", "key-name": "ops" },
    { msg: "member registered", registered: 1 },
    { msg: "member registered", registered: 2 },
    { msg: "token complete", token },
    { msg: "member registered", role: "proxy" },
    { msg: "token deleted", "key-name": "ops" },
    { msg: "key refused" },
    { msg: "token refused", code: "bad_label" },
    { msg: "token created" },
    { msg: "token expired" },
    { msg: "token created" },
  ]);
  expect(logged.join("")).not.toMatch(/secret|hidden-name|[0-9a-f]{32}/i);
});

test("the admin API needs an admin key, and is off without a key file", async () => {
  for (const kind of ["none", "team", "owner"] as const) {
    // An address may send only a few wrong keys.
    const { create, status } = await open();
    const { path, owner } = await create();
    const key = { none: "", team: TEAM, owner }[kind];
    expect(await status("GET", "/admin/tokens", key)).toBe(401);
    for (const method of ["GET", "PATCH", "DELETE"])
      expect(await status(method, `/admin/tokens${path}`, key)).toBe(401);
  }
  expect((await (await openServer()).app.request("/admin/tokens")).status).toBe(403);
});

test("the operator frees a domain whose token was lost", async () => {
  const { create, list, send, status } = await open();
  for (const query of ["", "domain=a.example.com", "domain=b.example.com"]) await create(query);
  const claim = () => send("POST", "/new?domain=a.example.com", TEAM);
  expect(await (await claim()).text()).toContain("quorate token list --domain a.example.com");
  expect((await list("domain=!")).tokens).toEqual([]);
  const { tokens } = await list("domain=A.example.com.");
  expect(tokens).toHaveLength(1);
  expect(await status("DELETE", `/admin/tokens/${tokens[0]?.token}`, ADMIN)).toBe(200);
  expect((await claim()).status).toBe(200);
});

test("the admin list filters tokens and shows their problems, and the metrics count tokens by state", async () => {
  const { create, register, list, clock, send } = await open();
  const done = await create("size=1&label=done");
  await register(done.path, "a", 1);
  clock.now += HOUR_MS / 2;
  const { path } = await create("label=stuck");
  for (const n of [1, 2]) await register(path, "a", n);
  const stuck = [
    { label: "stuck", problem: expect.stringMatching(/^rejected 10.0.0.2: the name "a" is taken by /) },
  ];
  for (const query of [
    "label=stuck",
    "state=waiting",
    "refused=true",
    "newer-than=1m",
    `hash=${hashToken(path.slice(1) as Token)}`,
  ])
    expect((await list(query)).tokens).toMatchObject(stuck);
  for (const query of ["state=complete", "older-than=1m"])
    expect((await list(query)).tokens).toMatchObject([{ label: "done" }]);
  for (const query of ["label=", "hash=", "created-by=ops"]) expect((await list(query)).tokens).toEqual([]);
  const counts = async () => (await (await send("GET", "/metrics")).text()).match(/(?<=^quorate_tokens).*/gm);
  expect(await counts()).toEqual(['{state="waiting"} 1', '{state="complete"} 1']);
  await send("DELETE", done.path, ADMIN);
  expect(await counts()).toEqual(['{state="waiting"} 1', '{state="complete"} 0']);
  clock.now += HOUR_MS;
  expect((await list("")).tokens).toEqual([]);
});

test("paging through the admin list returns each token once, even if the cursor's token is deleted", async () => {
  const { discovery, list } = await open();
  const created = await Promise.all(Array.from({ length: 450 }, () => discovery.create({ size: 3 })));
  const first = await list("limit=230");
  await discovery.deleteToken(first.tokens[229]?.token as Token);
  const second = await list(`limit=230&cursor=${first.next}`);
  expect(second.next).toBeUndefined();
  expect([...first.tokens, ...second.tokens].map(({ token }) => token).toSorted()).toEqual(
    created.map(({ token }) => token).toSorted(),
  );
});

test("extending a token is stored, and also applies to a long poll in progress", async () => {
  const { create, discovery, clock, list } = await open();
  const token = (await create()).path.slice(1) as Token;
  const poll = discovery.wait({
    token,
    id: undefined,
    waitIndex: 0,
    timeoutMs: 300,
    signal: new AbortController().signal,
  });
  await discovery.tokens.find(token);
  await discovery.extend(token, HOUR_MS);
  clock.now += HOUR_MS;
  expect(await poll).toMatchObject({ type: "quiet" });
  expect((await list("")).tokens).toMatchObject([
    { expires_at: new Date(clock.now + HOUR_MS).toISOString() },
  ]);
});

test("the admin API rejects bad parameters with 400, and never with a 5xx", async () => {
  const { create, status } = await open();
  const { path } = await create();
  for (const query of ["lable=a", "state=x", "limit=501", "cursor=!", "label=a&label=b"])
    expect(await status("GET", `/admin/tokens?${query}`, ADMIN)).toBe(400);
  for (const query of ["", "extend=-1h", "extend=3650d"])
    expect(await status("PATCH", `/admin/tokens${path}?${query}`, ADMIN)).toBe(400);
  const start = fc.constantFrom("/", "/%", "?", "?cursor=", "?cursor=L", "?older-than=", "?__proto__=");
  await fc.assert(
    fc.property(start, fc.string(), async (head, tail) => {
      expect(await status("GET", `/admin/tokens${head}${tail}`, ADMIN)).toBeLessThan(500);
    }),
  );
});

test("a rejected request cannot write its whole body to the log", async () => {
  const { status, logged } = await open();
  expect(await status("POST", `/new?domain=${"z".repeat(10_000)}`, TEAM)).toBe(400);
  expect(logged.find((line) => line.includes("token refused"))?.length).toBeLessThan(2000);
});

test.each([
  ["GET", "/admin/tokens"],
  ["DELETE", ""],
])(
  "guessing an admin key with %s %s/TOKEN is slowed, but an owner key still works",
  async (method, folder) => {
    const { create, status, send } = await open();
    const { path } = await create();
    const other = await create();
    vi.useFakeTimers({ toFake: ["performance"] });
    onTestFinished(() => void vi.useRealTimers());
    const guesses = await Promise.all(Array.from({ length: 7 }, () => status(method, folder + path, OTHER)));
    expect(guesses.toSorted((a, b) => a - b)).toEqual([401, 401, 401, 401, 401, 429, 429]);
    expect((await send(method, folder + path, ADMIN)).headers.get("retry-after")).toBe("12");
    expect(await status("DELETE", other.path, other.owner)).toBe(200);
    vi.advanceTimersByTime(12_000);
    expect(await status(method, folder + path, ADMIN)).toBe(200);
  },
);
