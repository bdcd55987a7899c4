/**
 * Parses etcd versions and decides the cluster version. Pure. Source: coreos/go-semver (parsing and order), etcd
 * `server/etcdserver/{cluster_util,server}.go` (monitorVersions), `api/membership/{cluster,downgrade}.go`.
 */
import { isAtLeast, MIN_CLUSTER_VERSION } from "#wire/proto/etcd-version.ts";

export interface Version {
  readonly major: number;
  readonly minor: number;
  readonly patch: number;
  /** For example `rc.0`. May be empty. */
  readonly preRelease: string;
  /** The part after `+`. May be empty, and is ignored in comparisons. */
  readonly metadata: string;
}

const IDENTIFIERS = /^[\w.-]+$/;

/** Parses `MAJOR.MINOR.PATCH[-PRE][+META]`. Returns undefined if go-semver would reject the text. */
export function parseVersion(text: string): Version | undefined {
  const [core = "", metadata = ""] = splitOnce(text, "+");
  const [numbers, preRelease = ""] = splitOnce(core, "-");
  const parts = /^(\d+)\.(\d+)\.(\d+)$/.exec(numbers ?? "");
  if (parts === null) return undefined;
  if ([preRelease, metadata].some((part) => part !== "" && !IDENTIFIERS.test(part))) return undefined;
  const [major = 0, minor = 0, patch = 0] = parts.slice(1).map(Number);
  if (![major, minor, patch].every(Number.isSafeInteger)) return undefined;
  return { major, minor, patch, preRelease, metadata };
}

function splitOnce(text: string, separator: string): string[] {
  const at = text.indexOf(separator);
  return at === -1 ? [text] : [text.slice(0, at), text.slice(at + 1)];
}

export function formatVersion({ major, minor, patch, preRelease, metadata }: Version): string {
  const tail = `${preRelease === "" ? "" : `-${preRelease}`}${metadata === "" ? "" : `+${metadata}`}`;
  return `${major}.${minor}.${patch}${tail}`;
}

/** A comparator for `sort`. A pre-release precedes its release. */
export function compareVersions(a: Version, b: Version): number {
  const difference = a.major - b.major || a.minor - b.minor || a.patch - b.patch;
  if (difference !== 0 || a.preRelease === b.preRelease) return difference;
  if (a.preRelease === "" || b.preRelease === "") return a.preRelease === "" ? 1 : -1;
  return comparePreReleases(a.preRelease.split("."), b.preRelease.split("."));
}

/** Numbers compare by value and precede words. A prefix precedes the longer list (semver §11). */
function comparePreReleases(a: readonly string[], b: readonly string[]): number {
  for (const [at, x] of a.entries()) {
    const y = b[at];
    if (y === undefined) return 1;
    if (x === y) continue;
    const [isXNumber, isYNumber] = [/^\d+$/.test(x), /^\d+$/.test(y)];
    if (isXNumber && isYNumber) return Number(x) - Number(y);
    if (isXNumber !== isYNumber) return isXNumber ? -1 : 1;
    return x < y ? -1 : 1;
  }
  return a.length - b.length;
}

/** A cluster version has no patch level: `3.5.0`. */
function minorOf({ major, minor }: Version): Version {
  return { major, minor, patch: 0, preRelease: "", metadata: "" };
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
  const lowest = lowestVersion(servers);
  const decided = lowest === undefined ? undefined : minorOf(lowest);
  const before = current === undefined ? undefined : parseVersion(current);
  if (before === undefined) return decided === undefined ? MIN_CLUSTER_VERSION : formatVersion(decided);
  if (decided === undefined || decided.major !== before.major) return undefined;
  // From 3.6 on, a downgrade lowers the version before any member is replaced.
  if (isAtLeast(downgradeTarget, "3.5"))
    return parseVersion(downgradeTarget)?.minor === before.minor - 1 ? downgradeTarget : undefined;
  // Up to 3.5, the version falls when the first older member appears.
  const falls = decided.minor === before.minor - 1 && !isAtLeast(current, "3.6");
  return falls || decided.minor > before.minor ? formatVersion(decided) : undefined;
}

function lowestVersion(texts: readonly (string | undefined)[]): Version | undefined {
  let lowest: Version | undefined;
  for (const text of texts) {
    const version = text === undefined ? undefined : parseVersion(text);
    if (version === undefined) return undefined;
    if (lowest === undefined || compareVersions(version, lowest) < 0) lowest = version;
  }
  return lowest;
}

/** Whether a member is older than its cluster version and must stop, as etcd does. */
export function isBelowCluster(own: string, clusterVersion: string): boolean {
  const [member, cluster] = [parseVersion(own), parseVersion(clusterVersion)];
  if (member === undefined || cluster === undefined) return false;
  return compareVersions(minorOf(member), cluster) < 0;
}
