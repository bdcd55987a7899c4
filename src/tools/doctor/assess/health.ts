/** Finds the problems of a running cluster. */

import { plural } from "#lib/plural.ts";
import { isVersionAtLeast } from "#wire/proto/etcd-version.ts";
import type { Member, StatusResponse } from "#wire/proto/gen/rpc.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import type { EndpointFacts, HealthFacts } from "../collect/health.ts";
import {
  assessSize,
  describeResponding,
  error,
  type Finding,
  type ReportSection,
  unchecked,
} from "../finding.ts";
import { assessClocks } from "./clocks.ts";
import { assessEndpoint } from "./endpoint.ts";
import { assessJoinProgress, findJoiningMember } from "./join.ts";
import { assessVersions } from "./peers.ts";
import { ETCD_37_HINT } from "./token.ts";
import { assessLostNames } from "./token-names.ts";

export interface HealthInput extends HealthFacts {
  readonly now: Date;
  readonly isAutoTls: boolean;
  /** The peer URLs of an examined member that is about to start for the first time. */
  readonly newcomerUrls?: readonly string[];
}

/** A database above this fraction of its quota is reported, because writes will soon be rejected. */
const QUOTA_PART_MAX = 0.8;
/**
 * Fewer leader changes than this are not reported, and the first election does not count. etcd's own alert fires at
 * four changes in 15 minutes.
 */
const LEADER_CHANGES_MIN = 4;
const LEADER_CHANGES_PER_HOUR_MAX = 4;
const HOUR_S = 3600;

const RECOVER =
  "if that is impossible, recover the cluster as described in `quorate docs cluster/lost-quorum`";

type GetName = (endpoint: EndpointFacts) => string;
type RespondingEndpoint = EndpointFacts & { readonly status: StatusResponse };

export function assessRunningCluster(input: HealthInput): ReportSection {
  const { endpoints, members, now, isAutoTls, newcomerUrls = [] } = input;
  const responding = endpoints.filter(
    (endpoint): endpoint is RespondingEndpoint => endpoint.status !== undefined,
  );
  const voters = members.filter(({ isLearner }) => !isLearner);
  const findMember = ({ url, status }: EndpointFacts): Member | undefined =>
    members.find(({ id, clientUrls }) =>
      status === undefined ? clientUrls.includes(url) : id === status.header?.memberId,
    );
  const getName = (endpoint: EndpointFacts): string => findMember(endpoint)?.name || endpoint.url;
  const leaderId = responding.map(({ status }) => status.leader).find((id) => id !== 0n);
  // Fall back to the ID, because etcd may reject the request for its member list if authentication is enabled.
  const leader = members.find(({ id }) => id === leaderId)?.name || formatId(leaderId ?? 0n);
  // Having a leader does not prove a quorum: a leader only steps down one election timeout after it has lost its
  // quorum.
  const absent = voters.filter(
    (voter) =>
      voter.clientUrls.length === 0 ||
      endpoints.some((each) => findMember(each) === voter && each.connection.type === "refused"),
  );
  const hasQuorum = leaderId !== undefined && absent.length * 2 < Math.max(voters.length, 1);
  const neverStarted = members.filter(
    ({ clientUrls, peerUrls }) =>
      clientUrls.length === 0 && !peerUrls.some((url) => newcomerUrls.includes(url)),
  );
  // A member that is merely silent, or that hides its client port, may still be part of a working majority.
  const missing = leaderId === undefined ? absent : absent.filter((voter) => neverStarted.includes(voter));
  const recovery = missing.length > 0 && missing.length * 2 >= voters.length ? `; ${RECOVER}` : "";
  const needsLogin = endpoints.some(({ reason }) => reason === RPC_ERRORS.userEmpty.message);
  const cluster = { voters: voters.length, isAutoTls, now };
  return {
    name: "health",
    seen:
      responding.length === 0
        ? `no ${needsLogin ? "status" : "response"} from ${endpoints.map(({ url }) => url).join(", ")}`
        : `${describeResponding(responding.length, Math.max(members.length, responding.length), members.length === 0 ? "endpoint" : "member")}, ` +
          `${leaderId === undefined ? "no leader" : `leader: ${leader}`}, etcd ${[...new Set(responding.map(({ status }) => status.version))].join(", ")}`,
    findings: [
      ...assessLostNames(input.lostPeerUrls ?? []),
      ...endpoints.flatMap((endpoint) =>
        assessEndpoint({ ...cluster, endpoint, member: findMember(endpoint) }),
      ),
      ...neverStarted
        .filter((member) => member !== findJoiningMember(input) || !hasQuorum)
        .filter((member) => responding.every((each) => findMember(each) !== member))
        .map((member) => describeUnstarted(member, hasQuorum, recovery)),
      ...assessJoinProgress(input),
      ...assessLeader(responding, voters.length, getName, recovery),
      ...assessClusters(responding),
      ...assessUnseen(input, responding),
      ...responding.flatMap((endpoint) => [...assessProgress(endpoint, responding, getName(endpoint))]),
      ...assessAlarms(responding, members),
      ...assessQuota(responding, getName),
      ...assessLeaderChanges(responding, now),
      ...assessVersions(responding.map((each) => ({ label: getName(each), version: each.status.version }))),
      ...assessClocks(
        responding.flatMap((each) =>
          each.clock === undefined ? [] : [{ ...each.clock, label: getName(each) }],
        ),
      ),
      ...assessSize(hasQuorum ? voters.length : 0),
    ],
  };
}

const describeUnstarted = (
  { id, name, peerUrls, isLearner }: Member,
  hasQuorum: boolean,
  recovery: string,
): Finding =>
  error(
    "member_unstarted",
    `the member added at ${peerUrls.join(", ")} has never started${isLearner ? "" : ", but already counts toward the quorum"}`,
    `start the member${name === "" ? " with the settings that `etcdctl member add` printed" : ""}${hasQuorum ? `, or run \`etcdctl member remove ${formatId(id)}\`` : recovery}`,
  );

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

function assessLeader(
  responding: readonly RespondingEndpoint[],
  voters: number,
  getName: GetName,
  recovery: string,
): readonly Finding[] {
  const leaderless = responding.filter(({ status }) => status.leader === 0n);
  if (leaderless.length === 0) return [];
  if (leaderless.length < responding.length) {
    return leaderless.map((endpoint) =>
      error(
        "member_cut_off",
        `${getName(endpoint)} is cut off from the leader`,
        "check that the peer URLs are reachable in both directions: run `quorate doctor -- etcd …` on that member's machine",
      ),
    );
  }
  const needed = Math.floor(voters / 2) + 1;
  return [
    error(
      "no_leader",
      `the cluster has no leader and cannot accept writes${voters === 0 ? "" : `: ${describeResponding(responding.length, voters, "member")}, and the quorum is ${needed}`}`,
      recovery !== ""
        ? `start the other members${recovery}`
        : "check that the members are running and can reach each other's peer URLs: run `quorate doctor -- etcd …` on one of their machines",
    ),
  ];
}

function* assessClusters(responding: readonly RespondingEndpoint[]): Generator<Finding> {
  const [first] = responding;
  const other = responding.find(({ status }) => status.header?.clusterId !== first?.status.header?.clusterId);
  if (first === undefined || other === undefined) return;
  yield error(
    "clusters_differ",
    `${first.url} and ${other.url} are members of different clusters`,
    "pass the endpoints of one cluster; to move a member, stop it, move its data directory aside and run `etcdctl member add`" +
      (responding.some(({ status }) => isVersionAtLeast(status.version, "3.7")) ? ` (${ETCD_37_HINT})` : ""),
  );
}

/** Reports a member that has still not applied the entries that the others had at the first request. */
function* assessProgress(
  { status, laterIndex }: RespondingEndpoint,
  responding: readonly RespondingEndpoint[],
  name: string,
): Generator<Finding> {
  const cluster = status.header?.clusterId;
  const newest = Math.max(
    ...responding
      .filter((each) => each.status.header?.clusterId === cluster)
      .map((each) => each.status.raftIndex),
  );
  if (laterIndex === undefined || laterIndex >= newest) return;
  yield error(
    "member_behind",
    `${name} is ${plural(newest - laterIndex, "entry", "entries")} behind the other members and is not catching up`,
    "check the member's network connection, disk latency and CPU load",
  );
}

/** Parses status errors such as `memberID:8630161756594109333 alarm:NOSPACE `. A CORRUPT alarm may lack the member. */
function assessAlarms(
  responding: readonly RespondingEndpoint[],
  members: readonly Member[],
): readonly Finding[] {
  const texts = responding.flatMap(({ status }) => status.errors);
  const alarms = new Set(texts.flatMap((text) => /(?:memberID:\d+ )?alarm:[A-Z]+/.exec(text) ?? []));
  return [...alarms].map((text) => {
    const [, id = "", alarm = ""] = /(?:memberID:(\d+) )?alarm:([A-Z]+)/.exec(text) ?? [];
    const name = members.find((member) => String(member.id) === id)?.name ?? (id || "a member");
    const which =
      id === "" ? "find the member with `etcdctl endpoint hashkv --cluster` and stop it" : "stop that member";
    return alarm === "NOSPACE"
      ? error(
          "alarm_nospace",
          `the database of ${name} is full (alarm NOSPACE), so the cluster rejects writes`,
          `${adviseFreeingSpace(responding)}, then \`etcdctl alarm disarm\`; if that frees too little space, raise --quota-backend-bytes on all members`,
        )
      : error(
          "alarm_corrupt",
          `the data on ${name} differs from the rest of the cluster (alarm ${alarm})`,
          `${which}, run \`etcdctl alarm disarm\`, and then replace it (see \`quorate docs cluster/members replace-a-failed-member\`)`,
        );
  });
}

/** Advises both steps: compaction frees old revisions, but the files shrink only with defragmentation. */
function adviseFreeingSpace(responding: readonly RespondingEndpoint[]): string {
  const revision = Math.max(...responding.map(({ status }) => status.header?.revision ?? 0));
  return `run \`etcdctl compact ${revision}\` and \`etcdctl defrag --cluster\``;
}

function* assessQuota(responding: readonly RespondingEndpoint[], getName: GetName): Generator<Finding> {
  for (const endpoint of responding) {
    const quota = endpoint.metrics.get("etcd_server_quota_backend_bytes") ?? 0;
    const { dbSize } = endpoint.status;
    if (quota <= 0 || dbSize < quota * QUOTA_PART_MAX) continue;
    yield error(
      "quota_near",
      `the database of ${getName(endpoint)} uses ${Math.round((dbSize / quota) * 100)}% of its quota (${dbSize} of ${quota} bytes); at 100% the cluster rejects writes`,
      `${adviseFreeingSpace(responding)}, or raise --quota-backend-bytes on all members`,
    );
  }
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
    `the leader has changed ${changes} times in ${hours < 2 ? plural(Math.ceil(hours * 60), "minute") : `${Math.round(hours)} hours`}; writes pause during each election`,
    "look for a slow disk, CPU overload or packet loss; `quorate doctor -- etcd …` measures a member's disk and network latency",
  );
}
