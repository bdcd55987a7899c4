/** The facts about a cluster, whoever has collected them. An optional fact is absent if the source lacks it. Pure. */
import type { Problem } from "#lib/errors.ts";
import type { Cause, Finding } from "./finding.ts";
import type { MemberEvidence } from "./member-health.ts";

export interface ClusterFacts {
  /** Whether the members run under `quorate join` with a join URL. This decides which commands the advice names. */
  readonly hasAgents: boolean;
  /** Whether the cluster is known never to have served. */
  readonly isForming?: boolean | undefined;
  /** The wanted number of voters. */
  readonly size?: number | undefined;
  /** Every listed member, whether or not it answers. */
  readonly members: readonly MemberFacts[];
  /** The machines that want to become members, and are not listed yet. */
  readonly newcomers?: readonly MachineFacts[] | undefined;
  /** The machines that wanted to become members and no longer answer, each with what it last said. */
  readonly absentees?: readonly { readonly name: string; readonly reason: string }[] | undefined;
  /** `member` is the ID of the member that has raised the alarm, or empty. */
  readonly alarms: readonly { readonly member: string; readonly type: string }[];
  /** The results of the rules that only this source has the facts for. */
  readonly findings?: readonly Finding[] | undefined;
}

export interface MachineFacts {
  /** For a member that has no name yet, its ID. */
  readonly name: string;
  /** The last error of a member that has exited or may not start. */
  readonly failure?: Problem | undefined;
  /** The reason that the machine gives for waiting. */
  readonly waitingFor?: string | undefined;
  /** Set while it counts down to the replacement of the member that `waitingFor` names. */
  readonly replacesInMs?: number | undefined;
  readonly isDiskFull?: boolean | undefined;
  readonly certificate?: CertificateFacts | undefined;
  readonly clock?: ClockFacts | undefined;
}

export interface MemberFacts extends MachineFacts, Omit<MemberEvidence, "isCorrupt"> {
  /** Lower-case hex. */
  readonly id: string;
  readonly isLearner: boolean;
  /** Set for a member that was added and has never started: the peer URLs with which it was added. */
  readonly addedAt?: string | undefined;
  /** The member's own claim. A member whose disk hangs keeps saying what was last true. */
  readonly claim?: "leader" | "follower" | "no-leader" | undefined;
  /** Whether it may be serving, but cannot be asked. */
  readonly isHidden?: boolean | undefined;
  /** How the attempts to reach it have ended, such as `connection refused`. */
  readonly silence?: string | undefined;
  /** Why it is hidden, or else why it lacks the data or the address that the cluster knows it by. */
  readonly cause?: Cause | undefined;
  /** Whether it keeps crashing, although it may serve at this moment. */
  readonly isCrashing?: boolean | undefined;
  readonly isDefragmenting?: boolean | undefined;
  /** etcd's version, such as `3.5.21`. */
  readonly version?: string | undefined;
  readonly database?: DatabaseFacts | undefined;
}

export interface DatabaseFacts {
  /** The size of the file, which is what the quota limits. */
  readonly dbBytes?: number | undefined;
  readonly quotaBytes?: number | undefined;
  readonly revision?: number | undefined;
  readonly compactRevision?: number | undefined;
  /** Whether an agent defragments it, compacts it and disarms the NOSPACE alarm. */
  readonly managesSpace?: boolean | undefined;
  /** Whether its disk has no room for the copy that a defragmentation makes. */
  readonly lacksRoomForCopy?: boolean | undefined;
}

/** The member's certificate that expires first. Times are milliseconds since 1970. */
export interface CertificateFacts {
  readonly file?: string | undefined;
  readonly from: number;
  readonly until: number;
  /** The time of the check, by the clock that matters to the member. */
  readonly checkedAt: number;
}

export interface ClockFacts {
  /** The machine's clock minus that of the machine that asks. */
  readonly aheadMs: number;
  /** The margin of error, since the clock was read at an unknown moment of the round trip. */
  readonly uncertainMs: number;
}
