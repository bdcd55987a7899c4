/** The responses of `/v2/keys` to a node's errors. The transcripts cover the rest. */
import { expect, onTestFinished, test, vi } from "vitest";
import { ApiError } from "#node/replica/api-error.ts";
import { serveApi } from "./support/serve.ts";

test.each([
  ["timeout", "etcdserver: request timed out", "unexpected v2 response error"],
  ["timeout", "etcdserver: request timed out, possibly due to previous leader failure", "v2 response error"],
  ["timeout", "etcdserver: request timed out, possibly due to connection lost", "v2 response error"],
  ["stopped", "etcdserver: server stopped", "unexpected v2 response error"],
  ["tooManyRequests", "etcdserver: too many requests", "unexpected v2 response error"],
  ["tooLarge", "etcdserver: request is too large", "unexpected v2 response error"],
] as const)("/v2/keys reports the node error %s (%s) as error 300", async (reason, message, line) => {
  const { url, node, logged } = await serveApi();
  node.failure = new ApiError(reason, message);
  const response = await fetch(`${url}/v2/keys/a`, {
    method: "PUT",
    body: new URLSearchParams({ value: "1" }),
  });
  expect([response.status, response.headers.get("x-etcd-index")]).toEqual([500, "0"]);
  expect(response.headers.get("x-raft-index")).toBeNull();
  expect(await response.text()).toBe(
    `{"errorCode":300,"message":"Raft Internal Error","cause":"${message}","index":0}\n`,
  );
  const entry = JSON.parse(logged.find((each) => each.includes("internal-server-error")) ?? "{}") as unknown;
  expect(entry).toMatchObject({ level: "warn", msg: line, "internal-server-error": message });
  expect((await fetch(`${url}/v2/keys/none`)).status).toBe(404);
  expect((await fetch(`${url}/v2/keys/none?quorum=true`)).status).toBe(500);
});

test("a v2 TTL counts in seconds from now, and overflows as in etcd", async () => {
  const { url, node } = await serveApi();
  const put = async (ttl: string): Promise<{ node: { ttl?: number; expiration?: string } }> => {
    const body = new URLSearchParams({ value: "1", ttl });
    return (await (await fetch(`${url}/v2/keys/a`, { method: "PUT", body })).json()) as never;
  };
  const before = Date.now();
  // Both clocks stop, because a difference between them would look like a jump of the date.
  const monotonic = performance.now();
  vi.spyOn(Date, "now").mockReturnValue(before);
  vi.spyOn(performance, "now").mockReturnValue(monotonic);
  onTestFinished(() => void vi.restoreAllMocks());
  const { ttl, expiration } = (await put("100")).node;
  expect(ttl).toBe(100);
  expect(Date.parse(expiration ?? "") - before).toBe(100_000);
  node.expire();
  expect((await fetch(`${url}/v2/keys/a`)).status).toBe(200);
  // These TTLs overflow 64 bits of nanoseconds. They wrap to the distant past, which means no expiry, or to a second
  // ago.
  expect((await put("9223372036")).node.expiration).toBeUndefined();
  expect((await put("18446744073709551615")).node.ttl).toBe(-1);
  node.expire();
  expect((await fetch(`${url}/v2/keys/a`)).status).toBe(404);
});
