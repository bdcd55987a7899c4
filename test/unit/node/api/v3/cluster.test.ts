/** The Cluster service: adding, changing and listing members. */
import { expect, test, vi } from "vitest";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { callUnary, describeRejection } from "./support/calls.ts";
import {
  ALARM,
  MEMBER_ADD,
  MEMBER_LIST,
  MEMBER_PROMOTE,
  MEMBER_REMOVE,
  MEMBER_UPDATE,
} from "./support/methods.ts";
import { enableAuth, logIn, openApi, ROOT_PASSWORD } from "./support/open.ts";

const URLS = ["http://127.0.0.1:2", " http://127.0.0.1:1"];

test("the Cluster service adds, updates, promotes and removes members, with no revision in the header", async () => {
  const { api, node } = openApi();
  const added = await callUnary(api, MEMBER_ADD, { peerURLs: URLS, isLearner: true });
  const peerURLs = ["http://127.0.0.1:1", "http://127.0.0.1:2"];
  expect(added.header).toMatchObject({
    clusterId: node.clusterId,
    memberId: node.memberId,
    revision: 0n,
    raftTerm: 2n,
  });
  expect(added.member).toMatchObject({ ID: 5n, name: "", peerURLs, clientURLs: [], isLearner: true });
  expect(added.members.map(({ ID }) => ID)).toEqual([5n, node.memberId]);
  const changed = await callUnary(api, MEMBER_UPDATE, { ID: 5n, peerURLs: ["http://127.0.0.1:3"] });
  expect(changed.members[0]?.peerURLs).toEqual(["http://127.0.0.1:3"]);
  expect((await callUnary(api, MEMBER_PROMOTE, { ID: 5n })).members[0]?.isLearner).toBe(false);
  expect((await callUnary(api, MEMBER_REMOVE, { ID: 5n })).members).toHaveLength(1);
  expect(await describeRejection(callUnary(api, MEMBER_REMOVE, { ID: 5n }))).toBe(
    "5 etcdserver: member not found",
  );
});

test("a client's member changes and other rare entries reach the log one at a time", async () => {
  const { api, node } = openApi();
  const seen = { running: 0, most: 0 };
  const slowly = async <T>(result: T | Promise<T>): Promise<T> => {
    seen.most = Math.max(seen.most, ++seen.running);
    await new Promise(setImmediate);
    seen.running--;
    return result;
  };
  const propose = node.propose.bind(node);
  vi.spyOn(node, "updateMember").mockImplementation(() => slowly(undefined));
  vi.spyOn(node, "propose").mockImplementation((...args) => slowly(propose(...args)));
  const update = () => callUnary(api, MEMBER_UPDATE, { ID: node.memberId, peerURLs: URLS });
  const alarms = () => callUnary(api, ALARM, {});
  await Promise.all([update(), update(), alarms(), alarms()]);
  expect(seen.most).toBe(1);
});

test("MemberList is served locally unless the request is linearizable", async () => {
  const { api, node } = openApi();
  expect((await callUnary(api, MEMBER_LIST, { linearizable: false })).members).toHaveLength(1);
  expect(node.linearized).toBe(0);
  await callUnary(api, MEMBER_LIST, { linearizable: true });
  expect(node.linearized).toBe(1);
});

test.each([
  [[]],
  [["x"]],
  [["http://127.0.0.1"]],
  [["http://127.0.0.1:1/x"]],
  [["http://127.0.0.1:1", "ftp://127.0.0.1:1"]],
])("MemberAdd and MemberUpdate reject the invalid peer URLs %j", async (peerURLs) => {
  const { api } = openApi();
  const rejection = "3 etcdserver: given member URLs are invalid";
  expect(await describeRejection(callUnary(api, MEMBER_ADD, { peerURLs }))).toBe(rejection);
  expect(await describeRejection(callUnary(api, MEMBER_UPDATE, { ID: 5n, peerURLs }))).toBe(rejection);
});

test("only root may change the membership", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  const alice = await logIn(api, "alice", "a");
  const peerURLs = ["http://127.0.0.1:1"];
  for (const [call, error] of [
    [undefined, RPC_ERRORS.userEmpty],
    [alice, RPC_ERRORS.permissionDenied],
  ] as const) {
    const rejection = `${error.code} ${error.message}`;
    expect(await describeRejection(callUnary(api, MEMBER_ADD, { peerURLs }, call?.()))).toBe(rejection);
    expect(await describeRejection(callUnary(api, MEMBER_REMOVE, { ID: 5n }, call?.()))).toBe(rejection);
    expect(await describeRejection(callUnary(api, MEMBER_UPDATE, { ID: 5n, peerURLs }, call?.()))).toBe(
      rejection,
    );
    expect(await describeRejection(callUnary(api, MEMBER_PROMOTE, { ID: 5n }, call?.()))).toBe(rejection);
  }
  expect(node.members).toHaveLength(1);
  const root = await logIn(api, "root", ROOT_PASSWORD);
  expect((await callUnary(api, MEMBER_ADD, { peerURLs, isLearner: true }, root())).members).toHaveLength(2);
  // The token is passed on, because a remote leader also checks it.
  await callUnary(api, MEMBER_PROMOTE, { ID: 5n }, root());
  expect(node.promotedBy).toBe(root().metadata("token"));
});
