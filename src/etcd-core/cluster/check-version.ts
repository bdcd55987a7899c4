/**
 * Decides whether a machine's etcd can run in a cluster (docs/internals/replacement.md, "Versions"). Pure.
 * Source: etcd `server/etcdserver/cluster_util.go` (isCompatibleWithCluster) and `version/downgrade.go`.
 */
import { EnvironmentError, type Problem, RefusedError } from "#lib/errors.ts";

/**
 * Earlier releases of 3.5 leave a promoted member marked as a learner in their database, which is where 3.6 reads the
 * members from. Source: etcd issues 19557 and 20793.
 */
export const SAFE_PATCH_OF_35 = 26;
export const PATCH_FIRST = `update every member to 3.5.${SAFE_PATCH_OF_35} or later first, and only then to 3.6`;
const STEPWISE = "upgrade the cluster one minor version at a time (see `quorate docs cluster/upgrade`)";

export interface ProgramVersion {
  /** For example `3.5.16`. */
  readonly own: string;
  /** The newest cluster version that the program accepts, if that is above its own. */
  readonly newest?: string | undefined;
  readonly isNode?: boolean | undefined;
}

/** The facts in a member's data that decide which programs can run on it. */
export interface DataFormat {
  /** The last cluster version in the log, for example `3.5.0`. */
  readonly clusterVersion?: string | undefined;
  /** Whether a start would replay requests of the v2 API, which members up to etcd 3.5 write at each start. */
  readonly hasV2Entries: boolean;
  /** Whether the database lists a voter as a learner. */
  readonly hasStaleLearners: boolean;
}

export interface ClusterVersions {
  /** The answers to `/version` of the voters that have given one. `cluster` may be `not_decided`. */
  readonly voters: readonly {
    readonly server: string;
    readonly cluster: string;
    readonly isNode?: boolean;
  }[];
  readonly isDowngrading: boolean;
}

/**
 * Throws if the program is too old or too new for the cluster.
 * @param program Undefined if its version is unknown, in which case the check passes.
 * @throws RefusedError incompatible, or EnvironmentError if waiting may help.
 */
export function checkVersion(program: ProgramVersion | undefined, cluster: ClusterVersions): void {
  if (program === undefined) return;
  if (cluster.isDowngrading)
    throw new EnvironmentError(
      "unavailable",
      "the cluster is being downgraded, and etcd does not let members join until that has finished",
      {
        advice: "finish the downgrade, or run `etcdctl downgrade cancel`",
      },
    );
  const servers = cluster.voters.flatMap(({ server }) => parseMinor(server) ?? []);
  if (servers.length === 0)
    throw new EnvironmentError("unavailable", "no member reports its version at its peer URL");
  // Use the oldest voter's version if it is above the cluster version. The cluster version may be as low as 3.0 while a
  // member is silent, and rises as soon as all members respond, for example after a dead member's removal.
  const minor = Math.max(
    Math.min(...servers),
    ...cluster.voters.flatMap((each) => parseMinor(each.cluster) ?? []),
  );
  const { lowest, highest } = toRange(program);
  const isTooOld = highest < minor;
  // etcd's own check admits any newer release, but that release then crashes on the older members' log entries. A
  // cluster of `quorate node` members is the exception, because they do not send it such entries.
  const admitsNewer = lowest <= minor + 1 || cluster.voters.every(({ isNode }) => isNode);
  if (!isTooOld && admitsNewer) return checkPatchReleases(program, cluster);
  throw new RefusedError(
    "incompatible",
    `this machine's etcd ${program.own} is too ${isTooOld ? "old" : "new"} for the cluster, which runs version 3.${minor}, so the cluster was not changed`,
    { advice: `install etcd 3.${minor} on this machine${isTooOld ? "" : `, and ${STEPWISE}`}` },
  );
}

/** Throws if etcd 3.6 could get its database from a member that has not recorded its promotions there. */
function checkPatchReleases(program: ProgramVersion, { voters }: ClusterVersions): void {
  if (!readsMembersFromDatabase(program)) return;
  const old = voters.find(
    ({ server, isNode }) => !isNode && Number(/^3\.5\.(\d+)/.exec(server)?.[1]) < SAFE_PATCH_OF_35,
  );
  if (old === undefined) return;
  throw new RefusedError(
    "incompatible",
    `this machine's etcd ${program.own} could take the voters of etcd ${old.server} for learners, so the cluster was not changed`,
    { advice: `install etcd 3.5 on this machine; ${PATCH_FIRST}` },
  );
}

/**
 * Checks a program against the data that it is about to start from. It asks nobody else, and passes whatever is
 * unknown, because a check that fails on all machines would stop the cluster.
 * @returns a warning, which must not prevent the start.
 * @throws RefusedError incompatible
 */
export function checkStoredVersion(
  program: ProgramVersion | undefined,
  format: DataFormat | undefined,
): Problem | undefined {
  const minor = parseMinor(format?.clusterVersion ?? "");
  // The cluster version is 3.0 until every founder has answered once.
  if (program === undefined || format === undefined || minor === undefined || minor === 0) return undefined;
  const { lowest, highest } = toRange(program);
  const stored = `which has cluster version 3.${minor}`;
  if (highest < minor)
    throw new RefusedError("incompatible", `etcd ${program.own} is too old for its data, ${stored}`, {
      advice: `install etcd 3.${minor} on this machine again, or take the whole cluster back as \`quorate docs cluster/upgrade downgrade\` describes`,
    });
  // A release that skips a version writes entries on which etcd 3.4 crashes for good, and itself crashes on v2 entries.
  // Neither happens in a cluster of nodes, which it may therefore have joined.
  if (lowest > minor + 1 && !program.isNode && (minor < 5 || format.hasV2Entries))
    throw new RefusedError("incompatible", `etcd ${program.own} is too new for its data, ${stored}`, {
      advice: `install etcd 3.${minor} or 3.${minor + 1} on this machine, and ${STEPWISE}`,
    });
  if (!format.hasStaleLearners || !readsMembersFromDatabase(program)) return undefined;
  return {
    problem: `etcd ${program.own} may take voters for learners, because an earlier release did not store their promotion`,
    advice: PATCH_FIRST,
  };
}

function readsMembersFromDatabase(program: ProgramVersion): boolean {
  return !program.isNode && toRange(program).lowest >= 6;
}

export interface FounderVersion {
  readonly name: string;
  readonly version: ProgramVersion;
}

/**
 * Throws if two founders differ by more than one minor version, which is as much as members differ during an upgrade.
 * @param isRegistered Whether this machine has already registered, so that it is too late to leave the slot to another.
 * Then only the newer founder stops, because it would crash.
 * @throws RefusedError incompatible
 */
export function checkFounderVersions(
  program: ProgramVersion | undefined,
  others: readonly FounderVersion[],
  isRegistered: boolean,
): void {
  if (program === undefined) return;
  const isTooNew = (a: ProgramVersion, b: ProgramVersion): boolean =>
    toRange(a).lowest > toRange(b).highest + 1;
  const other = others.find(
    ({ version }) => isTooNew(program, version) || (!isRegistered && isTooNew(version, program)),
  );
  if (other === undefined) return;
  throw new RefusedError(
    "incompatible",
    `this machine has etcd ${program.own}, but founder ${other.name} has ${other.version.own}, and the two cannot form a cluster`,
    { advice: "install the same version on both machines, and restart `quorate join` where it has changed" },
  );
}

/** The minor versions that a program can act as. */
function toRange({ own, newest = own }: ProgramVersion): { lowest: number; highest: number } {
  return { lowest: parseMinor(own) ?? 0, highest: parseMinor(newest) ?? Number.POSITIVE_INFINITY };
}

/** Returns the minor version, or undefined for anything but a release of etcd 3. */
export function parseMinor(version: string): number | undefined {
  const [, minor] = /^3\.(\d{1,3})\./.exec(version) ?? [];
  return minor === undefined ? undefined : Number(minor);
}
