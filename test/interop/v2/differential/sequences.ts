/** Fixed request sequences for expiry, the history limit, large bodies, users and permissions. */
import type { Ask } from "./ask.ts";
import type { Lockstep } from "./lockstep.ts";

const FORM: Ask["headers"] = [["Content-Type", "application/x-www-form-urlencoded"]];

/** Parses `METHOD TARGET [BODY]`, where the body is a form. */
function ask(line: string, headers: Ask["headers"] = []): Ask {
  const [, method = "", target = "", body] = /^(\S+) (\S+)(?: (.*))?$/s.exec(line) ?? [];
  return { method, target, headers: body === undefined ? headers : [...FORM, ...headers], body };
}

async function all(
  lockstep: Lockstep,
  lines: readonly string[],
  headers: Ask["headers"] = [],
): Promise<void> {
  for (const line of lines) await lockstep.ask(ask(line, headers));
}

/** A watch waits for each expiry, because the next request depends on it. */
async function expiry(lockstep: Lockstep): Promise<void> {
  await all(lockstep, [
    "DELETE /v2/keys/ttl?recursive=true",
    "PUT /v2/keys/ttl/other value=stays",
    // The directory gets its short TTL later, so that it cannot expire before it has the child.
    "PUT /v2/keys/ttl/dir dir=true&ttl=1000",
    "PUT /v2/keys/ttl/dir/child value=goes",
  ]);
  const short: readonly (readonly [put: string, path: string])[] = [
    ["PUT /v2/keys/ttl/one value=1&ttl=1", "/ttl/one"],
    ["PUT /v2/keys/ttl/zero value=1&ttl=0", "/ttl/zero"],
    ["PUT /v2/keys/ttl/dir dir=true&prevExist=true&ttl=1", "/ttl/dir"],
    ["POST /v2/keys/ttl/queue value=1&ttl=1", "/ttl/queue"],
    ["PUT /v2/keys/ttl/_hidden value=1&ttl=1", "/ttl/_hidden"],
  ];
  for (const [put, path] of short) {
    const { body } = await lockstep.ask(ask(put));
    const created = JSON.parse(body.toString("utf8")) as { node: { modifiedIndex: number } };
    const since = created.node.modifiedIndex + 1;
    const watch = ask(`GET /v2/keys${path}?wait=true&recursive=true&waitIndex=${since}`);
    await lockstep.ask({ ...watch, racesExpiry: true });
    // Now both servers answer from their history, with the same index.
    await lockstep.ask(watch);
    await all(lockstep, [`GET /v2/keys${path}`, "GET /v2/keys/ttl?recursive=true&sorted=true"]);
  }
  // A TTL is refreshed, removed and set again without expiring.
  await all(lockstep, [
    "PUT /v2/keys/ttl/renewed value=1&ttl=1000",
    "PUT /v2/keys/ttl/renewed refresh=true&ttl=2000",
    "GET /v2/keys/ttl/renewed",
    "PUT /v2/keys/ttl/renewed refresh=true&ttl=2000&prevExist=true",
    "PUT /v2/keys/ttl/renewed refresh=true&ttl=2000&prevValue=2",
    "PUT /v2/keys/ttl/renewed refresh=true&ttl=2000&prevValue=1",
    "PUT /v2/keys/ttl/renewed refresh=true&ttl=2000&value=x",
    "PUT /v2/keys/ttl/renewed refresh=true",
    "PUT /v2/keys/ttl/absent refresh=true&ttl=10",
    "PUT /v2/keys/ttl/renewed value=2&prevExist=true",
    "GET /v2/keys/ttl/renewed",
    "PUT /v2/keys/ttl/renewed value=2&prevExist=true&ttl=",
    "PUT /v2/keys/ttl/renewed ttl=77&prevExist=true",
    "PUT /v2/keys/ttl/renewed value=3&prevValue=&ttl=77",
    "DELETE /v2/keys/ttl/renewed?prevValue=2",
    "DELETE /v2/keys/ttl?recursive=true",
  ]);
}

/** A directory may have a time to live of its own. */
async function directories(lockstep: Lockstep): Promise<void> {
  await all(lockstep, [
    "PUT /v2/keys/folder dir=true&ttl=3000",
    "GET /v2/keys/folder",
    "PUT /v2/keys/folder dir=true&prevExist=true&ttl=4000",
    "GET /v2/keys/folder",
    "PUT /v2/keys/folder dir=true&prevExist=true",
    "GET /v2/keys/folder",
    "PUT /v2/keys/folder dir=true&prevExist=true&value=x",
    "PUT /v2/keys/folder value=x",
    "PUT /v2/keys/folder dir=true",
    "PUT /v2/keys/folder/file value=x",
    "PUT /v2/keys/folder/file dir=true",
    "PUT /v2/keys/folder/file/below value=y",
    "DELETE /v2/keys/folder",
    "DELETE /v2/keys/folder?dir=true",
    "DELETE /v2/keys/folder?recursive=true",
    "GET /v2/keys/folder",
  ]);
}

/** Triggers each deliberate difference in `known.ts` at least once. */
async function edges(lockstep: Lockstep): Promise<void> {
  await all(lockstep, [
    "GET /v3",
    "GET /version",
    "GET /health",
    "GET /metrics",
    "FOO /v2/keys/edge",
    "PUT /v2/keys/edge value=1",
    "PUT /v2/keys/edge value=2&prevIndex=18446744073709551615",
    "DELETE /v2/keys/edge",
  ]);
}

/** The store remembers the last 1000 events. */
async function history(lockstep: Lockstep): Promise<void> {
  const { body } = await lockstep.ask(ask("PUT /v2/keys/history value=first"));
  const { modifiedIndex } = (JSON.parse(body.toString("utf8")) as { node: { modifiedIndex: number } }).node;
  for (let at = 0; at < 1000; at++) await lockstep.ask(ask(`PUT /v2/keys/events value=${at}`));
  await all(lockstep, [
    `GET /v2/keys/history?wait=true&waitIndex=${modifiedIndex}`,
    `GET /v2/keys/events?wait=true&waitIndex=${modifiedIndex}`,
    `GET /v2/keys/events?wait=true&waitIndex=${modifiedIndex + 1}`,
    `GET /v2/keys/events?wait=true&waitIndex=${modifiedIndex + 2}`,
    `GET /v2/keys/?recursive=true&wait=true&waitIndex=${modifiedIndex + 1000}`,
    "GET /v2/keys/events?wait=true&waitIndex=1",
  ]);
}

/** Requests below and above the size limits. */
async function large(lockstep: Lockstep): Promise<void> {
  const value = "v".repeat(1_400_000);
  await lockstep.ask(ask(`PUT /v2/keys/large value=${value}`));
  await lockstep.ask(ask("GET /v2/keys/large"));
  await lockstep.ask(ask("HEAD /v2/keys/large"));
  await lockstep.ask(ask(`PUT /v2/keys/large value=${value}${value}`));
  await lockstep.ask(ask(`PUT /v2/keys/large value=${"w".repeat(11_000_000)}`));
  await lockstep.ask(ask(`PUT /v2/keys/large/${"k".repeat(3000)} value=1`));
  await lockstep.ask(ask(`PUT /v2/keys/${"k".repeat(3000)} value=1`));
  await lockstep.ask(ask(`DELETE /v2/keys/${"k".repeat(3000)}`));
  await lockstep.ask(ask("DELETE /v2/keys/large"));
}

const as = (user: string): Ask["headers"] => [
  ["Authorization", `Basic ${Buffer.from(user).toString("base64")}`],
];

/** Enables auth for these requests, and disables it at the end. */
async function guarded(lockstep: Lockstep): Promise<void> {
  const json = (method: string, target: string, body: unknown, headers: Ask["headers"] = []): Ask => ({
    method,
    target: `/v2/auth/${target}`,
    headers,
    body: JSON.stringify(body),
  });
  for (const user of ["root", "bob", "eve"]) await lockstep.ask(ask(`DELETE /v2/auth/users/${user}`));
  for (const role of ["reader", "writer", "guest"]) await lockstep.ask(ask(`DELETE /v2/auth/roles/${role}`));
  await all(lockstep, [
    "GET /v2/auth/users",
    "GET /v2/auth/roles",
    "PUT /v2/auth/enable",
    "DELETE /v2/keys/open?recursive=true",
    "DELETE /v2/keys/closed?recursive=true",
    "PUT /v2/keys/open/a value=1",
    "PUT /v2/keys/closed/a value=1",
  ]);
  const kv = (read: readonly string[], write: readonly string[]): unknown => ({ kv: { read, write } });
  await lockstep.ask(json("PUT", "users/root", { user: "root", password: "r" }));
  await lockstep.ask(json("PUT", "users/bob", { user: "bob", password: "b" }));
  await lockstep.ask(
    json("PUT", "roles/reader", { role: "reader", permissions: kv(["/open/*"], ["/open/a"]) }),
  );
  await lockstep.ask(json("PUT", "users/bob", { user: "bob", grant: ["reader", "missing"] }));
  await all(lockstep, [
    "GET /v2/auth/users/bob",
    "GET /v2/auth/users",
    "PUT /v2/auth/enable",
    "GET /v2/auth/enable",
  ]);
  const root = as("root:r");
  await lockstep.ask(json("PUT", "roles/guest", { role: "guest", revoke: kv(["/*"], ["/*"]) }, root));
  await lockstep.ask(json("PUT", "roles/guest", { role: "guest", grant: kv(["/open/*"], []) }, root));
  const requests = [
    "GET /v2/keys/open/a",
    "GET /v2/keys/open?recursive=true",
    "GET /v2/keys/closed/a",
    "GET /v2/keys/",
    "HEAD /v2/keys/closed/a",
    "GET /v2/keys/open/a?wait=true&waitIndex=1&recursive=x",
    "PUT /v2/keys/open/a value=2",
    "PUT /v2/keys/open/b value=2",
    "POST /v2/keys/open value=3",
    "DELETE /v2/keys/open?recursive=true",
    "GET /v2/auth/users",
    "GET /v2/auth/users/bob",
    "GET /v2/auth/roles/reader",
    "GET /v2/auth/enable",
    "DELETE /v2/auth/roles/nobody",
    "GET /v2/members",
    "DELETE /v2/members/1234",
    "GET /v2/stats/self",
    "GET /version",
    "GET /health",
  ];
  for (const headers of [
    [],
    as("bob:b"),
    as("bob:wrong"),
    as("nobody:x"),
    as("root:r"),
    as("root:"),
    as("r"),
  ])
    await all(lockstep, requests, headers);
  await lockstep.ask(ask("GET /v2/keys/open", [["Authorization", "Basic !"]]));
  await lockstep.ask(ask("GET /v2/keys/open", [["Authorization", "Bearer x"]]));
  await lockstep.ask(json("PUT", "users/bob", { user: "bob", password: "new" }, as("bob:b")));
  await lockstep.ask(json("PUT", "users/bob", { user: "bob", password: "new" }, root));
  await lockstep.ask(ask("GET /v2/keys/open/a", as("bob:new")));
  await all(lockstep, ["DELETE /v2/auth/users/root", "PUT /v2/auth/enable", "DELETE /v2/auth/enable"]);
  await all(lockstep, ["DELETE /v2/auth/users/root", "PUT /v2/auth/enable", "DELETE /v2/auth/enable"], root);
  await all(lockstep, [
    "DELETE /v2/auth/enable",
    "GET /v2/auth/enable",
    "GET /v2/auth/users",
    "GET /v2/auth/roles",
  ]);
}

export const SEQUENCES: readonly ((lockstep: Lockstep) => Promise<void>)[] = [
  edges,
  directories,
  expiry,
  large,
  history,
  guarded,
];
