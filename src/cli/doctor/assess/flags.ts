/** Checks a member's flags and certificates. */

import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { plural } from "#lib/plural.ts";
import { findCertificateFaults } from "#net/pki/certificate-faults.ts";
import { formatDistinguishedName, isSignedBy } from "#net/pki/key-pair.ts";
import type { OwnCertificate } from "../dry-run/files.ts";
import { assessSize, error, type Finding, type ReportSection, warning } from "../finding.ts";
import { assessReach, getUrlHost, parseListedMembers } from "../hosts.ts";

export interface FlagsInput {
  readonly config: NodeConfig;
  /** A member with a log ignores `--initial-cluster`. */
  readonly hasLog: boolean;
  readonly hasJoinUrl: boolean;
  readonly isProxy: boolean;
  readonly certificates: readonly OwnCertificate[];
  readonly now: Date;
}

export function assessFlags({
  config,
  hasLog,
  hasJoinUrl,
  isProxy,
  certificates,
  now,
}: FlagsInput): ReportSection {
  const members = hasLog ? [] : parseListedMembers(config.initialCluster);
  const isJoining = config.initialClusterState === "existing";
  const firstStart = hasJoinUrl
    ? "founds or joins the cluster of its join URL"
    : `${isJoining ? "joins" : "forms"} a cluster ${describeBootstrap(config, members.length)}`;
  return {
    name: "flags",
    seen: `${config.name} ${isProxy ? "is a proxy" : hasLog ? "uses its existing data" : firstStart}`,
    findings: [
      ...assessReach(members, members.length, false),
      ...assessSize(isJoining ? 0 : members.length),
      ...certificates.flatMap((own) => assessOwnCertificate(own, config, now)),
      ...assessRisks(config),
    ],
  };
}

function describeBootstrap(config: NodeConfig, size: number): string {
  if (config.discovery !== "") return "using a discovery URL";
  if (config.discoverySrv !== "") return `using DNS (${config.discoverySrv})`;
  if (config.discoveryV3 !== undefined) return "using a v3 discovery token";
  return size === 0 ? "from --initial-cluster" : `of ${plural(size, "member")}`;
}

function* assessRisks({ forceNewCluster, unsafeNoFsync }: NodeConfig): Generator<Finding> {
  if (forceNewCluster)
    yield warning(
      "force_new_cluster",
      "--force-new-cluster removes all other members at every start",
      "remove the flag after the recovery",
    );
  if (unsafeNoFsync)
    yield warning(
      "no_fsync",
      "with --unsafe-no-fsync, a crash of this machine can lose data",
      "remove the flag",
    );
}

function assessOwnCertificate(
  { side, file, certificate, authorities }: OwnCertificate,
  config: NodeConfig,
  now: Date,
): readonly Finding[] {
  const flag = side === "peer" ? "--peer-cert-file" : "--cert-file";
  const urls = side === "peer" ? config.advertisePeerUrls : config.advertiseClientUrls;
  const hosts = urls.filter((url) => url.startsWith("https:")).map(getUrlHost);
  const needsClientUsage =
    (side === "peer" || config.clientTls.clientCertAuth) && config[`${side}Tls`].clientCertFile === "";
  const faults = findCertificateFaults(certificate, {
    now,
    usages: needsClientUsage ? ["server", "client"] : ["server"],
    hosts,
  }).map(({ code, what, fix }) => error(`certificate_${code}`, `${file} (${flag}) ${what}`, fix));
  if (authorities === undefined || authorities.some((authority) => isSignedBy(certificate, authority)))
    return faults;
  const trusted = side === "peer" ? "--peer-trusted-ca-file" : "--trusted-ca-file";
  // This is only an error for peers, which verify each other. Client certificates may come from a different CA than the
  // server's certificate.
  return [
    (side === "peer" ? error : warning)(
      "certificate_authority",
      `${file} (${flag}) is signed by ${formatDistinguishedName(certificate.issuer)}, which is not in ${trusted}; members that use this CA file reject the certificate`,
      `add that CA to the ${trusted} file on all members, or issue all certificates from one CA`,
    ),
    ...faults,
  ];
}
