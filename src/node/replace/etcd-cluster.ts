/** Implements RunningCluster through one connection to one verified member. No call is repeated, here or elsewhere. */

import { must } from "#lib/assert.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { EtcdClient } from "#wire/etcd/etcd-client.ts";
import { EtcdError, unavailable } from "#wire/etcd/etcd-error.ts";
import { EtcdKeyspace } from "#wire/etcd/etcd-keyspace.ts";
import type { Operation } from "#wire/etcd/keyspace.ts";
import type { MemberConnection } from "#wire/etcd/member-connection.ts";
import { Auth, Cluster, Lease, Maintenance } from "#wire/proto/gen/rpc.ts";
import { formatId } from "#wire/proto/member-id.ts";
import type { Member } from "../membership/member.ts";
import { alarmAdvice } from "./alarm-advice.ts";
import type { ClusterAccess } from "./cluster-access.ts";
import { votersOf } from "./decide-join.ts";
import { explainFailure } from "./health/explain-failure.ts";
import { JOIN_LOCK_KEY, JOIN_RECORD_KEY, LEFT_KEY, parseJoinRecord } from "./join-record.ts";
import type { PeerProbe } from "./peer-probe.ts";
import { LOCK_TTL_SECONDS } from "./replacement.ts";
import { type Leadership, StuckLeader } from "./stuck-leader.ts";
import type { Admission, JoinLock, RunningCluster, Survey } from "./survey.ts";
import { isSame, peerUrlsOf, verifyMember } from "./verify-member.ts";

const CALL_TIMEOUT_MS = 5000;
const CALL = { timeoutMs: CALL_TIMEOUT_MS };
const DENIALS = [
  "authFailed",
  "userEmpty",
  "permissionDenied",
  "noPasswordUser",
  "maintenanceUserEmpty",
  "maintenancePermissionDenied",
] as const;

export interface ClusterLocation {
  readonly id: bigint;
  /** From a signed report, or this machine's own. One running member is enough. */
  readonly peerUrls: readonly string[];
  /** Returns the peer URLs of the newest signed report. */
  readonly listed: () => Promise<readonly string[]>;
}

/** A verified connection. After a failure it only revokes its lease, so that the lock is free before it expires. */
export class Link {
  readonly connection: MemberConnection;
  failure: string | undefined;
  /** The leader at the first survey. */
  leaderId: bigint | undefined;

  constructor(connection: MemberConnection) {
    this.connection = connection;
  }

  readonly call: EtcdClient["call"] = async (method, request, { timeoutMs }) => {
    if (this.failure !== undefined && method.path !== Lease.LeaseRevoke.path) throw unavailable(this.failure);
    try {
      return await this.connection.call(method, request, performance.now() + timeoutMs);
    } catch (error) {
      if (error instanceof EtcdError && error.outcome !== "rejected") this.failure ??= error.message;
      throw error;
    }
  };

  readonly keys = new EtcdKeyspace({ call: this.call, stream: noWatch, close: () => this.close() });

  /** Describes the cluster for `StuckLeader`. */
  leadership(members: readonly Member[], answering: ReadonlySet<bigint>, leavingId?: bigint): Leadership {
    return {
      leaderId: this.connection.identity?.memberId,
      voters: votersOf({ members }).map(({ id }) => id),
      answering,
      leavingId,
      moveTo: (targetId) => this.call(Maintenance.MoveLeader, { targetId }, CALL),
    };
  }

  close(): void {
    this.connection.close();
  }
}

function noWatch(): never {
  throw unavailable("a joining machine does not watch keys");
}

export class EtcdCluster implements RunningCluster {
  readonly #location: ClusterLocation;
  readonly #access: ClusterAccess;
  readonly #probe: PeerProbe;
  #link: Link | undefined;
  #connections = 0;
  /** The attempts to connect since the last survey. */
  #attempts = 0;
  #members: readonly Member[] = [];
  #answering: ReadonlySet<bigint> = new Set();
  readonly #stuck = new StuckLeader(() => performance.now());
  #leaderId: bigint | undefined;
  #isClosed = false;

  constructor(location: ClusterLocation, access: ClusterAccess, probe: PeerProbe) {
    this.#location = location;
    this.#access = access;
    this.#probe = probe;
  }

  async survey(): Promise<Survey> {
    const { members, record, alarm } = await explained(undefined, this.#read(await this.#connect()));
    const probe = this.#probe;
    const reach = await Promise.all(members.map((member) => probe.reach(member, this.#location.id)));
    const answering = members.filter((_, at) => reach[at]?.state === "answering");
    this.#answering = idsOf(answering);
    const agreeing = members.filter((_, at) =>
      reach[at]?.views.some((view) => isSame(view.members, members)),
    );
    const areOld = await Promise.all(agreeing.map((member) => probe.predatesLearners(member)));
    // A member's own claim to lead is not enough.
    const traffic = [...(await probe.traffic(agreeing))].filter(
      ([id, { isLeader }]) => !isLeader || id === this.#leaderId,
    );
    return {
      connection: this.#connections,
      members,
      record,
      alarm,
      answering: this.#answering,
      listening: idsOf(members.filter((_, at) => reach[at]?.state === "listening")),
      traffic: new Map(traffic),
      hasLearners: !areOld.includes(true),
    };
  }

  tryLock(): Promise<JoinLock | undefined> {
    return EtcdCluster.lockThrough(this.#surveyed);
  }

  static async lockThrough({ keys }: Link): Promise<JoinLock | undefined> {
    const held = await explained(
      `cannot lock ${JOIN_LOCK_KEY}`,
      keys.tryLock(JOIN_LOCK_KEY, LOCK_TTL_SECONDS, CALL_TIMEOUT_MS),
    );
    if (held === undefined) return undefined;
    return {
      release: () => held.release(),
      write: async (record) => {
        const key = JOIN_RECORD_KEY;
        const change: Operation =
          record === undefined
            ? { type: "delete", key }
            : { type: "put", key, value: JSON.stringify(record) };
        const txn = keys.txn({ compare: [held.fence], success: [change] }, CALL_TIMEOUT_MS);
        if (!(await explained(`cannot write ${key}`, txn)).succeeded)
          throw new EnvironmentError(
            "lock_lost",
            "the lock has expired, so this machine checks the members again",
          );
      },
    };
  }

  async add(peerUrls: readonly string[], isLearner: boolean, timeoutMs: number): Promise<Admission> {
    const call = this.#surveyed.call(Cluster.MemberAdd, { peerUrls, isLearner }, { timeoutMs });
    const { member, members } = await this.#stuck.watch(
      explained("cannot add this machine", call),
      this.#surveyed.leadership(this.#members, this.#answering),
    );
    if (member === undefined)
      throw new EnvironmentError("peer_answer", "the cluster did not return the added member");
    return { memberId: member.id, members };
  }

  async remove(id: bigint, timeoutMs: number): Promise<void> {
    await explained(
      `cannot remove member ${formatId(id)}`,
      this.#surveyed.call(Cluster.MemberRemove, { id }, { timeoutMs }),
    );
  }

  async promote(id: bigint, timeoutMs: number): Promise<void> {
    const call = this.#surveyed.call(Cluster.MemberPromote, { id }, { timeoutMs });
    await explained(`cannot promote learner ${formatId(id)}`, call);
  }

  /** Whether `quorate leave` or a shrink has removed the member. */
  async hasLeft(id: bigint): Promise<boolean> {
    const { pairs } = await explained(
      `cannot read ${LEFT_KEY}`,
      this.#surveyed.keys.range({ key: LEFT_KEY }, CALL_TIMEOUT_MS),
    );
    return (pairs[0]?.value ?? "").split(" ").includes(formatId(id));
  }

  async differs(learner: Member, voters: readonly Member[]): Promise<boolean> {
    const hashOf = (member: Member, revision: number) =>
      this.#probe.hash(member, this.#location.id, revision);
    const own = await hashOf(learner, 0);
    if (own?.type !== "hash") return false;
    let isCompared = false;
    for (const voter of voters) {
      const other = await hashOf(voter, own.revision);
      if (other?.type === "hash" && other.hash === own.hash) return false;
      // A voter may lag or have compacted, which the next attempt outgrows.
      isCompared ||= other !== undefined;
    }
    return isCompared;
  }

  /** Makes a call that changes nothing, but needs the root role as a member change does. */
  async checkRole(): Promise<void> {
    await explained(undefined, this.#surveyed.call(Auth.RoleList, {}, CALL));
  }

  close(): void {
    this.#isClosed = true;
    this.#link?.close();
  }

  get #surveyed(): Link {
    return must(this.#link, () => "a lock or a change must follow a survey");
  }

  async #connect(): Promise<Link> {
    if (this.#link !== undefined && this.#link.failure === undefined) return this.#link;
    this.#link?.close();
    const { id: clusterId, peerUrls: given, listed } = this.#location;
    // The service is asked last, so that it cannot delay a machine that finds the cluster without it.
    const peerUrls = [
      ...peerUrlsOf(this.#members),
      ...given,
      ...(this.#attempts++ > 0 ? await listed() : []),
    ];
    const search = {
      clusterId,
      peerUrls,
      leaderId: this.#leaderId,
      failedId: this.#link?.leaderId === undefined ? this.#link?.connection.identity?.memberId : undefined,
      access: this.#access,
      probe: this.#probe,
    };
    const link = new Link(await explained(undefined, verifyMember(search)));
    if (this.#isClosed) link.close();
    this.#connections++;
    this.#link = link;
    return link;
  }

  /** etcd 3.4 has no linearizable member list, but the list is current after a linearizable read from the same member. */
  async #read(link: Link): Promise<Pick<Survey, "members" | "record" | "alarm">> {
    const { pairs } = await link.keys.range({ key: JOIN_RECORD_KEY }, CALL_TIMEOUT_MS);
    const { members } = await link.call(Cluster.MemberList, { linearizable: true }, CALL);
    const { leader, errors } = await link.call(Maintenance.Status, {}, CALL);
    [this.#members, this.#leaderId, this.#attempts] = [members, leader, 0];
    link.leaderId ??= leader;
    // Up to etcd 3.5.16, a follower forwards a promotion without the credentials. So the next survey seeks the new leader.
    if (leader !== link.leaderId && leader !== link.connection.identity?.memberId) {
      link.failure = "the leader has changed";
      throw new EnvironmentError("unavailable", link.failure);
    }
    return { members, record: parseJoinRecord(pairs[0]?.value ?? ""), alarm: alarmAdvice(errors) };
  }
}

const idsOf = (members: readonly Member[]): ReadonlySet<bigint> => new Set(members.map(({ id }) => id));

/** Converts a failure to the errors of RunningCluster. @param problem Without it, the failure itself names the problem. */
export async function explained<T>(problem: string | undefined, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (cause) {
    if (!(cause instanceof EtcdError)) throw cause;
    if (DENIALS.some((name) => cause.is(name))) {
      const advice =
        "set ETCDCTL_USER and ETCDCTL_PASSWORD, or ETCDCTL_CERT and ETCDCTL_KEY, for a user with the root role";
      throw new RefusedError(
        "join_denied",
        `the cluster denies access to its member API: ${cause.message}; ${advice}`,
        { cause },
      );
    }
    const code = cause.is("unhealthy") || cause.is("notEnoughStarted") ? "unhealthy" : "unavailable";
    const message =
      problem === undefined ? explainFailure(cause.message).message : `${problem}: ${cause.message}`;
    throw new EnvironmentError(code, message, { cause });
  }
}
