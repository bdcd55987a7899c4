/**
 * Parses etcd versions and decides the cluster version. Pure. Source: coreos/go-semver (parsing), etcd
 * `server/etcdserver/{cluster_util,server}.go` (monitorVersions), `api/membership/{cluster,downgrade}.go`.
 */

import { isVersionAtLeast, MIN_CLUSTER_VERSION } from "#etcd-api/proto/etcd-version.ts";
import { EnvironmentError } from "#lib/errors.ts";

export interface Version {
  readonly major: number;
  readonly minor: number;
  readonly patch: number;
  /** The pre-release and build metadata, such as `-rc.0+git`. May be empty. */
  readonly suffix: string;
}

const VERSION = /^(\d+)\.(\d+)\.(\d+)(?:-([\w.-]*))?(?:\+([\w.-]*))?$/;

/** Parses `MAJOR.MINOR.PATCH[-PRE][+META]`. Returns undefined if go-semver would reject the text. */
export function parseVersion(text: string): Version | undefined {
  const parts = VERSION.exec(text);
  if (parts === null) return undefined;
  const [major = 0, minor = 0, patch = 0] = parts.slice(1, 4).map(Number);
  if (![major, minor, patch].every(Number.isSafeInteger)) return undefined;
  const [preRelease, metadata] = parts.slice(4);
  return {
    major,
    minor,
    patch,
    suffix: (preRelease ? `-${preRelease}` : "") + (metadata ? `+${metadata}` : ""),
  };
}

/** The inverse of `parseVersion`. */
export function formatVersion({ major, minor, patch, suffix }: Version): string {
  return `${major}.${minor}.${patch}${suffix}`;
}

/** A comparator for `sort`. Members agree only on minor versions, so the rest is ignored. */
export function compareMinors(a: Version, b: Version): number {
  return a.major - b.major || a.minor - b.minor;
}

/** Drops the patch level and the suffix, because a cluster version has neither: `3.5.16` becomes `3.5.0`. */
export function toMinorVersion({ major, minor }: Version): Version {
  return { major, minor, patch: 0, suffix: "" };
}

/**
 * Returns the cluster version that the leader should propose, if any.
 * @param current The cluster version, if one is set.
 * @param servers Every member's server version, including this member's. An unreachable member (undefined) blocks any
 *   change, because it may be older.
 * @param downgradeTarget Empty unless a downgrade is enabled.
 */
export function decideVersion(
  current: string | undefined,
  servers: readonly (string | undefined)[],
  downgradeTarget = "",
): string | undefined {
  const lowest = findLowestVersion(servers);
  const decided = lowest === undefined ? undefined : toMinorVersion(lowest);
  const before = current === undefined ? undefined : parseVersion(current);
  if (before === undefined) return decided === undefined ? MIN_CLUSTER_VERSION : formatVersion(decided);
  if (decided === undefined || decided.major !== before.major) return undefined;
  // From 3.6 on, a downgrade lowers the version before any member is replaced.
  if (isVersionAtLeast(downgradeTarget, "3.5"))
    return parseVersion(downgradeTarget)?.minor === before.minor - 1 ? downgradeTarget : undefined;
  // Up to 3.5, the version falls when the first older member appears.
  const falls = decided.minor === before.minor - 1 && !isVersionAtLeast(current, "3.6");
  return falls || decided.minor > before.minor ? formatVersion(decided) : undefined;
}

function findLowestVersion(texts: readonly (string | undefined)[]): Version | undefined {
  let lowest: Version | undefined;
  for (const text of texts) {
    const version = text === undefined ? undefined : parseVersion(text);
    if (version === undefined) return undefined;
    if (lowest === undefined || compareMinors(version, lowest) < 0) lowest = version;
  }
  return lowest;
}

/** Whether a member is older than its cluster version and must stop, as etcd does. */
export function isBelowCluster(own: string, clusterVersion: string): boolean {
  const member = parseVersion(own);
  const cluster = parseVersion(clusterVersion);
  if (member === undefined || cluster === undefined) return false;
  return compareMinors(member, cluster) < 0;
}

/** Returns the error that stops a member for which `isBelowCluster` is true. The message starts with etcd's text. */
export function versionTooLowError(clusterVersion: string): EnvironmentError {
  return new EnvironmentError(
    "version_too_low",
    "invalid downgrade; server version is lower than determined cluster version: the cluster " +
      `version is ${clusterVersion}`,
    { advice: "run that version or a newer one (--cluster-version)" },
  );
}
