/** Finds the problems between members: connectivity, cluster IDs, versions, clocks and latency. */

import { describeProbeFailure, type ProbeFailure } from "#cli/support/server-probe.ts";
import { checkClocks, checkVersions } from "#discovery-api/health/check-machines.ts";
import { adviseOnWrongFounder } from "#discovery-api/messages/boot-advice.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { Metadata } from "#etcd-api/proto/metadata.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { PeerFacts, PeerInfo } from "../collect/peers.ts";
import { describeResponding, error, type Finding, type ReportSection, toDoctorFinding } from "../finding.ts";
import type { FindingCode } from "../finding-code.ts";
import { getUrlHost } from "../hosts.ts";
import { assessPresentedCertificate } from "./certificate.ts";
import { assessLostNames, hasTokenName } from "./token-names.ts";

/** The advice for a member that is in the wrong cluster. */
export const MOVE_MEMBER =
  "to move a member, stop it, move its data directory aside, run `etcdctl member add` unless the cluster lists it as unstarted, and start it with --initial-cluster-state existing";

export interface PeersInput {
  readonly peers: readonly PeerFacts[];
  /** The IDs in the examined member's log, if it has one. */
  readonly identity: Metadata | undefined;
  /** True while founding members are missing. The members that have started wait for them, and do not respond yet. */
  readonly isIncomplete: boolean;
  /** With DNS bootstrap and no trusted CA file, etcd requires certificates to be valid for this domain. */
  readonly srvDomain: string | undefined;
  /** With `--peer-auto-tls`, certificates are self-signed and are not checked. */
  readonly isAutoTls: boolean;
  /** The value of `--election-timeout`, if known. */
  readonly electionMs: number | undefined;
  readonly now: Date;
  /** The peer URLs of the members for which the cluster's verdict says why they do not respond. */
  readonly sick?: readonly string[];
  /** The peers at whose addresses another cluster answers. They count as missing, and the caller reports them. */
  readonly strangers?: readonly PeerFacts[];
  /** The members of an open token's cluster that respond at their client URLs. */
  readonly founded?: readonly Member[];
  readonly isMajorityReachable?: boolean;
}

export const MUTE: readonly string[] = ["refused", "silent", "unresponsive"];

/** etcd's tuning guide recommends an election timeout of ten round trips. */
const ROUND_TRIPS_PER_ELECTION = 10;

type RespondingPeer = PeerFacts & { readonly answer: PeerInfo };

export function assessPeers(input: PeersInput): ReportSection {
  const { isIncomplete, strangers = [] } = input;
  const peers = input.peers.filter((peer) => !strangers.includes(peer));
  const responding = peers.filter((peer): peer is RespondingPeer => peer.answer !== undefined);
  const waiting = isIncomplete ? peers.filter(isWaiting) : [];
  const lost = peers.filter(({ connection, url }) => connection.type === "unknownHost" && hasTokenName(url));
  const unexplained = peers.filter(
    (peer) =>
      !lost.includes(peer) && !(MUTE.includes(peer.connection.type) && input.sick?.includes(peer.url)),
  );
  const machines = responding.map((peer) => {
    const { version, aheadMs, roundTripMs } = peer.answer;
    return {
      name: /^\d*$/.test(peer.name) ? peer.url : peer.name,
      version,
      clock: { aheadMs, uncertainMs: roundTripMs / 2 },
    };
  });
  return {
    name: "peers",
    seen:
      waiting.length > 0
        ? `${plural(waiting.length, "peer is", "peers are")} waiting for the remaining members`
        : describeResponding(responding.length, input.peers.length, "peer URL") +
          (responding.length === 0 ? "" : `; ${formatVersions(responding)}`),
    findings: [
      ...assessLostNames(lost.map(({ url }) => url)),
      ...unexplained.flatMap((peer) => assessPeer(peer, input)),
      ...assessClusters(responding, input),
      ...[...checkVersions(machines), ...checkClocks(machines)].map(toDoctorFinding),
      ...assessRoundTrip(responding, input.electionMs),
    ],
  };
}

const isWaiting = ({ connection, answer }: PeerFacts): boolean =>
  connection.type === "connected" && answer === undefined;

/**
 * Names a peer in the report. A numeric name is left out, because etcd numbers the members that it finds in DNS until
 * they have published their names.
 */
export const formatPeer = ({ name, url }: PeerFacts): string =>
  /^\d*$/.test(name) ? url : `${name} (${url})`;

const formatVersions = (responding: readonly RespondingPeer[]): string =>
  `etcd ${[...new Set(responding.map(({ answer }) => answer.version))].toSorted().join(", ")}`;

function assessPeer(peer: PeerFacts, input: PeersInput): readonly Finding[] {
  const { connection, answer, reason, url } = peer;
  const label = formatPeer(peer);
  if (connection.type !== "connected") {
    const finding = explainConnectionFailure(connection, peer);
    const member = input.founded?.find(({ peerUrls }) => peerUrls.includes(url));
    if (member === undefined || !["refused", "silent", "unknownHost"].includes(connection.type))
      return [finding];
    const fix = `if that peer URL is wrong, ${adviseOnWrongFounder(formatId(member.id), input.isMajorityReachable)}; otherwise ${finding.fix}`;
    return [{ ...finding, fix }];
  }
  const { shown } = connection;
  const certificate =
    shown === undefined || input.isAutoTls
      ? []
      : assessPresentedCertificate({
          shown,
          label,
          host: input.srvDomain ?? getUrlHost(url),
          usages: ["server", "client"],
          trustFlag: "--peer-trusted-ca-file",
          now: input.now,
        });
  if (certificate.length > 0 || answer !== undefined || input.isIncomplete) return certificate;
  return [
    error(
      "peer_unwilling",
      `${label} accepts connections but does not respond as an etcd peer: ${reason}`,
      shown === undefined
        ? "check that the URL is the member's peer URL, and whether the member is still waiting for others"
        : "check that the peer trusts your certificate (--peer-cert-file), and that the certificate has this machine's address or name; the peer's log says why it rejects one",
    ),
  ];
}

function explainConnectionFailure(connection: ProbeFailure, peer: PeerFacts): Finding {
  const host = getUrlHost(peer.url);
  const remedies: Record<ProbeFailure["type"], readonly [code: FindingCode, fix: string]> = {
    refused: [
      "peer_refused",
      "start that member; if it is running, compare the URL with its --listen-peer-urls (`ss -ltn` on its machine)",
    ],
    silent: [
      "peer_silent",
      `if \`ping ${quoteForShell(host)}\` works, open the port in the firewall; otherwise check the address and the machine`,
    ],
    unknownHost: [
      "peer_nameless",
      `correct the URL or add a DNS record, then check with \`getent hosts ${quoteForShell(host)}\``,
    ],
    noTls: [
      "peer_scheme",
      "enable TLS on that member (https in --listen-peer-urls, --peer-cert-file and --peer-key-file), or use http on all members",
    ],
    tls: [
      "peer_scheme",
      "use https in all peer URLs, including --initial-cluster, and set --peer-cert-file and --peer-key-file on every member",
    ],
    wantsCertificate: [
      "peer_certificate",
      "use a peer certificate from the cluster's CA (`quorate pki peer`): --peer-cert-file and --peer-key-file for a member, --peer-cacert, --peer-cert and --peer-key for doctor",
    ],
    unresponsive: [
      "peer_mute",
      "start any members that it waits for; otherwise check its log and disk, then restart it",
    ],
    failed: ["peer_failed", "check the member's log for a rejected connection"],
  };
  const [code, fix] = remedies[connection.type];
  return error(code, describeProbeFailure(connection, formatPeer(peer)), fix);
}

function assessClusters(responding: readonly RespondingPeer[], { identity }: PeersInput): readonly Finding[] {
  const [first] = responding;
  if (first === undefined) return [];
  const other = responding.find(({ answer }) => answer.clusterId !== first.answer.clusterId);
  if (other !== undefined) {
    return [
      error(
        "clusters_differ",
        `${formatPeer(first)} is in cluster ${formatId(first.answer.clusterId)}, but ${formatPeer(other)} is in ${formatId(other.answer.clusterId)}: they were started with different member lists or tokens`,
        `check the peer URLs, and which cluster has your data; ${MOVE_MEMBER}`,
      ),
    ];
  }
  const { clusterId, members } = first.answer;
  if (identity === undefined) return [];
  if (identity.clusterId !== clusterId) {
    return [
      error(
        "wrong_cluster",
        `the data directory belongs to cluster ${formatId(identity.clusterId)}, but the other members are in ${formatId(clusterId)}`,
        "check --data-dir, and which cluster has your data; only if the other members have it, start with --rejoin, or without a join URL, move the directory aside and join with `etcdctl member add`",
      ),
    ];
  }
  if (members.some(({ id }) => id === identity.nodeId)) return [];
  return [
    error(
      "member_removed",
      `the data directory belongs to member ${formatId(identity.nodeId)}, which was permanently removed from the cluster`,
      "start with --rejoin; without a join URL, move the directory aside and rejoin with `etcdctl member add`",
    ),
  ];
}

function* assessRoundTrip(
  responding: readonly RespondingPeer[],
  electionMs: number | undefined,
): Generator<Finding> {
  const farthest = responding.toSorted((a, b) => b.answer.roundTripMs - a.answer.roundTripMs)[0];
  if (farthest === undefined || electionMs === undefined) return;
  const needed = Math.ceil((farthest.answer.roundTripMs * ROUND_TRIPS_PER_ELECTION) / 100) * 100;
  if (needed <= Math.max(electionMs, 100)) return;
  yield error(
    "election_timeout_short",
    `a round trip to ${formatPeer(farthest)} takes ${Math.round(farthest.answer.roundTripMs)} ms, which is too long for an --election-timeout of ${electionMs} ms`,
    `set --election-timeout=${quoteForShell(needed)} and --heartbeat-interval=${quoteForShell(Math.round(needed / ROUND_TRIPS_PER_ELECTION))} on all members to avoid needless elections`,
  );
}
