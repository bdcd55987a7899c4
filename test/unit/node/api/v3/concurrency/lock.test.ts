/** The Lock service. */

import { expect, onTestFinished, test, vi } from "vitest";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { callUnary, describeRejection, TestCall, waitTurns } from "../support/calls.ts";
import { GRANT, LOCK, PUT, REVOKE, UNLOCK } from "../support/methods.ts";
import { bytes, enableAuth, getValue, logIn, type Opened, openApi, text } from "../support/open.ts";

async function openLeases(...ids: readonly bigint[]): Promise<Opened> {
  const opened = openApi();
  for (const id of ids) await callUnary(opened.api, GRANT, { ID: id, TTL: 100n });
  return opened;
}

const name = bytes("l");

test("a lock is granted to waiters in the order of their requests", async () => {
  const { api } = await openLeases(10n, 11n, 12n);
  const { key, header } = await callUnary(api, LOCK, { name, lease: 10n });
  expect([text(key), header?.revision]).toEqual(["l/a", 2n]);
  expect((await callUnary(api, LOCK, { name, lease: 10n })).header?.revision).toBe(2n);
  const order: string[] = [];
  const wait = async (lease: bigint): Promise<void> => {
    const response = await callUnary(api, LOCK, { name, lease });
    order.push(`${text(response.key)}@${response.header?.revision}`);
  };
  const second = wait(11n);
  await waitTurns();
  const third = wait(12n);
  await waitTurns(10);
  expect(order).toEqual([]);
  await callUnary(api, UNLOCK, { key });
  await second;
  await waitTurns(10);
  expect(order).toEqual(["l/b@5"]);
  await callUnary(api, REVOKE, { ID: 11n });
  await third;
  expect(order).toEqual(["l/b@5", "l/c@6"]);
});

test("a canceled Lock call removes its key and its watch", async () => {
  const { api, node } = await openLeases(10n, 11n);
  await callUnary(api, LOCK, { name, lease: 10n });
  const call = new TestCall(getMethodPath(LOCK));
  const waiting = callUnary(api, LOCK, { name, lease: 11n }, call);
  await waitTurns(10);
  expect(await getValue(api, "l/b")).toBe("");
  call.cancel();
  expect(await describeRejection(waiting)).toBe("1 context canceled");
  expect([await getValue(api, "l/b"), node.watches.watchCount]).toEqual([undefined, 0]);
});

test("a lock waiter gets a retryable error when the server stops", async () => {
  const { api, node } = await openLeases(10n, 11n);
  await callUnary(api, LOCK, { name, lease: 10n });
  const waiting = describeRejection(callUnary(api, LOCK, { name, lease: 11n }));
  await expect.poll(() => node.watches.watchCount).toBe(1);
  api.close();
  expect(await waiting).toBe(`14 ${RPC_ERRORS.stopped.message}`);
});

test("Lock fails if the waiter's lease is revoked before its turn", async () => {
  const { api, node } = await openLeases(10n, 11n);
  const { key } = await callUnary(api, LOCK, { name, lease: 10n });
  const waiting = describeRejection(callUnary(api, LOCK, { name, lease: 11n }));
  await expect.poll(() => node.watches.watchCount).toBe(1);
  await callUnary(api, REVOKE, { ID: 11n });
  await callUnary(api, UNLOCK, { key });
  expect(await waiting).toBe("2 mutex: session is expired");
});

test("Lock without a lease grants a 60-second lease", async () => {
  const { api, node } = openApi();
  const { key } = await callUnary(api, LOCK, { name, lease: 0n });
  const [lease = 0n] = runToEnd(node.machine.lessor.list());
  expect(text(key)).toBe(`l/${lease.toString(16)}`);
  expect(node.machine.lessor.timeToLive(lease, performance.now())?.grantedTtl).toBe(60);
});

test("Lock runs with the caller's permissions and reports errors with code Unknown", async () => {
  const { api } = openApi();
  expect(await describeRejection(callUnary(api, LOCK, { name, lease: 77n }))).toBe(
    "2 etcdserver: requested lease not found",
  );
  expect(await describeRejection(callUnary(api, UNLOCK, { key: bytes("") }))).toBe(
    "2 etcdserver: key is not provided",
  );
  await callUnary(api, GRANT, { ID: 7n, TTL: 100n });
  await enableAuth(api);
  expect(await describeRejection(callUnary(api, LOCK, { name, lease: 7n }))).toBe(
    "2 etcdserver: user name is empty",
  );
  const alice = await logIn(api, "alice", "a");
  expect(await describeRejection(callUnary(api, LOCK, { name, lease: 7n }, alice()))).toBe(
    "2 etcdserver: permission denied",
  );
  expect(text((await callUnary(api, LOCK, { name: bytes("a"), lease: 7n }, alice())).key)).toBe("a/7");
});

test("Lock waits for every earlier key under its prefix, even one from a plain put", async () => {
  const { api } = await openLeases(10n);
  await callUnary(api, PUT, { key: bytes("l/other") });
  let isTaken = false;
  const waiting = callUnary(api, LOCK, { name, lease: 10n }).then(() => (isTaken = true));
  await waitTurns(10);
  expect(isTaken).toBe(false);
  await callUnary(api, UNLOCK, { key: bytes("l/other") });
  await waiting;
});

test("the lease that Lock grants is renewed only while the call waits", async () => {
  const { api, node } = await openLeases(10n);
  const { key } = await callUnary(api, LOCK, { name, lease: 10n });
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => {
    vi.useRealTimers();
  });
  const renewed: bigint[] = [];
  node.leaseKeepAlive = (id) => {
    renewed.push(id);
    return Promise.resolve(60);
  };
  const waiting = callUnary(api, LOCK, { name, lease: 0n });
  await expect.poll(() => node.watches.watchCount).toBe(1);
  vi.advanceTimersByTime(70_000);
  expect(renewed).toHaveLength(3);
  await callUnary(api, UNLOCK, { key });
  await waiting;
  vi.advanceTimersByTime(70_000);
  expect(renewed).toHaveLength(3);
});
