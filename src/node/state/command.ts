/**
 * Of which kind a request out of the log is. Pure. Source: etcd `server/etcdserver/apply.go` (applierV3backend.Apply).
 */
import type { InternalRaftRequest } from "../../wire/proto/gen/raft-internal.ts";
import type { V3Kind, V3Requests } from "../../wire/proto/v3-requests.ts";

/** In the order in which etcd asks: if a request has several, the first one counts. */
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
/** What the state machines of the v3 API do. */
export type StoreCommand = Exclude<V3Command, { kind: MembershipKind }>;

/** etcd's names of the kinds in `/metrics`; it has none for `authStatus`. */
const OPERATIONS = new Map<V3Kind | undefined, string>(
  KINDS.filter((kind) => kind !== "authStatus").map((kind) => [
    kind,
    kind.slice(0, 1).toUpperCase() + kind.slice(1),
  ]),
);

/** What a request does, as etcd calls it: `Put`, or `unknown`. */
export function operationIn(request: InternalRaftRequest): string {
  return OPERATIONS.get(kindIn(request)) ?? "unknown";
}

function kindIn(request: InternalRaftRequest): V3Kind | undefined {
  return KINDS.find((one) => request[one] !== undefined);
}

/** Undefined: it is of a kind that no version up to 3.5 knows. */
export function commandIn(request: InternalRaftRequest): V3Command | undefined {
  const kind = kindIn(request);
  // The pair is one of the union, which the compiler cannot know of two values that are looked up apart.
  return kind && ({ kind, request: request[kind] } as V3Command);
}
