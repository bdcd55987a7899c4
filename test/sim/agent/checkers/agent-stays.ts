/**
 * An agent never ends because its member has failed, and it never starts a version of etcd that would crash the other
 * members.
 */
import { parseMinor } from "#etcd-core/cluster/check-version.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import type { Host } from "../host.ts";

/** The errors which say that a machine is not the member that its data and its join URL describe. */
const NOT_A_MEMBER: readonly (ErrorCode | undefined)[] = [
  "member_removed",
  "other_cluster",
  "token_unused",
  "id_taken",
];

/** Call this when an agent ends by itself. @param code The error with which it ends, if any. */
export function checkAgentStays({ world, name, volume: { data } }: Host, code: ErrorCode | undefined): void {
  if (data === undefined || NOT_A_MEMBER.includes(code)) return;
  const isMember =
    !world.isReplaced(data.cluster) && data.cluster.committed.members.some(({ id }) => id === data.memberId);
  // An agent ends without an error if its member was removed, or if the cluster that it wants to rejoin is full.
  world.check(
    code === undefined &&
      (!isMember || data.isCopy || data.damage !== undefined || world.clusters.length > 1),
    "agent-stays",
    `the agent of ${name} ends with ${code ?? "its member"}`,
  );
}

/** Returns by how many minor versions the installed etcd is ahead of the cluster whose data the machine has. */
export function getVersionLead({ version, volume }: Host): number {
  const minor = volume.data?.cluster.minorVersion;
  return minor === undefined ? 0 : (parseMinor(version) ?? minor) - minor;
}

export function checkNotTooNew(host: Host): void {
  host.world.check(
    getVersionLead(host) <= 1 || host.has("hidesVersion"),
    "version-fits",
    `${host.name} starts etcd ${host.version}, which crashes the other members`,
  );
}
