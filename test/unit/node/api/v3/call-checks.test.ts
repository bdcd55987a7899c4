/** The checks that run before every call. */
import { expect, test } from "vitest";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import {
  callUnary,
  describeRejection,
  openServerStream,
  openStream,
  TestCall,
  waitTurns,
} from "./support/calls.ts";
import { KEEP_ALIVE, MEMBER_LIST, PUT, RANGE, SNAPSHOT, STATUS, WATCH } from "./support/methods.ts";
import { bytes, openApi } from "./support/open.ts";

const put = { key: bytes("a") };
const range = { key: bytes("a") };

test("a learner serves only serializable reads, status and snapshots", async () => {
  const { api, node } = openApi();
  node.isLearner = true;
  const rejection = `14 ${RPC_ERRORS.learnerUnsupported.message}`;
  expect(await describeRejection(callUnary(api, PUT, put))).toBe(rejection);
  expect(await describeRejection(callUnary(api, RANGE, range))).toBe(rejection);
  expect(await describeRejection(callUnary(api, MEMBER_LIST, {}))).toBe(rejection);
  expect(() => openStream(api, WATCH)).toThrow(RPC_ERRORS.learnerUnsupported);
  expect(() => openStream(api, KEEP_ALIVE)).toThrow(RPC_ERRORS.learnerUnsupported);
  expect((await callUnary(api, RANGE, { ...range, serializable: true })).count).toBe(0n);
  expect((await callUnary(api, STATUS, {})).isLearner).toBe(true);
  const snapshot = openServerStream(api, SNAPSHOT, new Uint8Array(0));
  await waitTurns(20);
  expect(snapshot.status).toBe("ok");
});

test.each([
  ["3.4.23", 14],
  ["3.5.16", 14],
  ["3.6.14", 9],
  ["3.7.1", 9],
])("as etcd %s, a learner and an outdated member reject calls with code %i", async (version, code) => {
  const { api, node } = openApi();
  node.serverVersion = version;
  node.clusterVersion = "3.4.0";
  node.isLearner = true;
  expect(await describeRejection(callUnary(api, PUT, put))).toBe(
    `${code} etcdserver: rpc not supported for learner`,
  );
  node.clusterVersion = "3.8.0";
  expect(await describeRejection(callUnary(api, STATUS, {}))).toBe(`${code} etcdserver: not capable`);
});

test("a client API version that is not UTF-8 is rejected from etcd 3.6 on", async () => {
  const { api, node } = openApi();
  const status = (version: string): Promise<unknown> =>
    callUnary(api, STATUS, {}, new TestCall("", { "client-api-version": version }));
  await status("\xff");
  node.serverVersion = "3.6.14";
  await status("\xc3\xa9");
  expect(await describeRejection(status("\xff"))).toBe("3 etcdserver: invalid client api version");
});

test("a call that requires a leader fails when there is none", async () => {
  const { api, node } = openApi();
  node.leader = 0n;
  const callRequiringLeader = (): TestCall => new TestCall("", { hasleader: "true" });
  expect(await describeRejection(callUnary(api, STATUS, {}, callRequiringLeader()))).toBe(
    `14 ${RPC_ERRORS.noLeader.message}`,
  );
  expect(() => openStream(api, KEEP_ALIVE, callRequiringLeader())).toThrow(RPC_ERRORS.noLeader);
  await callUnary(api, STATUS, {}, new TestCall("", { hasleader: "false" }));
});

test.each([undefined, "3.0.0", "3.5.0"])("the v3 API is served at cluster version %s", async (version) => {
  const { api, node } = openApi();
  node.clusterVersion = version;
  expect((await callUnary(api, STATUS, {})).isLearner).toBe(false);
});

test.each(["3.6.0", "2.3.0", "4.0.0"])("the v3 API is rejected at cluster version %s", async (version) => {
  const { api, node } = openApi();
  node.clusterVersion = version;
  expect(await describeRejection(callUnary(api, STATUS, {}))).toBe(`14 ${RPC_ERRORS.notCapable.message}`);
});
