/** The interface of checkers. */
import type { Entry, HardState, Message, Snapshot } from "#raft/message.ts";
import type { ReadState } from "#raft/raft.ts";
import type { History } from "../history.ts";
import type { Member } from "../member.ts";

/** The members and their committed history. */
export interface GroupView {
  readonly members: readonly Member[];
  readonly history: History;
}

/** Event hooks. A checker implements the ones it needs. */
export interface Checker {
  readonly name: string;
  /** A running member handled an event. */
  onStep?(member: Member): void;
  onElected?(member: Member): void;
  /** The member's commit index advanced from `from`. */
  onCommit?(member: Member, from: number): void;
  /** The member added these entries to its log and requested their write. */
  onWrite?(member: Member, entries: readonly Entry[]): void;
  /** A hard state became durable. */
  onPersisted?(member: Member, state: HardState): void;
  onSend?(m: Message): void;
  /** Called after the entry has changed the state machine. */
  onApply?(member: Member, entry: Entry): void;
  onRestore?(member: Member, snapshot: Snapshot): void;
  /** The member restarted after a crash. */
  onStart?(member: Member): void;
  /** A proposal was acknowledged to its client. */
  onAcknowledged?(proposal: number, index: number): void;
  onReadRequest?(read: number): void;
  onReadResponse?(member: Member, read: number, state: ReadState): void;
  /** The group has converged after the faults. `group` is the final configuration. */
  onSettled?(group: readonly Member[]): void;
}
