/**
 * Chooses the etcd version that a node presents. Pure.
 *
 * A pinned node acts as one release of etcd. Any other node starts as 3.5 and follows its cluster.
 */
import {
  ETCD_RELEASES,
  ETCD_VERSION,
  isVersionAtLeast,
  type MinorVersion,
} from "#etcd-api/proto/etcd-version.ts";

export interface VersionRange {
  /** The node's own version, for example `3.5.16`. It goes into Raft's headers, where other nodes follow it. */
  readonly version: string;
  /** The newest version that the node follows its cluster to. Absent if the node is pinned. */
  readonly newestVersion?: string;
}

/**
 * Returns the range of versions that a node can present.
 * @param pinned The value of `--cluster-version`, or undefined for `auto`.
 */
export function getVersionRange(pinned: MinorVersion | undefined): VersionRange {
  if (pinned !== undefined) return { version: ETCD_RELEASES[pinned] };
  return { version: ETCD_VERSION, newestVersion: getNewestSupportedVersion(pinned) };
}

/** Tells a pinned node from a real etcd. It is build metadata in semver terms, so etcd ignores it. */
const PINNED_MARK = "+quorate";

/** The value of `X-Server-Version`. */
export function getHeaderVersion(pinned: MinorVersion | undefined): string {
  return pinned === undefined ? ETCD_VERSION : ETCD_RELEASES[pinned] + PINNED_MARK;
}

/**
 * Whether a peer with this version header is a real etcd 3.6 or later, which crashes on v2 entries. A node that is
 * pinned to such a version can still read every entry.
 */
export function crashesOnV2(header = ""): boolean {
  return isVersionAtLeast(header, "3.6") && !header.endsWith(PINNED_MARK);
}

/** The newest version whose clusters and data a node accepts. */
export function getNewestSupportedVersion(pinned: MinorVersion | undefined): string {
  return ETCD_RELEASES[pinned ?? "3.7"];
}

/** Returns the release in `range` that is closest to the highest of the `followed` versions. */
export function choosePresentedVersion(
  range: VersionRange,
  followed: readonly (string | undefined)[],
): string {
  const minor = (["3.7", "3.6"] as const).find(
    (each) =>
      isVersionAtLeast(range.newestVersion, each) &&
      followed.some((version) => isVersionAtLeast(version, each)),
  );
  return minor === undefined ? range.version : ETCD_RELEASES[minor];
}

/** Returns the version of the database's schema. etcd assumes 3.5 for a database that does not state one. */
export function getStorageVersion(clusterVersion: string | undefined): string {
  return clusterVersion !== undefined && isVersionAtLeast(clusterVersion, "3.6") ? clusterVersion : "3.5.0";
}
