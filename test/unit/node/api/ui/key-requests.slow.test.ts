/** The key browser's forms and listings, for both APIs. test/release/browser has the cases that need a browser. */

import { describe, expect, test } from "vitest";
import { Permission_Type } from "#etcd-api/proto/gen/auth_pb.ts";
import { ApiError } from "#node/replica/api-error.ts";
import { callUnary } from "#test/unit/node/api/v3/support/calls.ts";
import { GRANT_PERMISSION, GRANT_ROLE, ROLE_ADD, USER_ADD } from "#test/unit/node/api/v3/support/methods.ts";
import { bytes, enableAuth, getValue, openApi } from "#test/unit/node/api/v3/support/open.ts";
import { extractRows, putKey, type Served, serveUi } from "./support/serve-ui.ts";

type Headers = Readonly<Record<string, string>>;

const getLocation = (response: Response): string => response.headers.get("location") ?? "none";
const getField = (page: string, name: string): string =>
  new RegExp(`name="${name}" value="([^"]*)`).exec(page)?.[1] ?? "none";
const findLink = (page: string, label: string): string | undefined =>
  new RegExp(`href="([^"]+)">${label}<`).exec(page)?.[1]?.replaceAll("&amp;", "&");
const listNames = (page: string): string[] => extractRows(page).map((row) => row.split(" ")[0] ?? "");

/** Returns the status of a failed form, its banner's title and the text in its field. */
async function describeFailure(response: Response): Promise<unknown[]> {
  const page = await response.text();
  return [response.status, /<strong>(Not [^<]*)/.exec(page)?.[1], /<textarea[^>]*>\n([^<]*)/.exec(page)?.[1]];
}

async function signIn({ post, url }: Served, name: string, password: string): Promise<Headers> {
  const response = await post("/ui/sign-in", { name, password });
  return { Cookie: response.headers.get("set-cookie")?.split(";")[0] ?? "", Origin: url };
}

describe.for(["keys", "v2"] as const)("/ui/%s", (api) => {
  const path = `/ui/${api}`;

  /** `put` writes as another client, and returns the key's revision. */
  async function serveKeys(mayWrite = true) {
    const served = await serveUi({ mayWrite });
    const { url, v3, node } = served;
    const getRevision = (): number => (api === "v2" ? node.store.index : v3.node.machine.kv.revision);
    const put = async (key: string, value: string): Promise<string> => {
      const body = Array.from(bytes(value), (byte) => `%${byte.toString(16).padStart(2, "0")}`).join("");
      const headers = { "Content-Type": "application/x-www-form-urlencoded" };
      if (api === "keys") await putKey(v3, key, value);
      else await fetch(`${url}/v2/keys${key}`, { method: "PUT", headers, body: `value=${body}` });
      return String(getRevision());
    };
    const read = async (key: string): Promise<string | undefined> => {
      if (api === "keys") return getValue(v3.api, key);
      const response = await fetch(`${url}/v2/keys${encodeURI(key)}`);
      return ((await response.json()) as { node?: { value: string } }).node?.value;
    };
    return { ...served, getRevision, put, read };
  }

  test.for([
    ["create", { key: "/new", revision: "0", value: "2" }, "Saved"],
    ["save", { key: "/old", value: "2" }, "Saved"],
    ["delete", { key: "/old", delete: "yes" }, "Deleted"],
  ] as const)("the form to %s a key works once, however often it is sent", async ([, fields, title]) => {
    const { get, post, put, getRevision } = await serveKeys();
    const revision = await put("/old", "1");
    const send = (): Promise<Response> => post(path, { revision, ...fields });
    const responses = [...(await Promise.all([send(), send()])), await send()];
    expect(getRevision()).toBe(Number(revision) + 1);
    for (const response of responses)
      expect((await get(path + getLocation(response)))[2]).toContain(`<strong>${title}</strong>`);
  });

  test("a conflict keeps the typed text beside the stored value, and the next save replaces that value", async () => {
    const { get, post, put, read } = await serveKeys();
    const revision = await put("/k", "first");
    await put("/k", "theirs");
    const late = await post(path, { key: "/k", revision, value: "mine" });
    const page = await late.clone().text();
    expect(await describeFailure(late)).toEqual([409, "Not saved", "mine"]);
    expect([page.includes("theirs</pre>"), await read("/k")]).toEqual([true, "theirs"]);
    const saved = await post(path, { key: "/k", revision: getField(page, "revision"), value: "mine" });
    expect(await read("/k")).toBe("mine");
    await put("/k", "later");
    expect((await get(path + getLocation(saved)))[2]).toContain("Saved, and changed since");
  });

  test("a key that was changed is not deleted, one that exists is not created, and a deleted one keeps its text", async () => {
    const { post, put, read } = await serveKeys();
    const old = await put("/k", "first");
    const revision = await put("/k", "theirs");
    const send = async (fields: Headers): Promise<unknown[]> =>
      describeFailure(await post(path, { key: "/k", ...fields }));
    expect(await send({ revision: old, delete: "yes" })).toEqual([409, "Not deleted", undefined]);
    expect((await send({ revision: "0", delete: "yes" }))[0]).toBe(400);
    expect(await send({ revision: "0", value: "mine" })).toEqual([409, "Not saved", "mine"]);
    expect(await read("/k")).toBe("theirs");
    await send({ revision, delete: "yes" });
    expect(await send({ revision, value: "mine" })).toEqual([409, "Not saved", "mine"]);
  });

  test("the form keeps its text without a leader, with a key that is too long, and on a read-only member", async () => {
    const fields = { key: "/k", revision: "0", value: "mine" };
    const { post, node, read } = await serveKeys();
    expect(await describeFailure(await post(path, { ...fields, key: "k".repeat(5000) }))).toEqual([
      400,
      "Not saved",
      "mine",
    ]);
    node.leader = 0n;
    expect(await describeFailure(await post(path, fields))).toEqual([503, "Not saved", "mine"]);
    expect(await read("/k")).toBeUndefined();
    expect(await describeFailure(await (await serveKeys(false)).post(path, fields))).toEqual([
      403,
      "Not saved",
      "mine",
    ]);
  });

  test("without a valid sign-in, the form keeps its text, and then signs in and saves in one step", async () => {
    const { get, post, v3, url, getRevision } = await serveKeys();
    await enableAuth(v3.api);
    const before = getRevision();
    const fields = { key: "/k", revision: "0", value: "mine" };
    for (const [more, status] of [
      [{}, 401],
      [{ name: "root", password: "wrong" }, 401],
      [{ name: "alice", password: "a" }, 403],
    ] as const) {
      const response = await post(path, { ...fields, ...more });
      expect(await response.clone().text()).toContain("Sign in and save");
      expect(await describeFailure(response)).toEqual([status, "Not saved", "mine"]);
    }
    expect(getRevision()).toBe(before);
    const saved = await post(path, { ...fields, name: "root", password: "r" });
    const session = { Cookie: saved.headers.get("set-cookie")?.split(";")[0] ?? "", Origin: url };
    expect((await get(path + getLocation(saved), session))[2]).toContain("mine</pre>");
    const deletion = await post(path, { key: "/k", revision: String(getRevision()), delete: "yes" });
    expect(getField(await deletion.clone().text(), "place")).toBe(`${api}?key=%2Fk`);
    expect(await describeFailure(deletion)).toEqual([401, "Not deleted", undefined]);
  });

  test("a backslash in a typed key or filter is a backslash", async () => {
    const { get, post, read } = await serveKeys();
    const key = String.raw`/new/C:\temp\new\x86`;
    const saved = await post(path, { key, offered: "/new/", revision: "0", value: "1" });
    expect(await read(key)).toBe("1");
    const [, title, page] = await get(path + getLocation(saved));
    expect(title).toBe(key);
    const [, , filtered] = await get(
      `${path}?folder=/new/&prefix=${encodeURIComponent(String.raw`/new/C:\t`)}`,
    );
    expect(listNames(filtered)).toEqual([String.raw`C:\temp\new\x86`]);
    expect(getField(filtered, "prefix")).toBe(String.raw`/new/C:\t`);
    await post(path, { key: getField(page, "key"), revision: getField(page, "revision"), value: "2" });
    expect(await read(key)).toBe("2");
  });

  test.for([
    ["a long text", "x".repeat(100_000)],
    // The v2 API only stores valid UTF-8.
    ["a binary value", (api === "v2" ? "\0\x01" : "\0\xff").repeat(2000)],
  ] as const)("%s has a notice above it, and a download of all its bytes", async ([, value]) => {
    const { get, put, url } = await serveKeys();
    await put("/a/b.bin", value);
    const [, , page] = await get(`${path}?key=/a/b.bin`);
    expect(page).toMatch(/Value truncated.*<pre/s);
    const download = await fetch(`${url}${path}${findLink(page, "Download the whole value")}`);
    expect(download.headers.get("content-disposition")).toBe('attachment; filename="b.bin"');
    expect(Buffer.from(await download.arrayBuffer()).equals(bytes(value))).toBe(true);
  });

  test("a filter shows whole names", async () => {
    const { get, put } = await serveKeys();
    for (const key of ["/app/greeting", "/app/greeters/a", "/app/other"]) await put(key, "v");
    expect(listNames((await get(`${path}?prefix=/app/greet`))[2])).toEqual(["greeters/", "greeting"]);
  });

  test("each page of a listing has its position, and leads back to the one before", async () => {
    const { get, put } = await serveKeys();
    for (let at = 100; at < 220; at++) await put(`/k${at}`, "v");
    let [, , page] = await get(path);
    const turn = async (label: string): Promise<unknown[]> => {
      [, , page] = await get(`${path}${findLink(page, label)}`);
      return [/Keys (\d+ to \d+ of \d+)/.exec(page)?.[1], listNames(page)[0]?.replace("/", "")];
    };
    expect(await turn("Next page")).toEqual(["51 to 100 of 120", "k150"]);
    expect(await turn("Next page")).toEqual(["101 to 120 of 120", "k200"]);
    expect(await turn("Previous page")).toEqual(["51 to 100 of 120", "k150"]);
    expect(await turn("Previous page")).toEqual(["1 to 50 of 120", "k100"]);
    expect([findLink(page, "Previous page"), findLink(page, "First page")]).toEqual([undefined, undefined]);
    await turn("Next page");
    expect(await turn("First page")).toEqual(["1 to 50 of 120", "k100"]);
  });
});

test("a v2 write that times out or hits a directory keeps its text, and says why", async () => {
  const { post, node } = await serveUi({ mayWrite: true });
  await post("/ui/v2", { key: "/file", revision: "0", value: "1" });
  const below = await post("/ui/v2", { key: "/file/k", revision: "0", value: "mine" });
  expect(await below.clone().text()).toContain("Not a directory: /file");
  expect(await describeFailure(below)).toEqual([400, "Not saved", "mine"]);
  node.failure = new ApiError("timeout", "etcdserver: request timed out");
  const late = await post("/ui/v2", { key: "/k", revision: "0", value: "mine" });
  expect(await describeFailure(late)).toEqual([503, "Not saved yet", "mine"]);
});

test("a v3 user sees the keys of all their ranges, and only the buttons that they may use", async () => {
  const served = await serveUi({ mayWrite: true });
  const { get, v3 } = served;
  for (const key of ["/app/a", "/app/b", "/app/c", "/app/d", "/app/e", "/own/x", "/secret", "/write"])
    await putKey(v3, key, "v");
  await callUnary(v3.api, USER_ADD, { name: "bob", password: "b" });
  await callUnary(v3.api, ROLE_ADD, { name: "some" });
  await callUnary(v3.api, GRANT_ROLE, { user: "bob", role: "some" });
  for (const [permType, key, rangeEnd] of [
    [Permission_Type.READ, "/app/b", "/app/e"],
    [Permission_Type.READ, "/app/c", ""],
    [Permission_Type.READWRITE, "/own/", "/own0"],
    [Permission_Type.WRITE, "/write", ""],
  ] as const)
    await callUnary(v3.api, GRANT_PERMISSION, {
      name: "some",
      perm: { permType, key: bytes(key), rangeEnd: bytes(rangeEnd) },
    });
  await enableAuth(v3.api);
  const bob = await signIn(served, "bob", "b");
  const open = async (query: string, session = bob): Promise<string> =>
    (await get(`/ui/keys?${query}`, session))[2];
  expect(extractRows(await open(""))).toEqual(["/app/ 3 keys", "/own/ 1 key"]);
  expect(listNames(await open("folder=/app/"))).toEqual(["b", "c", "d"]);
  const listButtons = async (query: string): Promise<unknown> =>
    (await open(query)).match(/New key|>Edit<|Delete this|Create this/g);
  for (const query of ["folder=/app/", "key=/app/b", "key=/app/bb", "folder=/w"])
    expect(await listButtons(query)).toBeNull();
  expect(await listButtons("folder=/own/")).toEqual(["New key"]);
  expect(await listButtons("key=/own/x")).toEqual([">Edit<", "Delete this"]);
  expect((await get("/ui/keys?key=/secret&download", bob))[0]).toBe(403);
  // The token decides, and not the name beside it.
  const renamed = { Cookie: bob["Cookie"]?.replace("=bob", "=root") ?? "" };
  expect(listNames(await open("", renamed))).toEqual(["/app/", "/own/"]);
  expect((await get("/ui/v2", renamed))[0]).toBe(403);
});

test("a v2 user sees their keys, and only the buttons that they may use", async () => {
  const { get, url } = await serveUi({ mayWrite: true });
  const put = (path: string, value: unknown = {}): Promise<Response> =>
    fetch(`${url}/v2/${path}`, { method: "PUT", body: JSON.stringify(value) });
  for (const key of ["app/own/x", "app/shared", "app/secret", "other/y"]) await put(`keys/${key}?value=v`);
  const kv = { read: ["/app/own/*", "/app/shared"], write: ["/app/own/*"] };
  await put("auth/roles/some", { role: "some", permissions: { kv } });
  await put("auth/roles/guest", { role: "guest" });
  await put("auth/users/bob", { user: "bob", password: "b", roles: ["some"] });
  await put("auth/users/root", { user: "root", password: "r" });
  await put("auth/enable");
  const open = async (query: string, password = "b"): Promise<string> =>
    (await get(`/ui/v2?${query}`, { Authorization: `Basic ${btoa(`bob:${password}`)}` }))[2];
  expect(listNames(await open(""))).toEqual(["/app/"]);
  expect(listNames(await open("folder=/app/"))).toEqual(["own/", "shared"]);
  expect(listNames(await open("folder=/other/"))).toEqual([]);
  expect(await open("key=/app/shared")).not.toMatch(/>Edit<|Delete this/);
  expect(await open("key=/app/own/x")).toMatch(/>Edit<.*Delete this/s);
  expect(await open("folder=/app/", "wrong")).toContain("The password is wrong");
});

test("once v3 users are enabled, the v2 keys need root, and their page warns that the v2 API is still open", async () => {
  const served = await serveUi({ mayWrite: true });
  const { get, post, v3 } = served;
  await post("/ui/v2", { key: "/k", revision: "0", value: "1" });
  expect((await get("/ui/v2"))[2]).not.toContain("needs no password");
  await enableAuth(v3.api);
  for (const query of ["", "?key=/k", "?key=/k&download"])
    expect((await get(`/ui/v2${query}`)).slice(0, 2)).toEqual([401, "Sign in"]);
  expect((await get("/ui/v2", await signIn(served, "alice", "a")))[0]).toBe(403);
  expect(getLocation(await post("/ui/sign-in", { name: "root", password: "r", place: "v2?key=/k" }))).toBe(
    "v2?key=/k",
  );
  const [status, , page] = await get("/ui/v2?key=/k", await signIn(served, "root", "r"));
  expect([status, page.includes("The v2 API needs no password")]).toEqual([200, true]);

  // The role `guest` keeps the API open after the v2 users are enabled.
  await fetch(`${served.url}/v2/auth/users/root`, { method: "PUT", body: '{"user":"root","password":"2"}' });
  await fetch(`${served.url}/v2/auth/enable`, { method: "PUT" });
  expect((await get("/ui/v2"))[0]).toBe(401);
  expect((await get("/ui/v2", await signIn(served, "root", "r")))[2]).toContain("needs no password");
});

test("a JWT from before a change of the roles counts as an expired sign-in", async () => {
  const jwt = {
    sign: (username: string, revision: number) => Promise.resolve(`${username}.${revision}`),
    resolveToken: (token: string) => ({ username: "root", authRevision: Number(token.split(".")[1]) }),
  };
  const served = await serveUi({ mayWrite: true }, {}, openApi({ tokens: { simple: undefined, jwt } }));
  const { node, api } = served.v3;
  await enableAuth(api);
  const session = await signIn(served, "root", "r");
  expect((await served.get("/ui/v2", session))[0]).toBe(200);
  node.applyNow("authRoleAdd", { name: "other" }, node.machine.auth.createCaller("root"));
  for (const path of ["/ui/keys", "/ui/v2"]) {
    const response = await served.post(path, { key: "/k", revision: "0", value: "mine" }, session);
    expect(await describeFailure(response)).toEqual([401, "Not saved", "mine"]);
  }
});

test("signing in and out twice works both times", async () => {
  const served = await serveUi();
  await enableAuth(served.v3.api);
  for (const session of await Promise.all([signIn(served, "root", "r"), signIn(served, "root", "r")])) {
    expect((await served.get("/ui/keys", session))[0]).toBe(200);
    for (const headers of [session, { Origin: served.url }]) {
      const out = await served.post("/ui/sign-out", {}, headers);
      expect((await served.get(`/ui/${getLocation(out)}`))[2]).toContain("Signed out");
    }
  }
});
