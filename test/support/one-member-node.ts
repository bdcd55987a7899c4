/**
 * A one-member cluster without log, disk or peers: a real v2 store behind the API's port. Proposals are applied
 * immediately, and keys expire only when the test calls `expire`.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { applyRequest } from "#etcd-core/state/v2store/apply.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { type RaftStatus, type V2Node } from "#node/api/v2/v2-node.ts";
import { ApiError } from "#node/replica/api-error.ts";

export interface OneMemberNode extends V2Node {
  members: Member[];
  leader: bigint;
  alarms: string[];
  clusterVersion: string | undefined;
  /** If set, proposals fail with this error. */
  failure: ApiError | undefined;
  /** The method and path of each proposal. */
  readonly proposed: string[];
  /** Deletes the expired keys, as a leader's SYNC would. */
  expire(): void;
}

const MEMBER_ID = 0x8e9e05c52164694dn;
const CLUSTER_ID = 0xcdf818194e3a8c32n;
const FOREVER = { expiration: undefined, refresh: false };
const now = (): bigint => BigInt(Date.now()) * 1_000_000n;

export function createOneMemberNode(
  name = "default",
  peerUrl = "http://localhost:2380",
  clientUrl = "http://localhost:2379",
): OneMemberNode {
  const store: TreeStore = new TreeStore();
  bootstrapStore(store, name, peerUrl, clientUrl);
  let committed = 4;
  let index = 0;

  /** Imitates a membership change, which takes a log entry and reads the store for validation. */
  const validate = (): void => {
    committed++;
    store.get("/0/members", true, true, 0n);
    store.get("/0/removed_members", false, false, 0n);
  };

  const node: OneMemberNode = {
    memberId: MEMBER_ID,
    clusterId: CLUSTER_ID,
    store,
    members: [
      {
        id: MEMBER_ID,
        name,
        peerUrls: [peerUrl],
        clientUrls: [clientUrl],
        isLearner: false,
      },
    ],
    isConnected: (id) => id === MEMBER_ID,
    leader: MEMBER_ID,
    alarms: [],
    clusterVersion: "3.5.0",
    serverVersion: "3.5.16",
    failure: undefined,
    proposed: [],
    get committed() {
      return committed;
    },
    term: 2,
    raftStatus: (): RaftStatus => ({
      term: 2,
      commit: committed,
      applied: committed,
      progress: new Map([[MEMBER_ID, { match: committed, next: committed + 1, state: "replicate" }]]),
    }),
    propose(request) {
      if (node.failure !== undefined) return Promise.reject(node.failure);
      committed++;
      node.proposed.push(`${request.method} ${request.path}`);
      const result = applyRequest(store, { ...request, id: BigInt(committed) }, now());
      if (result === undefined) throw new Error(`${request.method} has no answer`);
      return Promise.resolve(result);
    },
    linearize: () => (node.failure === undefined ? Promise.resolve() : Promise.reject(node.failure)),
    addMember(peerUrls, isLearner) {
      if (node.failure !== undefined) return Promise.reject(node.failure);
      validate();
      if (node.members.some((member) => member.peerUrls.some((url) => peerUrls.includes(url)))) {
        return Promise.reject(new ApiError("peerUrlExists", "membership: peerURL exists"));
      }
      const member = { id: BigInt(++index), name: "", peerUrls, clientUrls: [], isLearner };
      node.members.push(member);
      return Promise.resolve(member);
    },
    removeMember(id) {
      if (node.failure !== undefined) return Promise.reject(node.failure);
      validate();
      if (!node.members.some((member) => member.id === id)) {
        return Promise.reject(new ApiError("idNotFound", "membership: ID not found"));
      }
      node.members = node.members.filter((member) => member.id !== id);
      return Promise.resolve();
    },
    updateMember(id, peerUrls) {
      if (node.failure !== undefined) return Promise.reject(node.failure);
      validate();
      const at = node.members.findIndex((member) => member.id === id);
      const member = node.members[at];
      if (member === undefined) {
        return Promise.reject(new ApiError("idNotFound", "membership: ID not found"));
      }
      node.members[at] = { ...member, peerUrls };
      store.update(
        `/0/members/${id.toString(16)}/raftAttributes`,
        JSON.stringify({ peerURLs: peerUrls }),
        FOREVER,
        0n,
      );
      return Promise.resolve();
    },
    stats: {
      self: () => `{"name":"${name}"}`,
      leader: () =>
        node.leader === MEMBER_ID ? `{"leader":"${MEMBER_ID.toString(16)}","followers":{}}` : undefined,
      store: () => store.renderStats(),
    },
    expire: () => store.deleteExpired(now()),
  };
  return node;
}

/** Makes the three writes of a one-member cluster's bootstrap. */
function bootstrapStore(store: TreeStore, name: string, peerUrl: string, clientUrl: string): void {
  const member = `/0/members/${MEMBER_ID.toString(16)}`;
  store.get("/0/removed_members", false, false, 0n);
  store.create(
    `${member}/raftAttributes`,
    false,
    JSON.stringify({ peerURLs: [peerUrl] }),
    false,
    FOREVER,
    0n,
  );
  store.set(`${member}/attributes`, false, JSON.stringify({ name, clientURLs: [clientUrl] }), FOREVER, 0n);
  store.set("/0/version", false, "3.5.0", FOREVER, 0n);
}
