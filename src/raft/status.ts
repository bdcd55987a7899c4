/** The state of a member, for operators and metrics: a copy that later steps do not change. Pure. */
import type { ConfState } from "./conf.ts";
import type { HardState, NodeId } from "./message.ts";
import type { Raft } from "./raft.ts";
import type { SoftState } from "./ready.ts";

export interface Status {
  readonly id: NodeId;
  readonly hardState: HardState;
  readonly softState: SoftState;
  readonly applied: number;
  /** Index of the last entry here, whether stored or not. */
  readonly lastIndex: number;
  /** The target of a leadership transfer, or 0. */
  readonly transferee: NodeId;
  readonly config: ConfState;
  /** Sorted by id. Empty unless this member is the leader. */
  readonly members: readonly MemberProgress[];
}

/** A member's replication progress (see `progress.ts`). */
export interface MemberProgress {
  readonly id: NodeId;
  readonly match: number;
  /** The whole progress in one line, as etcd's scripts show it. */
  readonly text: string;
}

export function getRaftStatus(raft: Raft): Status {
  const members = raft.role === "leader" ? raft.tracker.members : [];
  return {
    id: raft.id,
    hardState: raft.hardState(),
    softState: { leader: raft.leader, role: raft.role },
    applied: raft.log.applied,
    lastIndex: raft.log.lastIndex(),
    transferee: raft.transferee,
    config: raft.tracker.config,
    members: members.map((member) => ({ id: member.id, match: member.match, text: member.describe() })),
  };
}
