/** Has a running cluster judged by what its client URLs reveal, and reports what doctor could not see there. */

import { create } from "@bufbuild/protobuf";
import type { ClusterFacts, MemberFacts } from "#discovery-api/health/facts.ts";
import { JOIN_RECORD_KEY, type JoinRecord } from "#discovery-api/health/join-record.ts";
import { judgeCluster, type Verdict } from "#discovery-api/health/judge-cluster.ts";
import { LEADER_CHANGES_MIN, LEADER_CHANGES_PER_HOUR_MAX } from "#discovery-api/health/thresholds.ts";
import { adviseOnWrongFounder } from "#discovery-api/messages/boot-advice.ts";
import { formatMemberLabel, sharesUrl } from "#discovery-api/signed/members.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { type Member, MemberSchema, type StatusResponse } from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { formatRoughDuration } from "#lib/time/rough-duration.ts";
import type { EndpointFacts, HealthFacts } from "../collect/health.ts";
import {
  assessSize,
  describeResponding,
  error,
  type Finding,
  type ReportSection,
  toDoctorFinding,
  unchecked,
  warning,
} from "../finding.ts";
import { assessEndpoint } from "./endpoint.ts";
import { START_LATE_FOUNDER } from "./late-founders.ts";
import { MOVE_MEMBER, MUTE } from "./peers.ts";
import { REPLACE_DISPLACED } from "./strangers.ts";
import { ETCD_37_HINT } from "./token.ts";
import { assessLostNames } from "./token-names.ts";

export interface HealthInput extends HealthFacts {
  readonly now: Date;
  readonly isAutoTls: boolean;
  /** The peer URLs of an examined member that is about to start for the first time. */
  readonly newcomerUrls?: readonly string[];
  /** The number of voters that a signed token asks for. */
  readonly size?: number | undefined;
  /** Set if the agents have answered. They know more, so their verdict is the only one. */
  readonly isJudged?: boolean;
  /** The peer URLs at which another cluster answers. */
  readonly takenUrls?: readonly string[];
  /** Whether most members accept connections at their peer URLs. */
  readonly isMajorityReachable?: boolean;
  /** Whether the cluster was founded with an open token. */
  readonly isOpenToken?: boolean;
}

const HOUR_S = 3600;

const DISPLACED: Partial<MemberFacts> = {
  isHidden: false,
  cause: {
    code: "member_unreachable",
    predicate: "is unreachable (another cluster has its address)",
    advice: REPLACE_DISPLACED,
  },
};

type RespondingEndpoint = EndpointFacts & { readonly status: StatusResponse };

export function assessRunningCluster(input: HealthInput): ReportSection {
  const { endpoints, members, now, isAutoTls } = input;
  const responding = endpoints.filter(
    (endpoint): endpoint is RespondingEndpoint => endpoint.status !== undefined,
  );
  const leaderId = responding.find(({ serves }) => serves)?.status.leader;
  // Fall back to the ID, because etcd may reject the request for its member list if authentication is enabled.
  const leader = members.find(({ ID }) => ID === leaderId)?.name || formatId(leaderId ?? 0n);
  const needsLogin = endpoints.some(({ reason }) => reason === RPC_ERRORS.userEmpty.message);
  const verdict = input.isJudged || responding.length === 0 ? undefined : judgeEndpoints(input, responding);
  return {
    name: "health",
    verdict,
    seen:
      responding.length === 0
        ? `no ${needsLogin ? "status" : "response"} from ${endpoints.map(({ url }) => url).join(", ")}`
        : `${describeResponding(responding.length, Math.max(members.length, responding.length), members.length === 0 ? "endpoint" : "member")}, ` +
          `${leaderId === undefined ? "no leader" : `leader: ${leader}`}, etcd ${[...new Set(responding.map(({ status }) => status.version))].join(", ")}`,
    isJudged: responding.length > 0,
    findings: [
      ...assessLostNames(input.lostPeerUrls ?? []),
      ...endpoints.flatMap((endpoint) => {
        const member = members.find((each) => isMemberEndpoint(endpoint, each));
        // The verdict covers a member that does not respond. Any other failure lies in how doctor asks.
        if (isMute(endpoint) && (member !== undefined || input.isJudged)) return [];
        return assessEndpoint({ endpoint, member, isAutoTls, now });
      }),
      ...assessClusters(responding),
      ...(verdict?.findings ?? []).map(toDoctorFinding),
      ...assessJoinProgress(input),
      ...assessUnseen(input, responding),
      ...assessLeaderChanges(responding, now),
      ...assessSize(leaderId === undefined ? 0 : members.filter(({ isLearner }) => !isLearner).length),
    ],
  };
}

function isMemberEndpoint({ url, status }: EndpointFacts, { ID, clientURLs }: Member): boolean {
  return status === undefined ? clientURLs.includes(url) : ID === status.header?.memberId;
}

export function isMute({ connection, isLate }: EndpointFacts): boolean {
  return isLate === true || MUTE.includes(connection.type);
}

function judgeEndpoints(input: HealthInput, responding: readonly RespondingEndpoint[]): Verdict {
  const { endpoints, size, newcomerUrls = [], takenUrls = [] } = input;
  // Without a member list, the endpoints that respond are all that is known.
  const members =
    input.members.length > 0
      ? input.members
      : responding.map(({ url, status }) =>
          create(MemberSchema, {
            ID: status.header?.memberId ?? 0n,
            clientURLs: [url],
            isLearner: status.isLearner,
          }),
        );
  const verdict = judgeCluster({
    hasAgents: false,
    size: input.members.length > 0 ? size : undefined,
    members: members.map((member) => {
      const endpoint = endpoints.find((each) => isMemberEndpoint(each, member));
      const isDisplaced = endpoint === undefined && member.peerURLs.some((url) => takenUrls.includes(url));
      const facts = toMemberFacts(member, endpoint);
      if (isDisplaced) return { ...facts, ...DISPLACED };
      // Only a founder has a name before it has started.
      if (!input.isOpenToken || facts.addedAt === undefined || member.name === "") return facts;
      const predicate = `has never started at ${facts.addedAt}, but already counts toward the quorum`;
      // Only a cluster with a quorum can replace a member.
      const advice = responding.some(({ serves }) => serves)
        ? `if that peer URL is wrong, ${adviseOnWrongFounder(facts.id, input.isMajorityReachable)}; otherwise ${START_LATE_FOUNDER}`
        : START_LATE_FOUNDER;
      return { ...facts, cause: { code: "member_unstarted", predicate, advice } };
    }),
    alarms: responding.flatMap(({ status }) => parseAlarms(status.errors)),
  });
  // A member need not have started yet if it is the examined one, or if its agent is still joining a cluster that serves.
  const joining = responding.some(({ serves }) => serves) ? findJoiningMember(input) : undefined;
  const expected = members
    .filter((member) => member === joining || member.peerURLs.some((url) => newcomerUrls.includes(url)))
    .map(({ name, ID }) => name || formatId(ID));
  const findings = verdict.findings.filter(
    ({ code, machines }) => code !== "member_unstarted" || !expected.includes(machines[0] ?? ""),
  );
  return { ...verdict, findings };
}

function toMemberFacts(member: Member, endpoint: EndpointFacts | undefined): MemberFacts {
  const { ID: id, name, isLearner, peerURLs, clientURLs } = member;
  const { status, connection, metrics, clock, serves = false, isAdvancing = false } = endpoint ?? {};
  const isUnstarted = clientURLs.length === 0 && status === undefined;
  const isHung = endpoint?.isLate === true || connection?.type === "unresponsive";
  const isRefused = connection?.type === "refused";
  const quotaBytes = metrics?.get("etcd_server_quota_backend_bytes") ?? 0;
  const leadership = status?.leader === id ? "leader" : "follower";
  return {
    id: formatId(id),
    name: name || (clientURLs[0] ?? formatId(id)),
    isLearner,
    addedAt: isUnstarted ? peerURLs.join(", ") : undefined,
    answers: status !== undefined || isHung,
    hasFailed: false,
    serves,
    isAdvancing: isAdvancing || isLearner,
    claim: status && (status.leader === 0n ? "no-leader" : leadership),
    silence: isRefused ? "client port: connection refused" : undefined,
    // A member whose client port is behind a firewall, or wants a certificate, may still be part of a working majority.
    isHidden: status === undefined && !isUnstarted && !isHung && !isRefused,
    cause:
      connection?.type === "silent"
        ? {
            code: "member_unreachable",
            predicate: "is unreachable (client port: timeout)",
            advice: "check that the machine is up and that its firewall allows the port",
          }
        : undefined,
    version: status?.version,
    clock,
    database: status && {
      dbBytes: toNumber(status.dbSize),
      quotaBytes: quotaBytes > 0 ? quotaBytes : undefined,
      revision: status.header && toNumber(status.header.revision),
      compactRevision: metrics?.get("etcd_debugging_mvcc_compact_revision"),
    },
  };
}

/** Parses status errors such as `memberID:8630161756594109333 alarm:NOSPACE `. A CORRUPT alarm may lack the member. */
function parseAlarms(errors: readonly string[]): ClusterFacts["alarms"] {
  return errors.flatMap((text) => {
    const [, id, type] = /(?:memberID:(\d+) +)?alarm:([A-Z]+)/.exec(text) ?? [];
    return type === undefined ? [] : [{ member: id === undefined ? "" : formatId(BigInt(id)), type }];
  });
}

function* assessUnseen(
  { members, closedPeerUrls = [] }: HealthFacts,
  responding: readonly RespondingEndpoint[],
): Generator<Finding> {
  if (responding.length > 0 && members.length === 0)
    yield unchecked(
      "members_unknown",
      "the cluster did not list its members, so only the given endpoints were checked",
      "run `etcdctl --user root member list`, and pass every client URL to doctor; a gRPC proxy lists only itself",
    );
  const silent = responding.filter(({ metrics }) => metrics.size === 0).map(({ url }) => url);
  if (silent.length > 0)
    yield unchecked(
      "metrics_unknown",
      `there are no metrics at ${silent.join(", ")}, so the quota and the leader changes are unknown`,
      "read /metrics at --listen-metrics-urls or --listen-client-http-urls",
    );
  for (const url of closedPeerUrls)
    yield unchecked(
      "peer_port_closed",
      `the peer URL ${url} refuses connections from this machine, although the member is running`,
      "unless a firewall blocks the port on purpose, run `quorate doctor -- etcd …` on that member's machine",
    );
}

function* assessClusters(responding: readonly RespondingEndpoint[]): Generator<Finding> {
  const [first] = responding;
  const other = responding.find(({ status }) => status.header?.clusterId !== first?.status.header?.clusterId);
  if (first === undefined || other === undefined) return;
  yield error(
    "clusters_differ",
    `${first.url} and ${other.url} are members of different clusters`,
    `pass the endpoints of one cluster; ${MOVE_MEMBER}` +
      (responding.some(({ status }) => isVersionAtLeast(status.version, "3.7")) ? ` (${ETCD_37_HINT})` : ""),
  );
}

function* assessLeaderChanges(responding: readonly RespondingEndpoint[], now: Date): Generator<Finding> {
  // Discount one leader change for each defragmentation, because an agent transfers the leadership before it
  // defragments the leader.
  const planned = responding.reduce(
    (sum, { metrics }) => sum + (metrics.get("etcd_disk_backend_defrag_duration_seconds_count") ?? 0),
    0,
  );
  const rates = responding.flatMap(({ metrics }) => {
    const seen = metrics.get("etcd_server_leader_changes_seen_total");
    const start = metrics.get("process_start_time_seconds");
    if (seen === undefined || start === undefined) return [];
    return [{ changes: seen - 1, hours: Math.max(now.getTime() / 1000 - start, 1) / HOUR_S }];
  });
  const worst = rates
    .filter(
      ({ changes, hours }) =>
        changes - planned >= LEADER_CHANGES_MIN && changes / hours > LEADER_CHANGES_PER_HOUR_MAX,
    )
    .toSorted((a, b) => b.changes / b.hours - a.changes / a.hours)[0];
  if (worst === undefined) return;
  const { changes, hours } = worst;
  yield error(
    "leader_changes",
    `the leader has changed ${changes} times in ${formatRoughDuration(hours * 3_600_000)}; writes pause during each election`,
    "look for a slow disk, CPU overload or packet loss; `quorate doctor -- etcd …` measures a member's disk and network latency",
  );
}

const STEPS = {
  remove: "1 of 4: removing the dead member",
  add: "2 of 4: adding itself to the cluster",
  start: "3 of 4: starting as a new member",
  promote: "4 of 4: catching up as a learner, before its promotion",
};

/** Reports how far a machine has come in replacing a member or filling a vacancy. */
export function* assessJoinProgress(facts: Pick<HealthFacts, "members" | "joinRecord">): Generator<Finding> {
  const { members, joinRecord: record } = facts;
  if (record === "unreadable")
    yield* members.filter(({ isLearner }) => isLearner).map(describeUnknownLearner);
  if (typeof record !== "object") return;
  const step = getStep(record, findJoiningMember(facts));
  if (step === undefined) return;
  const what = `the joining machine ${record.name} is at step ${STEPS[step]}`;
  const fix = `wait, or read the log of ${record.name}; if that machine is gone, boot another with the same command`;
  // An early step is only a warning, because its record stays behind if the machine turns out not to be needed.
  yield step === "remove" || step === "add"
    ? warning(
        "join_unfinished",
        what,
        `${fix}; if no member is missing, run \`etcdctl del ${JOIN_RECORD_KEY}\``,
      )
    : error("join_unfinished", what, fix);
}

/**
 * Returns the member that a joining machine has added. During the `remove` step there is none, even though the dead
 * member may have the same URL.
 */
function findJoiningMember({
  members,
  joinRecord: record,
}: Pick<HealthFacts, "members" | "joinRecord">): Member | undefined {
  if (typeof record !== "object" || record.step === "remove") return undefined;
  return members.find(({ peerURLs }) => sharesUrl({ peerUrls: peerURLs }, record));
}

/**
 * Returns the current step. It looks at the member too, because the record is written before each change and the member
 * list may be ahead of it.
 */
function getStep({ step }: JoinRecord, member: Member | undefined): keyof typeof STEPS | undefined {
  if (member === undefined) return step === "remove" || step === "add" ? step : undefined;
  if (member.name === "") return "start";
  return member.isLearner ? "promote" : undefined;
}

function describeUnknownLearner({ ID, name, peerURLs, isLearner }: Member): Finding {
  const member = { id: formatId(ID), name, peerUrls: peerURLs, clientUrls: [], isLearner };
  return unchecked(
    "join_unknown",
    `${formatMemberLabel(member)} is a learner; if \`quorate join\` added it, it is at step ${STEPS[member.name === "" ? "start" : "promote"]}`,
    `run \`etcdctl --user root get ${JOIN_RECORD_KEY}\`, which doctor could not read; if the key is missing, promote the learner yourself`,
  );
}
