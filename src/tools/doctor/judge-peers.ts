/** Finds the problems between members: connectivity, cluster IDs, versions, clocks and latency. */

import { plural } from "../../lib/plural.ts";
import { parseVersion } from "../../node/membership/version.ts";
import { formatId } from "../../wire/proto/member-id.ts";
import type { Metadata } from "../../wire/proto/metadata.ts";
import type { PeerAnswer, PeerFacts, ProbeFailure } from "./ask-peers.ts";
import { answering, error, type Finding, type ReportSection } from "./finding.ts";
import { hostOf } from "./hosts.ts";
import { judgeCertificate } from "./judge-certificate.ts";
import { judgeClocks } from "./judge-clocks.ts";

export interface PeersInput {
  readonly peers: readonly PeerFacts[];
  /** The IDs in the examined member's log, if it has one. */
  readonly identity: Metadata | undefined;
  /** True while founding members are missing. The others wait and do not respond until then. */
  readonly isIncomplete: boolean;
  /** With DNS bootstrap and no trusted CA file, etcd requires certificates to be valid for this domain. */
  readonly srvDomain: string | undefined;
  /** With `--peer-auto-tls`, certificates are self-signed and are not checked. */
  readonly isAutoTls: boolean;
  /** The value of `--election-timeout`, if known. */
  readonly electionMs: number | undefined;
  readonly now: Date;
}

/** etcd's tuning guide recommends an election timeout of ten round trips. */
const ROUND_TRIPS_PER_ELECTION = 10;

type Answered = PeerFacts & { readonly answer: PeerAnswer };

export function judgePeers(input: PeersInput): ReportSection {
  const { peers, isIncomplete } = input;
  const answered = peers.filter((peer): peer is Answered => peer.answer !== undefined);
  const waiting = isIncomplete ? peers.filter(isWaiting) : [];
  return {
    name: "peers",
    seen:
      waiting.length === 1 && peers.length === 1
        ? "the only peer waits for the others"
        : `${answering(answered.length, peers.length, "peer URL")}${waiting.length > 0 ? `, ${plural(waiting.length, "waits", "wait")} for the others` : ""}` +
          (answered.length === 0 ? "" : `; ${versionsOf(answered)}`),
    findings: [
      ...peers.flatMap((peer) => judgePeer(peer, input)),
      ...judgeClusters(answered, input),
      ...judgeVersions(
        answered.map(({ name, url, answer }) => ({ label: name || url, version: answer.version })),
      ),
      ...judgeClocks(
        answered.map((peer) => {
          const { aheadMs, roundTripMs } = peer.answer;
          return { label: nameOf(peer), aheadMs, uncertainMs: roundTripMs / 2 };
        }),
      ),
      ...judgeRoundTrip(answered, input.electionMs),
    ],
  };
}

const isWaiting = ({ connection, answer }: PeerFacts): boolean =>
  connection.type === "connected" && answer === undefined;

/** etcd numbers the members that it finds in DNS until they have published their names. */
const nameOf = ({ name, url }: PeerFacts): string => (/^\d*$/.test(name) ? url : `${name} (${url})`);

const versionsOf = (answered: readonly Answered[]): string =>
  `etcd ${[...new Set(answered.map(({ answer }) => answer.version))].toSorted().join(", ")}`;

function judgePeer(peer: PeerFacts, input: PeersInput): readonly Finding[] {
  const { connection, answer, reason, url } = peer;
  const label = nameOf(peer);
  if (connection.type !== "connected") return [connectionFailure(connection, peer)];
  const { shown } = connection;
  const certificate =
    shown === undefined || input.isAutoTls
      ? []
      : judgeCertificate({
          shown,
          label,
          host: input.srvDomain ?? hostOf(url),
          usages: ["server", "client"],
          trustFlag: "--peer-trusted-ca-file",
          now: input.now,
        });
  if (certificate.length > 0 || answer !== undefined || input.isIncomplete) return certificate;
  return [
    error(
      "peer_unwilling",
      `${label} takes connections and does not answer as a member: ${reason}`,
      shown === undefined
        ? "see whether that port is an etcd's, with http, and whether it still waits for other members"
        : "see that this side shows a certificate that it accepts (--peer-cert-file), and what its log says",
    ),
  ];
}

function connectionFailure(connection: ProbeFailure, peer: PeerFacts): Finding {
  const { url } = peer;
  const label = nameOf(peer);
  switch (connection.type) {
    case "refused":
      return error(
        "peer_refused",
        `nobody listens at ${label}: connection refused`,
        "start that member; if it runs, compare the URL with its --listen-peer-urls (`ss -ltn` on its machine)",
      );
    case "silent":
      return error(
        "peer_silent",
        `${label} cannot be reached: no answer`,
        `if \`ping ${hostOf(url)}\` works, open the port in the firewall; otherwise check the address and the machine`,
      );
    case "unknownHost":
      return error(
        "peer_nameless",
        `the name in ${label} has no address`,
        `correct the URL, or publish an address for the name; check with \`getent hosts ${hostOf(url)}\``,
      );
    case "noTls":
      return error(
        "peer_scheme",
        `${label} is said to be https, and speaks http`,
        "give that member an https --listen-peer-urls and --peer-cert-file, or have all use http",
      );
    case "tls":
      return error(
        "peer_scheme",
        `${label} is said to be http, and speaks TLS`,
        "have all members use https peer URLs, in --initial-cluster too, each with a certificate (--peer-cert-file, --peer-key-file)",
      );
    case "wantsCertificate":
      return error(
        "peer_certificate",
        `${label} answers only those who show a certificate that its authority has signed`,
        "give this side one (--peer-cert-file, --peer-key-file) of the authority that the others have; `quorate pki peer` makes it",
      );
    case "unresponsive":
      return error(
        "peer_mute",
        `${label} takes connections and says nothing: it waits for other members, or it hangs`,
        "its log says which; start the members that it waits for, or look at its disk and start it again",
      );
    case "failed":
      return error(
        "peer_failed",
        `${label} cannot be reached: ${connection.reason}`,
        "see what its log says of this connection",
      );
    default:
      return connection satisfies never;
  }
}

function judgeClusters(answered: readonly Answered[], { identity }: PeersInput): readonly Finding[] {
  const [first] = answered;
  if (first === undefined) return [];
  const other = answered.find(({ answer }) => answer.clusterId !== first.answer.clusterId);
  if (other !== undefined) {
    return [
      error(
        "clusters_differ",
        `${nameOf(first)} is in cluster ${formatId(first.answer.clusterId)}, and ${nameOf(other)} in ${formatId(other.answer.clusterId)}: they were started from different lists or tokens`,
        "stop those of the wrong cluster, empty their data directories, and let them join the other by `etcdctl member add`",
      ),
    ];
  }
  const { clusterId, members } = first.answer;
  if (identity === undefined) return [];
  if (identity.clusterId !== clusterId) {
    return [
      error(
        "wrong_cluster",
        `the data directory belongs to cluster ${formatId(identity.clusterId)}, and the others are in ${formatId(clusterId)}`,
        "move it away, and let this member join by `etcdctl member add`; or start it with the data directory of this cluster",
      ),
    ];
  }
  if (members.some(({ id }) => id === identity.nodeId)) return [];
  return [
    error(
      "member_removed",
      `the data directory is that of member ${formatId(identity.nodeId)}, which the cluster has removed; its id never comes back`,
      "move it away, and let this machine join again with `etcdctl member add`",
    ),
  ];
}

/** etcd supports a difference of one minor version, for upgrades. */
export function* judgeVersions(members: readonly { label: string; version: string }[]): Generator<Finding> {
  const minors = members
    .flatMap(({ label, version: text }) => {
      const version = parseVersion(text);
      return version === undefined ? [] : { label, text, minor: version.major * 1000 + version.minor };
    })
    .toSorted((a, b) => a.minor - b.minor);
  const [oldest, newest] = [minors[0], minors.at(-1)];
  if (oldest === undefined || newest === undefined || newest.minor - oldest.minor <= 1) return;
  yield error(
    "version_skew",
    `${oldest.label} runs etcd ${oldest.text} and ${newest.label} ${newest.text}: more than one minor version apart`,
    `upgrade the older ones one minor version at a time, beginning with ${oldest.label}`,
  );
}

function* judgeRoundTrip(answered: readonly Answered[], electionMs: number | undefined): Generator<Finding> {
  const farthest = answered.toSorted((a, b) => b.answer.roundTripMs - a.answer.roundTripMs)[0];
  if (farthest === undefined || electionMs === undefined) return;
  const needed = Math.ceil((farthest.answer.roundTripMs * ROUND_TRIPS_PER_ELECTION) / 100) * 100;
  if (needed <= Math.max(electionMs, 100)) return;
  yield error(
    "election_timeout_short",
    `${nameOf(farthest)} is ${Math.round(farthest.answer.roundTripMs)} ms away, too far for an --election-timeout of ${electionMs} ms: leaders will be voted out for nothing`,
    `set --election-timeout to ${needed} and --heartbeat-interval to ${Math.round(needed / ROUND_TRIPS_PER_ELECTION)} on all members`,
  );
}
