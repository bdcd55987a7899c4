/** Forwarding of lease requests. v3-operations.slow.test.ts tests leases with whole members. */
import { createServer } from "node:http";
import { expect, test } from "vitest";
import { LeaseService, type LeaseServiceOptions } from "#node/member/lease-service.ts";
import { renewLease } from "#node/peer/lease-http.ts";
import { servePeers } from "../peer/support/handler.ts";
import { NO_LEASES } from "../peer/support/leases.ts";
import { listen } from "../peer/support/serve.ts";

/** Longer than any test waits. */
const FOREVER_MS = 600_000;

test("a keep-alive forwarded to a frozen leader is retried as soon as the leader changes", async () => {
  let leaderChange = new AbortController();
  const urls = new Map<bigint, string>();
  const replica = { leader: 1n, cluster: { member: (id: bigint) => ({ id, peerUrls: [urls.get(id)] }) } };
  const engine = {
    replica,
    memberId: 3n,
    requestTimeoutMs: FOREVER_MS,
    isUp: true,
    get leaderChangeSignal() {
      return leaderChange.signal;
    },
  };
  // This leader accepts the request and never responds.
  const frozen = createServer(() => {
    replica.leader = 2n;
    leaderChange.abort();
    leaderChange = new AbortController();
  });
  urls.set(1n, `http://127.0.0.1:${await listen(frozen)}`);
  const renew = (): Promise<{ readonly type: "renewed"; readonly ttl: number }> =>
    Promise.resolve({ type: "renewed", ttl: 5 });
  urls.set(2n, await servePeers({ leases: { ...NO_LEASES, renew } }));
  const service = new LeaseService({
    engine: engine as unknown as LeaseServiceOptions["engine"],
    forwardRenew: (url, id, signal) => renewLease(url, id, { tls: undefined, timeoutMs: FOREVER_MS, signal }),
    forwardTimeToLive: () => Promise.resolve({ type: "failed" }),
  });
  expect(await service.leaseKeepAlive(7n)).toBe(5);
});
