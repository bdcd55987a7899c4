/** The output of the Raft core. Pure. */
import type { Entry, HardState, Message, NodeId, Snapshot } from "./message.ts";
import type { ReadState, Role } from "./raft.ts";

/** Volatile state, which is never stored. */
export interface SoftState {
  readonly leader: NodeId;
  readonly role: Role;
}

/**
 * Work for the caller, to be done in field order and followed by `advance`. With asynchronous storage writes there is
 * no `advance`. `hardState`, `entries`, `snapshot` and `committed` are then informational, and storageAppend and
 * storageApply messages carry the work.
 */
export interface Ready {
  /** Undefined if unchanged. */
  readonly softState: SoftState | undefined;
  readonly readStates: readonly ReadState[];
  /** May be sent while the following fields are being written. */
  readonly messages: readonly Message[];
  /** Write this together with `entries`, not after them. Undefined if unchanged. */
  readonly hardState: HardState | undefined;
  /** An entry replaces all stored entries at and after its index. */
  readonly entries: readonly Entry[];
  /** Replaces the whole log and the state machine. Any `entries` follow it. */
  readonly snapshot: Snapshot | undefined;
  /** Whether `hardState` and `entries` must be durable before continuing. A snapshot always must be. */
  readonly mustSync: boolean;
  /** Votes and acknowledgements. Send them once this write and all earlier ones are durable. */
  readonly messagesAfterSync: readonly Message[];
  /** Apply these once each, in order. */
  readonly committed: readonly Entry[];
}
