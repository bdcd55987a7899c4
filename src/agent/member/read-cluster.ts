/** Reads a cluster's current members through one member. It writes nothing, and needs no permission on any key. */

import type { ReportFacts } from "#discovery-api/client/signed/next-report.ts";
import type { ReportedAlarm, ReportedMember } from "#discovery-api/signed/messages.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import { fetchMemberList, ignoreDenial } from "#etcd-api/client/fetch-member-list.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";

const TIMEOUT_MS = 5000;
/** Further alarms are dropped, because removed members can leave any number of them behind. */
const ALARMS_MAX = 16;

/**
 * Reads the members, the leader and the alarms.
 * @throws EnvironmentError cluster_unavailable without a quorum or from a removed member, or learner_not_ready.
 * @throws RefusedError join_denied if the member rejects the credentials.
 */
export async function readCluster(member: Pick<MemberConnection, "call" | "endpoint">): Promise<ReportFacts> {
  const deadline = performance.now() + TIMEOUT_MS;
  try {
    const { header, members } = await fetchMemberList(member, deadline);
    const status = await member.call(rpc.Maintenance.method.status, {}, deadline).catch(ignoreDenial);
    return {
      clusterId: formatId(header.clusterId),
      members: members.map(toMember).map(toReportedMember),
      isLeader: status === undefined || status.leader === header.memberId,
      leader: status?.leader ? formatId(status.leader) : undefined,
      alarms: status?.errors.flatMap(parseAlarm).toSorted(compareAlarms).slice(0, ALARMS_MAX),
    };
  } catch (cause) {
    if (!(cause instanceof EtcdError)) throw cause;
    const problem = `cannot read the members from ${member.endpoint}: ${cause.message}`;
    if (cause.outcome === "rejected")
      throw new RefusedError("join_denied", problem, {
        advice: "set ETCDCTL_USER or ETCDCTL_CERT to any user of the cluster",
        cause,
      });
    if (cause.is("learnerUnsupported"))
      throw new EnvironmentError("learner_not_ready", problem, { advice: "use a voting member", cause });
    throw new EnvironmentError("cluster_unavailable", problem, {
      advice: "check the URL, the certificates and the cluster's quorum",
      cause,
    });
  }
}

/**
 * Parses an alarm from the status, which lists alarms as text. We use the status because an `Alarm` call would add an
 * entry to the Raft log.
 */
function parseAlarm(error: string): readonly ReportedAlarm[] {
  const [, id = "0", type] = /^(?:memberID:(\d{1,20}) +)?alarm:([A-Z]{1,16}) *$/.exec(error) ?? [];
  return type === undefined ? [] : [{ member: formatId(BigInt.asUintN(64, BigInt(id))), type }];
}

/** Sorts NOSPACE alarms last, so that many of them cannot push a more serious alarm off the list. */
function compareAlarms(a: ReportedAlarm, b: ReportedAlarm): number {
  return Number(a.type === "NOSPACE") - Number(b.type === "NOSPACE");
}

/** Converts a member as the v3 API lists it. */
export function toMember({ ID, name, peerURLs, clientURLs, isLearner }: rpc.Member): Member {
  return { id: ID, name, peerUrls: peerURLs, clientUrls: clientURLs, isLearner };
}

/** Converts a member for a report, leaving out the URLs that other machines cannot use. */
export function toReportedMember({ id, name, peerUrls, clientUrls, isLearner }: Member): ReportedMember {
  return {
    id: formatId(id),
    name,
    peerUrls: peerUrls.filter(isTcp),
    clientUrls: clientUrls.filter(isTcp),
    isLearner,
  };
}

/** A Unix socket means nothing on another machine. */
function isTcp(url: string): boolean {
  return url.startsWith("http");
}
