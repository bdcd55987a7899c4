/** One survey of a running cluster, and the operations that a joining machine performs on it. Pure. */

import type { JoinRecord } from "#discovery-api/health/join-record.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { ClusterVersions } from "#etcd-core/cluster/check-version.ts";
import type { MachineStatus } from "../machine-status.ts";
import type { PeerTraffic } from "./peer-traffic.ts";

export interface Survey {
  /** The number of the connection that the survey used. Evidence from different connections is not compared. */
  readonly connection?: number;
  /** Raft's term. If it has changed since the last survey, the quorum may have been lost in between. */
  readonly term?: number | undefined;
  /** From a linearizable read, which also proves a quorum. */
  readonly members: readonly ReportedMember[];
  readonly record: JoinRecord | undefined;
  /** The members that responded to this machine. */
  readonly answering: ReadonlySet<string>;
  /** The members that only accepted a connection, as a paused process does. */
  readonly listening: ReadonlySet<string>;
  /** The traffic counters, by the ID of the member that reported them. */
  readonly traffic: ReadonlyMap<string, PeerTraffic>;
  /** The answers of the members' agents, by member ID. */
  readonly agents?: ReadonlyMap<string, Pick<MachineStatus, "member" | "failure">> | undefined;
  /** False if a member is older than etcd 3.4. */
  readonly hasLearners: boolean;
  readonly versions?: ClusterVersions;
  /** Describes an alarm that blocks writes, and how to clear it. */
  readonly alarm?: string | undefined;
}

/** Only `survey` opens a connection. Every method throws EnvironmentError if a retry may help, and RefusedError otherwise. */
export interface RunningCluster {
  survey(): Promise<Survey>;
  /** Takes the cluster's lock. Returns undefined if another machine holds it. */
  tryLock(): Promise<JoinLock | undefined>;
  /** @throws EnvironmentError `unhealthy` if etcd's strict reconfiguration check rejects the member. */
  add(peerUrls: readonly string[], isLearner: boolean, timeoutMs: number): Promise<Admission>;
  remove(id: string, timeoutMs: number): Promise<void>;
  promote(id: string, timeoutMs: number): Promise<void>;
  /** Whether the learner's key hash was compared with at least one voter's, and matched none of them. */
  hasDifferentKeys(learner: ReportedMember, voters: readonly ReportedMember[]): Promise<boolean>;
}

export interface JoinLock {
  /** Stores or deletes the record. @throws EnvironmentError if the lock has been lost. */
  write(record: JoinRecord | undefined): Promise<void>;
  release(): Promise<void>;
}

export interface Admission {
  readonly memberId: string;
  /** Includes the new member. */
  readonly members: readonly ReportedMember[];
}
