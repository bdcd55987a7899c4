/**
 * Compatibility with etcd 3.4 members, which a cluster may have while its version is below 3.5. Such a member crashes
 * on an unknown request, and again at every restart. Pure.
 * Source: etcd `etcdserver/apply.go@v3.4.23`, `auth/store.go@v3.4.23`.
 */
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import type { V3Kind } from "#etcd-api/proto/v3-requests.ts";

const SINCE_3_5: readonly V3Kind[] = [
  "authStatus",
  "clusterVersionSet",
  "clusterMemberAttrSet",
  "downgradeInfoSet",
];

/**
 * Whether the cluster may have etcd 3.4 members.
 * @param clusterVersion For example `3.4.0`. An unknown version is treated as old.
 */
export function mayHaveOldMembers(clusterVersion: string | undefined): boolean {
  return !isVersionAtLeast(clusterVersion, "3.5");
}

/** Whether every member can apply this kind of request. If not, the request must stay out of the log. */
export function canBeProposed(kind: V3Kind, clusterVersion: string | undefined): boolean {
  return !SINCE_3_5.includes(kind) || !mayHaveOldMembers(clusterVersion);
}

/**
 * Returns the password fields of a proposal. etcd 3.4 knows only `password`, and newer members prefer `hashedPassword`.
 * With old members the log therefore contains the plain password, as it always does in 3.4.
 * @param hash The bcrypt hash in base64, or empty for no password.
 */
export function buildPasswordFields(
  password: string,
  hash: string,
  clusterVersion: string | undefined,
): { readonly password: string; readonly hashedPassword: string } {
  return { password: mayHaveOldMembers(clusterVersion) ? password : "", hashedPassword: hash };
}
