/** Fixed request sequences for expiry, the history limit, large bodies, users and permissions. */

import type { Lockstep } from "./lockstep.ts";
import type { RawRequest } from "./raw-request.ts";

const FORM: RawRequest["headers"] = [["Content-Type", "application/x-www-form-urlencoded"]];

/** Parses `METHOD TARGET [BODY]`, where the body is a form. */
function parseRequest(line: string, headers: RawRequest["headers"] = []): RawRequest {
  const [, method = "", target = "", body] = /^(\S+) (\S+)(?: (.*))?$/s.exec(line) ?? [];
  return { method, target, headers: body === undefined ? headers : [...FORM, ...headers], body };
}

async function sendAll(
  lockstep: Lockstep,
  lines: readonly string[],
  headers: RawRequest["headers"] = [],
): Promise<void> {
  for (const line of lines) await lockstep.send(parseRequest(line, headers));
}

/** A watch waits for each expiry, because the next request depends on it. */
async function runExpiry(lockstep: Lockstep): Promise<void> {
  await sendAll(lockstep, [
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
    const { body } = await lockstep.send(parseRequest(put));
    const created = JSON.parse(body.toString("utf8")) as { node: { modifiedIndex: number } };
    const since = created.node.modifiedIndex + 1;
    const watch = parseRequest(`GET /v2/keys${path}?wait=true&recursive=true&waitIndex=${since}`);
    await lockstep.send({ ...watch, racesExpiry: true });
    // Now both servers answer from their history, with the same index.
    await lockstep.send(watch);
    await sendAll(lockstep, [`GET /v2/keys${path}`, "GET /v2/keys/ttl?recursive=true&sorted=true"]);
  }
  // A TTL is refreshed, removed and set again without expiring.
  await sendAll(lockstep, [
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
async function runDirectories(lockstep: Lockstep): Promise<void> {
  await sendAll(lockstep, [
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
async function runKnownDifferences(lockstep: Lockstep): Promise<void> {
  await sendAll(lockstep, [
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
async function runHistoryLimit(lockstep: Lockstep): Promise<void> {
  const { body } = await lockstep.send(parseRequest("PUT /v2/keys/history value=first"));
  const { modifiedIndex } = (JSON.parse(body.toString("utf8")) as { node: { modifiedIndex: number } }).node;
  for (let at = 0; at < 1000; at++) await lockstep.send(parseRequest(`PUT /v2/keys/events value=${at}`));
  await sendAll(lockstep, [
    `GET /v2/keys/history?wait=true&waitIndex=${modifiedIndex}`,
    `GET /v2/keys/events?wait=true&waitIndex=${modifiedIndex}`,
    `GET /v2/keys/events?wait=true&waitIndex=${modifiedIndex + 1}`,
    `GET /v2/keys/events?wait=true&waitIndex=${modifiedIndex + 2}`,
    `GET /v2/keys/?recursive=true&wait=true&waitIndex=${modifiedIndex + 1000}`,
    "GET /v2/keys/events?wait=true&waitIndex=1",
  ]);
}

/** Requests below and above the size limits. */
async function runLargeRequests(lockstep: Lockstep): Promise<void> {
  const value = "v".repeat(1_400_000);
  await lockstep.send(parseRequest(`PUT /v2/keys/large value=${value}`));
  await lockstep.send(parseRequest("GET /v2/keys/large"));
  await lockstep.send(parseRequest("HEAD /v2/keys/large"));
  await lockstep.send(parseRequest(`PUT /v2/keys/large value=${value}${value}`));
  await lockstep.send(parseRequest(`PUT /v2/keys/large value=${"w".repeat(11_000_000)}`));
  await lockstep.send(parseRequest(`PUT /v2/keys/large/${"k".repeat(3000)} value=1`));
  await lockstep.send(parseRequest(`PUT /v2/keys/${"k".repeat(3000)} value=1`));
  await lockstep.send(parseRequest(`DELETE /v2/keys/${"k".repeat(3000)}`));
  await lockstep.send(parseRequest("DELETE /v2/keys/large"));
}

const basicAuth = (user: string): RawRequest["headers"] => [
  ["Authorization", `Basic ${Buffer.from(user).toString("base64")}`],
];

/** Enables auth for these requests, and disables it at the end. */
async function runWithAuth(lockstep: Lockstep): Promise<void> {
  const json = (
    method: string,
    target: string,
    body: unknown,
    headers: RawRequest["headers"] = [],
  ): RawRequest => ({
    method,
    target: `/v2/auth/${target}`,
    headers,
    body: JSON.stringify(body),
  });
  for (const user of ["root", "bob", "eve"])
    await lockstep.send(parseRequest(`DELETE /v2/auth/users/${user}`));
  for (const role of ["reader", "writer", "guest"])
    await lockstep.send(parseRequest(`DELETE /v2/auth/roles/${role}`));
  await sendAll(lockstep, [
    "GET /v2/auth/users",
    "GET /v2/auth/roles",
    "PUT /v2/auth/enable",
    "DELETE /v2/keys/open?recursive=true",
    "DELETE /v2/keys/closed?recursive=true",
    "PUT /v2/keys/open/a value=1",
    "PUT /v2/keys/closed/a value=1",
  ]);
  const kv = (read: readonly string[], write: readonly string[]): unknown => ({ kv: { read, write } });
  await lockstep.send(json("PUT", "users/root", { user: "root", password: "r" }));
  await lockstep.send(json("PUT", "users/bob", { user: "bob", password: "b" }));
  await lockstep.send(
    json("PUT", "roles/reader", { role: "reader", permissions: kv(["/open/*"], ["/open/a"]) }),
  );
  await lockstep.send(json("PUT", "users/bob", { user: "bob", grant: ["reader", "missing"] }));
  await sendAll(lockstep, [
    "GET /v2/auth/users/bob",
    "GET /v2/auth/users",
    "PUT /v2/auth/enable",
    "GET /v2/auth/enable",
  ]);
  const root = basicAuth("root:r");
  await lockstep.send(json("PUT", "roles/guest", { role: "guest", revoke: kv(["/*"], ["/*"]) }, root));
  await lockstep.send(json("PUT", "roles/guest", { role: "guest", grant: kv(["/open/*"], []) }, root));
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
    basicAuth("bob:b"),
    basicAuth("bob:wrong"),
    basicAuth("nobody:x"),
    basicAuth("root:r"),
    basicAuth("root:"),
    basicAuth("r"),
  ])
    await sendAll(lockstep, requests, headers);
  await lockstep.send(parseRequest("GET /v2/keys/open", [["Authorization", "Basic !"]]));
  await lockstep.send(parseRequest("GET /v2/keys/open", [["Authorization", "Bearer x"]]));
  await lockstep.send(json("PUT", "users/bob", { user: "bob", password: "new" }, basicAuth("bob:b")));
  await lockstep.send(json("PUT", "users/bob", { user: "bob", password: "new" }, root));
  await lockstep.send(parseRequest("GET /v2/keys/open/a", basicAuth("bob:new")));
  await sendAll(lockstep, ["DELETE /v2/auth/users/root", "PUT /v2/auth/enable", "DELETE /v2/auth/enable"]);
  await sendAll(
    lockstep,
    ["DELETE /v2/auth/users/root", "PUT /v2/auth/enable", "DELETE /v2/auth/enable"],
    root,
  );
  await sendAll(lockstep, [
    "DELETE /v2/auth/enable",
    "GET /v2/auth/enable",
    "GET /v2/auth/users",
    "GET /v2/auth/roles",
  ]);
}

export const SEQUENCES: readonly ((lockstep: Lockstep) => Promise<void>)[] = [
  runKnownDifferences,
  runDirectories,
  runExpiry,
  runLargeRequests,
  runHistoryLimit,
  runWithAuth,
];
