/** Classifies the v3 requests in the log. Pure. Source: etcd `server/etcdserver/apply.go` (applierV3backend.Apply). */
import type { InternalRaftRequest } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import type { V3Kind, V3Requests } from "#etcd-api/proto/v3-requests.ts";

/** The order is etcd's. If a request sets several fields, the first one wins. */
const KINDS = [
  "clusterVersionSet",
  "clusterMemberAttrSet",
  "downgradeInfoSet",
  "range",
  "put",
  "deleteRange",
  "txn",
  "compaction",
  "leaseGrant",
  "leaseRevoke",
  "leaseCheckpoint",
  "alarm",
  "authenticate",
  "authEnable",
  "authDisable",
  "authStatus",
  "authUserAdd",
  "authUserDelete",
  "authUserChangePassword",
  "authUserGrantRole",
  "authUserGet",
  "authUserRevokeRole",
  "authRoleAdd",
  "authRoleGrantPermission",
  "authRoleGet",
  "authRoleRevokePermission",
  "authRoleDelete",
  "authUserList",
  "authRoleList",
] as const satisfies readonly V3Kind[];

/** A request with its kind. */
export type V3Command = {
  readonly [K in V3Kind]: { readonly kind: K; readonly request: V3Requests[K] };
}[V3Kind];

type MembershipKind = "clusterVersionSet" | "clusterMemberAttrSet" | "downgradeInfoSet";
export type MembershipCommand = Extract<V3Command, { kind: MembershipKind }>;
/** A command for the v3 state machines. */
export type StoreCommand = Exclude<V3Command, { kind: MembershipKind }>;

/** Whether the command changes the membership. The replica applies such commands itself, outside the v3 state. */
export function isMembership(command: V3Command): command is MembershipCommand {
  const { kind } = command;
  return kind === "clusterVersionSet" || kind === "clusterMemberAttrSet" || kind === "downgradeInfoSet";
}

/** etcd's names of the kinds in `/metrics`; it has none for `authStatus`. */
const OPERATIONS = new Map<V3Kind | undefined, string>(
  KINDS.filter((kind) => kind !== "authStatus").map((kind) => [
    kind,
    kind.slice(0, 1).toUpperCase() + kind.slice(1),
  ]),
);

/** Returns etcd's name for the operation, such as `Put`, or `unknown`. */
export function getOperationName(request: InternalRaftRequest): string {
  return OPERATIONS.get(findKind(request)) ?? "unknown";
}

function findKind(request: InternalRaftRequest): V3Kind | undefined {
  return KINDS.find((one) => request[one] !== undefined);
}

/** Extracts a request's command. Returns undefined for a kind that etcd 3.5 and older do not know. */
export function toV3Command(request: InternalRaftRequest): V3Command | undefined {
  const kind = findKind(request);
  // The compiler cannot see that `kind` and `request[kind]` belong to the same member of the union.
  return kind && ({ kind, request: request[kind] } as V3Command);
}
