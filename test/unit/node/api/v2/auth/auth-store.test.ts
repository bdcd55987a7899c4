/** The stored form of users and roles, and the handling of failed proposals. */
import { expect, test } from "vitest";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { ApiError } from "#node/replica/api-error.ts";
import { createOneMemberNode, type OneMemberNode } from "#test/support/one-member-node.ts";
import { openPasswords } from "#test/unit/node/api/support/passwords.ts";
import { serveApi } from "../support/serve.ts";

const put = (url: string, path: string, body?: unknown): Promise<Response> =>
  fetch(`${url}/v2/auth/${path}`, {
    method: "PUT",
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });

const readValue = (node: OneMemberNode, path: string): string | undefined => {
  const found = node.store.get(path, false, false, 0n);
  return found instanceof V2Error ? undefined : found.node.value;
};

test("v2 auth changes propose the same Raft requests as etcd", async () => {
  const { url, node } = await serveApi();
  await put(url, "users/bob", { user: "bob", password: "b" });
  await put(url, "roles/r", { role: "r", permissions: { kv: { read: ["/<a>"] } } });
  await fetch(`${url}/v2/auth/roles/r`, { method: "DELETE" });
  expect(node.proposed).toEqual([
    "QGET /2/users/bob",
    "PUT /2",
    "PUT /2/users/",
    "PUT /2/roles/",
    "PUT /2/enabled",
    "PUT /2/users/bob",
    "PUT /2/roles/r",
    "DELETE /2/roles/r",
  ]);
  expect(readValue(node, "/2/enabled")).toBe("false");
  expect(readValue(node, "/2/users/bob")).toMatch(
    /^\{"user":"bob","password":"\$2a\$10\$.{53}","roles":null\}$/,
  );
});

test("a v2 role is stored in etcd's JSON format", async () => {
  const { url, node } = await serveApi();
  await put(url, "roles/r", { role: "r", permissions: { kv: { read: ["/<a>"] } } });
  expect(readValue(node, "/2/roles/r")).toBe(
    '{"role":"r","permissions":{"kv":{"read":["/\\u003ca\\u003e"],"write":null}}}',
  );
});

test("a v2 user stored in etcd's format can log in", async () => {
  const node = createOneMemberNode();
  const passwords = openPasswords();
  const forever = { expiration: undefined, refresh: false };
  const hash = await passwords.hash("r");
  const root = `{"user":"root","password":"${hash}","roles":["root"]}`;
  node.store.create("/2/users/root", false, root, false, forever, 0n);
  node.store.create("/2/enabled", false, "true", false, forever, 0n);
  const { url } = await serveApi({}, node);
  const listUsersWith = (password: string): Promise<Response> =>
    fetch(`${url}/v2/auth/users`, { headers: { Authorization: `Basic ${btoa(`root:${password}`)}` } });
  expect((await listUsersWith("r")).status).toBe(200);
  expect((await listUsersWith("x")).status).toBe(401);
});

test("a failed v2 auth proposal answers 500 and is logged", async () => {
  const { url, node, logged } = await serveApi();
  node.failure = new ApiError("timeout", "etcdserver: request timed out");
  const response = await put(url, "roles/r", { role: "r" });
  expect([response.status, await response.text()]).toEqual([500, '{"message":"Internal Server Error"}']);
  expect(logged.join("")).toContain("etcdserver: request timed out");
  expect((await put(url, "enable")).status).toBe(409);
});

test("a v2 auth record with invalid JSON is treated as missing", async () => {
  const { url, node, logged } = await serveApi();
  const forever = { expiration: undefined, refresh: false };
  node.store.create("/2/users/bob", false, "{", false, forever, 0n);
  node.store.create("/2/enabled", false, "maybe", false, forever, 0n);
  expect((await fetch(`${url}/v2/auth/users/bob`)).status).toBe(404);
  expect((await put(url, "users/bob", { user: "bob", grant: ["r"] })).status).toBe(500);
  expect(await (await fetch(`${url}/v2/auth/enable`)).text()).toBe('{"enabled":false}\n');
  expect(logged.join("")).toContain("internal bookkeeping value for enabled isn't valid JSON");
});

test("a v2 user name with .. cannot point at a record in the writable keyspace", async () => {
  const node = createOneMemberNode();
  const forever = { expiration: undefined, refresh: false };
  const password = await openPasswords().hash("r");
  const root = JSON.stringify({ user: "root", password, roles: ["root"] });
  node.store.create("/1/mine", false, root, false, forever, 0n);
  node.store.create("/2/enabled", false, "true", false, forever, 0n);
  const { url } = await serveApi({}, node);
  const headers = { Authorization: `Basic ${btoa("../../1/mine:r")}` };
  expect((await fetch(`${url}/v2/auth/users`, { headers })).status).toBe(401);
});
