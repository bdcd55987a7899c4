/** The responses of `/v2/members` to membership errors. Bodies and paths are in the transcripts. */
import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { ApiError, type ApiErrorReason } from "#node/replica/api-error.ts";
import { serveApi } from "./support/serve.ts";

type Row = readonly [reason: ApiErrorReason, method: string, path: string, status: number, message: string];
const INTERNAL = "Internal Server Error";

test.each<Row>([
  ["peerUrlExists", "POST", "", 409, "membership: peerURL exists"],
  ["idExists", "POST", "", 409, "membership: ID exists"],
  ["unhealthy", "POST", "", 500, INTERNAL],
  ["notEnoughStarted", "POST", "", 500, INTERNAL],
  ["timeout", "POST", "", 500, INTERNAL],
  ["peerUrlExists", "PUT", "/1a", 409, "membership: peerURL exists"],
  ["idNotFound", "PUT", "/01A", 404, "No such member: 1a"],
  ["idRemoved", "PUT", "/1a", 500, INTERNAL],
  ["timeout", "PUT", "/1a", 500, INTERNAL],
  ["idNotFound", "DELETE", "/1a", 404, "No such member: 1a"],
  ["idRemoved", "DELETE", "/1a", 410, "Member permanently removed: 1a"],
  ["unhealthy", "DELETE", "/1a", 500, INTERNAL],
  ["notEnoughStarted", "DELETE", "/1a", 500, INTERNAL],
])("the node error %s on %s /v2/members%s gives status %i", async (reason, method, path, status, message) => {
  const { url, node, logged } = await serveApi();
  node.failure = new ApiError(reason, status === 409 ? message : `etcdserver: ${reason}`);
  const response = await fetch(`${url}/v2/members${path}`, {
    method,
    headers: { "Content-Type": "application/json" },
    ...(method === "DELETE" ? {} : { body: '{"peerURLs":["http://127.0.0.1:7001"]}' }),
  });
  expect([response.status, await response.text()]).toEqual([status, JSON.stringify({ message })]);
  expect(response.headers.get("x-etcd-cluster-id")).toBe("cdf818194e3a8c32");
  expect(logged.some((line) => line.includes(`etcdserver: ${reason}`))).toBe(message === INTERNAL);
});

test("/v2/members adds, updates, lists and removes a member", async () => {
  const { url } = await serveApi();
  const send = async (method: string, path: string, peerURLs?: string[]): Promise<[number, string]> => {
    const response = await fetch(`${url}/v2/members${path}`, {
      method,
      headers: { "Content-Type": "application/json" },
      ...(peerURLs === undefined ? {} : { body: JSON.stringify({ peerURLs }) }),
    });
    return [response.status, await response.text()];
  };
  const b = "http://b:2380";
  const memberJson = (urls: string[]): string =>
    `{"id":"1","name":"","peerURLs":${JSON.stringify(urls)},"clientURLs":[]}`;
  expect(await send("POST", "", [b, " HTTP://a:2380 "])).toEqual([
    201,
    `${memberJson(["http://a:2380", b])}\n`,
  ]);
  expect(await send("POST", "", [b])).toEqual([409, '{"message":"membership: peerURL exists"}']);
  expect(await send("PUT", "/1", [b])).toEqual([204, ""]);
  const [, list] = await send("GET", "");
  expect(list).toMatch(
    new RegExp(`^\\{"members":\\[${RegExp.escape(memberJson([b]))},\\{"id":"8e9e05c52164694d"`),
  );
  expect(await send("DELETE", "/1")).toEqual([204, ""]);
  expect((await send("GET", ""))[1]).not.toContain('"1"');
});

test("/v2/members/leader answers 503 while no known member leads", async () => {
  const { url, node } = await serveApi();
  node.leader = 0n;
  const during = await fetch(`${url}/v2/members/leader`);
  expect([during.status, await during.text()]).toEqual([503, '{"message":"During election"}']);
  // A leader that this member has not heard of yet.
  node.leader = 5n;
  expect((await fetch(`${url}/v2/members/leader`)).status).toBe(503);
  expect((await fetch(`${url}/v2/stats/leader`)).status).toBe(403);
});

test("/v2/members rejects an oversized JSON body", async () => {
  const { url } = await serveApi();
  const body = `{"peerURLs":["${"x".repeat(1024 * 1024)}"]}`;
  const headers = { "Content-Type": "application/json" };
  expect((await fetch(`${url}/v2/members`, { method: "POST", headers, body })).status).toBe(400);
});

test("bodies that are announced and never sent do not lock out other requests", async () => {
  const { url, port, server } = await serveApi();
  // These requests declare 256 MiB of bodies in total, and send none of it.
  for (const length of [...Array.from({ length: 25 }, () => 10 * 1024 * 1024), 6 * 1024 * 1024]) {
    const socket = connect(port, "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    const type = "Content-Type: application/x-www-form-urlencoded";
    socket.write(`PUT /v2/keys/a HTTP/1.1\r\nHost: x\r\n${type}\r\nContent-Length: ${length}\r\n\r\n`);
    await once(server, "request");
  }
  const headers = { "Content-Type": "application/json" };
  const response = await fetch(`${url}/config/local/log`, {
    method: "PUT",
    headers,
    body: '{"Level":"INFO"}',
  });
  expect(response.status).toBe(204);
});
