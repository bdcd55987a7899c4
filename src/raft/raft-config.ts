/** The settings of a Raft core. Pure. */
import { assert } from "#lib/assert.ts";
import { isLocalThread, NONE, type NodeId } from "./message.ts";
import type { RaftLogger } from "./raft-logger.ts";
import type { Storage } from "./storage.ts";

/**
 * How a leader confirms its leadership for a read. `safe` waits for a quorum to respond to a heartbeat (thesis 6.4).
 * `leaseBased` relies on `checkQuorum`, which requires bounded clock drift (thesis 6.4.1).
 */
export type ReadOnlyOption = "safe" | "leaseBased";

/** Sizes are bytes as `entrySize` counts them; `Infinity` means no limit. */
export interface RaftConfig {
  readonly id: NodeId;
  /** A follower campaigns after a random `[electionTicks, 2 × electionTicks)` ticks without a leader. */
  readonly electionTicks: number;
  /** Ticks between heartbeats of a leader. */
  readonly heartbeatTicks: number;
  readonly storage: Storage;
  /** The last index applied before a restart, or 0. Entries up to it are not handed out again. */
  readonly applied: number;
  /** Requests writes with messages to storage threads instead of using `advance` (see `raw-node.ts`). */
  readonly asyncStorageWrites: boolean;
  /** The size limit for the entries of one append. With 0, each append carries one entry. */
  readonly messageBytesMax: number;
  /** The size limit for committed entries that were handed out and have not been applied yet. */
  readonly applyingBytesMax: number;
  /** The size limit for the data of a leader's uncommitted entries. Beyond it, proposals are dropped. */
  readonly uncommittedBytesMax: number;
  /** The most unacknowledged appends to one follower. */
  readonly inflightMessagesMax: number;
  /** The size limit for the data in unacknowledged appends to one follower. 0 means no limit. */
  readonly inflightBytesMax: number;
  /** A leader steps down if no quorum responds for an election timeout (thesis 6.2). */
  readonly checkQuorum: boolean;
  /** A candidate first checks that it could win, so that a partitioned member cannot disrupt others (thesis 9.6). */
  readonly preVote: boolean;
  readonly readOnly: ReadOnlyOption;
  /** Followers drop proposals instead of passing them to the leader. */
  readonly disableProposalForwarding: boolean;
  /** Skips the checks of proposed configuration changes, for callers that order and check the changes themselves. */
  readonly disableConfChangeValidation: boolean;
  /** A leader that is removed, or made a learner, steps down when that is applied (thesis 4.2.2). */
  readonly stepDownOnRemoval: boolean;
  readonly logger: RaftLogger;
  /** The only source of randomness, for election timeouts. Returns a uniform integer in `[0, limit)`. */
  readonly random: (limit: number) => number;
}

/** @throws InvariantError for invalid settings. The caller must validate user input first. */
export function checkConfig(config: RaftConfig): void {
  const { id, electionTicks, heartbeatTicks, messageBytesMax, inflightBytesMax } = config;
  assert(id !== NONE && !isLocalThread(id), () => `${id} cannot be the id of a member`);
  assert(heartbeatTicks > 0, () => `heartbeat ticks must be more than 0, not ${heartbeatTicks}`);
  assert(
    electionTicks > heartbeatTicks,
    () => `election ticks (${electionTicks}) must be more than heartbeat ticks (${heartbeatTicks})`,
  );
  assert(config.applyingBytesMax > 0, () => "the size limit for applying entries must be more than 0");
  assert(
    inflightBytesMax === 0 || inflightBytesMax >= messageBytesMax,
    () => `bytes in flight (${inflightBytesMax}) must allow a whole message (${messageBytesMax})`,
  );
  assert(
    config.readOnly !== "leaseBased" || config.checkQuorum,
    () => "lease-based reads require checkQuorum",
  );
}
