/** Lease requests between members: the client, the handler and the wire format. */
import { createServer } from "node:http";
import { expect, test } from "vitest";
import type { LeaseKeeper, LeaseRejection } from "#node/peer/interfaces.ts";
import { fetchLeaseState, renewLease } from "#node/peer/lease-http.ts";
import { servePeers } from "./support/handler.ts";
import { NO_LEASES } from "./support/leases.ts";
import { listen } from "./support/serve.ts";

const OPTIONS = { tls: undefined, timeoutMs: 5_000 };
const LEASE = 0x7fff_ffff_ffff_fff0n;

const rejectingKeeper = (type: LeaseRejection): LeaseKeeper => ({
  renew: () => Promise.resolve({ type }),
  timeToLive: () => Promise.resolve({ type }),
});

test("renewLease forwards a renewal to the leader and returns the TTL", async () => {
  const asked: bigint[] = [];
  const renew = (id: bigint): Promise<{ readonly type: "renewed"; readonly ttl: number }> => {
    asked.push(id);
    return Promise.resolve({ type: "renewed", ttl: 60 });
  };
  const url = await servePeers({ leases: { ...NO_LEASES, renew } });
  expect(await renewLease(url, LEASE, OPTIONS)).toEqual({ type: "renewed", ttl: 60 });
  expect(asked).toEqual([LEASE]);
});

test.each([true, false])(
  "fetchLeaseState gets a lease's TTL from the leader (keys: %s)",
  async (withKeys) => {
    const keys = [new Uint8Array([0, 255]), new Uint8Array([1])];
    const url = await servePeers({
      leases: {
        ...NO_LEASES,
        timeToLive: (id, asksForKeys) =>
          Promise.resolve({ type: "found", ttl: Number(id), grantedTtl: 9, keys: asksForKeys ? keys : [] }),
      },
    });
    expect(await fetchLeaseState(url, 7n, withKeys, OPTIONS)).toEqual({
      type: "found",
      ttl: 7,
      grantedTtl: 9,
      keys: withKeys ? keys : [],
    });
  },
);

test.each([
  ["notFound", 404, "lease not found\n"],
  ["notPrimary", 400, "not a primary lessor\n"],
  ["behind", 408, "waiting for node to catch up its applied index has timed out\n"],
] as const)("the lease error %s crosses the peer API as a status and a text", async (type, status, text) => {
  const url = await servePeers({ leases: rejectingKeeper(type) });
  expect(await renewLease(url, 7n, OPTIONS)).toEqual({ type });
  expect(await fetchLeaseState(url, 7n, false, OPTIONS)).toEqual({ type });
  const answer = await fetch(`${url}/leases`, { method: "POST", body: new Uint8Array([8, 7]) });
  expect([answer.status, await answer.text()]).toEqual([status, text]);
});

test("/leases and /leases/internal reject malformed and oversized bodies with 400", async () => {
  const url = await servePeers();
  for (const path of ["/leases", "/leases/internal"]) {
    const answer = await fetch(`${url}${path}`, { method: "POST", body: new Uint8Array([255]) });
    expect([answer.status, await answer.text()]).toEqual([400, "error unmarshalling request\n"]);
    const long = await fetch(`${url}${path}`, { method: "POST", body: new Uint8Array(5_000) });
    expect([long.status, await long.text()]).toEqual([400, "error reading body\n"]);
  }
});

test.each([
  ["another lease's ID", 200, new Uint8Array([16, 9, 24, 60])],
  ["a malformed body", 200, new Uint8Array([255])],
  ["status 500", 500, new Uint8Array([16, 7, 24, 60])],
])("a forwarded lease request fails if the response has %s", async (_, status, body) => {
  const server = createServer((_request, response) => void response.writeHead(status).end(body));
  const url = `http://127.0.0.1:${await listen(server)}`;
  expect(await renewLease(url, 7n, OPTIONS)).toEqual({ type: "failed" });
  expect(await fetchLeaseState(url, 7n, false, OPTIONS)).toEqual({ type: "failed" });
});

test("a forwarded lease renewal fails if the leader is unreachable", async () => {
  expect(await renewLease("http://127.0.0.1:1", 7n, OPTIONS)).toEqual({ type: "failed" });
});
