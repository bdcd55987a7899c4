/**
 * What members of etcd 3.4 cannot apply, while the cluster has some: its version is then below 3.5. Pure. Source: etcd
 * `etcdserver/apply.go@v3.4.23` (it stops at what it does not know, and again whenever it starts), `auth/store.go@v3.4.23`.
 */
import type { V3Kind } from "../../wire/proto/v3-requests.ts";

const SINCE_3_5: readonly V3Kind[] = [
  "authStatus",
  "clusterVersionSet",
  "clusterMemberAttrSet",
  "downgradeInfoSet",
];

/** @param clusterVersion `3.4.0`; undefined: not known yet, so it may be any. */
export function mayHaveOldMembers(clusterVersion: string | undefined): boolean {
  const [major = 0, minor = 0] = (clusterVersion ?? "0.0").split(".").map(Number);
  return major < 3 || (major === 3 && minor < 5);
}

/** Whether every member can apply a request of this kind. Where not it must not get into the log. */
export function canBeProposed(kind: V3Kind, clusterVersion: string | undefined): boolean {
  return !SINCE_3_5.includes(kind) || !mayHaveOldMembers(clusterVersion);
}

/**
 * What to propose for a password. Old members hash what is in `password` and know nothing else; new ones take
 * `hashedPassword` if there is one. So for old ones the log has the password itself, as theirs always has.
 * @param hash Of bcrypt, in base64; empty for no password.
 */
export function passwordFields(
  password: string,
  hash: string,
  clusterVersion: string | undefined,
): { readonly password: string; readonly hashedPassword: string } {
  return { password: mayHaveOldMembers(clusterVersion) ? password : "", hashedPassword: hash };
}
