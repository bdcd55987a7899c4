/**
 * The known faults of etcd's releases that matter to an operator, and the upgrade that is safe next. Pure.
 * Source: etcd's changelogs.
 */

import type { Protection } from "#discovery-api/signed/protection.ts";
import { type ProgramVersion, parseMinor, SAFE_PATCH_OF_35 } from "#etcd-core/cluster/check-version.ts";
import { type Problem, RefusedError } from "#lib/errors.ts";
import { getEtcdVersion } from "./health/compare-settings.ts";
import type { MachineStatus } from "./machine-status.ts";

/** The first patch release of each minor version that has a fix. Later minor versions have it, and earlier ones lack it. */
type Fix = Readonly<Record<number, number>>;

/** Any user could switch the permission checks off with an alarm, or read any key with a transaction. */
const CONFINES_USERS: Fix = { 4: 44, 5: 30, 6: 11 };
/** With `--listen-client-http-urls`, the port for gRPC ignored the revocation list (GHSA-3wh4-j44w-pg92). */
const REVOKES_FOR_GRPC: Fix = { 5: 32, 6: 13 };

/** Returns the oldest release that has the fix and is not older than `version`, or undefined if `version` has it. */
function findFixedRelease(version: string, fix: Fix): string | undefined {
  const [, minor, patch] = (/^3\.(\d+)\.(\d+)/.exec(version) ?? []).map(Number);
  if (minor === undefined || patch === undefined) return undefined;
  const fixedMinor = Object.keys(fix).find((each) => Number(each) >= minor);
  if (fixedMinor === undefined) return undefined;
  const fixedPatch = fix[Number(fixedMinor)] ?? 0;
  return Number(fixedMinor) === minor && patch >= fixedPatch ? undefined : `3.${fixedMinor}.${fixedPatch}`;
}

/** Returns the release to upgrade to, if users can escape their permissions in this version of etcd. */
export function findReleaseForUsers(version: string): string | undefined {
  return findFixedRelease(version, CONFINES_USERS);
}

/** The settings of a member that decide whether it checks its clients against a revocation list. */
export interface RevocationFacts {
  readonly protection: Protection;
  readonly hasConfigFile: boolean;
  /** Whether the operator has set `--client-crl-file`. */
  readonly hasOwnList: boolean;
  readonly hasHttpUrls: boolean;
  /** Whether the peer port trusts the clients' CA, and has no revocation list. */
  readonly admitsClientsAsPeers: boolean;
}

export interface RevocationGap extends Problem {
  /** Whether the gap is gone once users are enabled, because a client without a certificate then needs a password. */
  readonly closesWithUsers?: boolean;
}

/** Returns why a member would still accept a certificate that is in `--revoked`, if there is a reason. */
export function findRevocationGap(
  facts: RevocationFacts,
  program: ProgramVersion | undefined,
): RevocationGap | undefined {
  const { client, peer } = facts.protection.remote ?? facts.protection;
  const explain = (reason: string, advice: string): Problem => ({
    problem: `--revoked has no effect, because ${reason}`,
    advice: `${advice}, and run \`quorate restart\``,
  });
  // etcd serves its whole API at the peer port too.
  if (peer === "plain" || peer === "tls")
    return explain("the peer port serves callers without a certificate", "require one on every peer URL");
  if (facts.admitsClientsAsPeers)
    return explain("the peer port trusts the same CA", "also list the certificates in a --peer-crl-file");
  if (facts.hasConfigFile)
    return explain(
      "etcd has no revocation list with --config-file",
      "move that file's settings to ETCD_ variables",
    );
  if (facts.hasOwnList)
    return explain("the member has a --client-crl-file of your own", "use only one of the two settings");
  const mayIgnoreList = facts.hasHttpUrls && !program?.isNode;
  const fixed = mayIgnoreList ? findFixedRelease(program?.own ?? "3.0.0", REVOKES_FOR_GRPC) : undefined;
  if (fixed !== undefined)
    return explain(
      `etcd before ${fixed} ignores it for gRPC if --listen-client-http-urls is set`,
      `remove that flag or install etcd ${fixed} or later`,
    );
  if (client !== "plain" && client !== "tls") return undefined;
  const reason = "the member accepts clients without a certificate, unless users are enabled";
  return {
    ...explain(reason, "enable users, or require a certificate on every client URL"),
    closesWithUsers: true,
  };
}

/**
 * Says which version of etcd is safe to install next, as a sentence. Returns undefined if no machine runs etcd, or if
 * quorate knows of no newer version.
 */
export function adviseUpgrade(machines: readonly MachineStatus[]): string | undefined {
  const versions = machines.flatMap((machine) => getEtcdVersion(machine) ?? []);
  const minors = new Set(versions.flatMap((version) => parseMinor(version) ?? []));
  const oldest = Math.min(...minors);
  if (minors.size > 1) return `Bring every machine to etcd 3.${oldest + 1} before you go any further.`;
  if (oldest === 4) return "etcd 3.5 is safe next.";
  if (oldest === 5)
    return versions.some((version) => findFixedRelease(version, { 5: SAFE_PATCH_OF_35 }))
      ? `Every member needs etcd 3.5.${SAFE_PATCH_OF_35} or later before 3.6.`
      : "Before etcd 3.6, delete all v2 keys, even unused ones (see `quorate docs cluster/upgrade the-v2-api`).";
  if (oldest !== 6) return undefined;
  return machines.some(lacksSnapshot)
    ? "Run `quorate restart` once more before you install etcd 3.7."
    : "etcd 3.7 is safe next, once you have renamed any --experimental- flags.";
}

/** Throws if the installed program would crash on the data of a member that is running. @throws RefusedError incompatible */
export function checkUpgrade(machine: MachineStatus, installed: ProgramVersion | undefined): void {
  const isAfter36 = installed !== undefined && !installed.isNode && (parseMinor(installed.own) ?? 0) > 6;
  if (isAfter36 && lacksSnapshot(machine))
    throw new RefusedError(
      "incompatible",
      `etcd ${installed.own} would crash on the log entries of etcd 3.5`,
      {
        advice: "install etcd 3.6 again, run `quorate restart` once more, and only then upgrade",
      },
    );
}

/** A member takes a snapshot when it starts in a cluster of 3.6. Until then, 3.7 would crash on the entries of 3.5. */
function lacksSnapshot(machine: MachineStatus): boolean {
  const { hasV2Entries = false, clusterVersion = "" } = machine.data?.format ?? {};
  const runs36 = parseMinor(getEtcdVersion(machine) ?? "") === 6;
  return runs36 && hasV2Entries && (parseMinor(clusterVersion) ?? 0) < 6;
}
