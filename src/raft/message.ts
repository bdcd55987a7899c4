/**
 * The values that Raft members exchange and store: messages, entries, hard states and snapshots. Pure.
 *
 * Field names and numbers follow `src/etcd-api/proto/raft.proto`, so they map directly to the wire format. A message always
 * has every field, with zero for absent ones. Having a single object shape keeps the hot path fast.
 */

import { getVarintSize } from "#etcd-api/proto/wire.ts";
import { assert } from "#lib/assert.ts";
import type { ConfState } from "./conf.ts";

/** A member's id: an unsigned 64-bit number. */
export type NodeId = bigint;

/** No member: no leader is known, or no vote was cast. */
export const NONE: NodeId = 0n;

/** The id of the local thread that stores entries, hard states and snapshots (asynchronous storage writes). */
export const APPEND_THREAD: NodeId = 0xffff_ffff_ffff_ffffn;

/** The id of the local thread that applies committed entries (asynchronous storage writes). */
export const APPLY_THREAD: NodeId = 0xffff_ffff_ffff_fffen;

/** Wire numbers of `raftpb.MessageType`. See `isLocalType` for the types that a peer must not send. */
export const MessageType = {
  hup: 0,
  beat: 1,
  prop: 2,
  app: 3,
  appResp: 4,
  vote: 5,
  voteResp: 6,
  snap: 7,
  heartbeat: 8,
  heartbeatResp: 9,
  unreachable: 10,
  snapStatus: 11,
  checkQuorum: 12,
  transferLeader: 13,
  timeoutNow: 14,
  readIndex: 15,
  readIndexResp: 16,
  preVote: 17,
  preVoteResp: 18,
  storageAppend: 19,
  storageAppendResp: 20,
  storageApply: 21,
  storageApplyResp: 22,
  forgetLeader: 23,
} as const;
export type MessageType = (typeof MessageType)[keyof typeof MessageType];

/** Wire numbers of `raftpb.EntryType`. */
export const EntryType = { normal: 0, confChange: 1, confChangeV2: 2 } as const;
export type EntryType = (typeof EntryType)[keyof typeof EntryType];

/**
 * A log entry. It is immutable, so references can be shared. `data` is empty in a leader's first entry of a term, and
 * in a rejected configuration change.
 */
export interface Entry {
  readonly type: EntryType;
  readonly term: number;
  readonly index: number;
  readonly data: Uint8Array;
}

/** The persistent state (paper, figure 2), plus the last known commit index. */
export interface HardState {
  readonly term: number;
  readonly vote: NodeId;
  readonly commit: number;
}

/** The state machine at an index. It replaces all entries up to that index. */
export interface Snapshot {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  readonly data: Uint8Array;
}

/**
 * The meaning of a field depends on the message type:
 * - `logTerm`, `index`: the entry before `entries` (app), the last entry (vote), the last matched or the rejected entry
 *   (appResp), or the read index (readIndexResp).
 * - `rejectHint`, with `logTerm`: where the leader should try next (appResp with `reject`).
 * - `context`: the reads that a heartbeat confirms, or the mark of a leadership transfer.
 * - `vote`, `responses`: storageAppend and storageApply only. The storage thread delivers each response once the write
 *   is durable or the entries are applied.
 */
export interface Message {
  readonly type: MessageType;
  readonly to: NodeId;
  readonly from: NodeId;
  readonly term: number;
  readonly logTerm: number;
  readonly index: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
  readonly vote: NodeId;
  readonly snapshot: Snapshot | undefined;
  readonly reject: boolean;
  readonly rejectHint: number;
  readonly context: Uint8Array;
  readonly responses: readonly Message[];
}

export const NO_BYTES = new Uint8Array(0);
export const NO_ENTRIES: readonly Entry[] = [];
export const NO_MESSAGES: readonly Message[] = [];
export const EMPTY_HARD_STATE: HardState = { term: 0, vote: NONE, commit: 0 };

/** A message without its envelope. */
export type MessageFields = Partial<Omit<Message, "type" | "from" | "to" | "term">>;

const NO_FIELDS: MessageFields = {};

/**
 * Creates a message, with zero in the omitted fields. All messages are created here, so that they share one hidden
 * class. Local messages and forwarded requests have term 0.
 */
export function raftMessage(
  type: MessageType,
  from: NodeId,
  to: NodeId,
  term: number,
  fields: MessageFields = NO_FIELDS,
): Message {
  return {
    type,
    to,
    from,
    term,
    logTerm: fields.logTerm ?? 0,
    index: fields.index ?? 0,
    entries: fields.entries ?? NO_ENTRIES,
    commit: fields.commit ?? 0,
    vote: fields.vote ?? NONE,
    snapshot: fields.snapshot,
    reject: fields.reject ?? false,
    rejectHint: fields.rejectHint ?? 0,
    context: fields.context ?? NO_BYTES,
    responses: fields.responses ?? NO_MESSAGES,
  };
}

/** Creates an entry to which the leader has yet to assign a term and an index. */
export function proposal(data: Uint8Array, type: EntryType = EntryType.normal): Entry {
  return { type, term: 0, index: 0, data };
}

export function isEmptyHardState(state: HardState): boolean {
  return state.term === 0 && state.vote === NONE && state.commit === 0;
}

/** Whether the type is local to a member. Such a message from a peer is forged. */
export function isLocalType(type: MessageType): boolean {
  switch (type) {
    case MessageType.hup:
    case MessageType.beat:
    case MessageType.unreachable:
    case MessageType.snapStatus:
    case MessageType.checkQuorum:
    case MessageType.storageAppend:
    case MessageType.storageAppendResp:
    case MessageType.storageApply:
    case MessageType.storageApplyResp:
      return true;
    default:
      return false;
  }
}

/** Whether the type is a response. Responses are only accepted from members of the configuration. */
export function isResponseType(type: MessageType): boolean {
  switch (type) {
    case MessageType.appResp:
    case MessageType.voteResp:
    case MessageType.heartbeatResp:
    case MessageType.unreachable:
    case MessageType.readIndexResp:
    case MessageType.preVoteResp:
    case MessageType.storageAppendResp:
    case MessageType.storageApplyResp:
      return true;
    default:
      return false;
  }
}

/**
 * The highest term that a message may carry. Real elections never reach it. Without a limit, one forged message could
 * move a cluster so close to the largest safe integer that it could no longer elect a leader.
 */
export const TERM_MAX = 2 ** 52;

/**
 * Whether a correct member could have sent the message. In particular, an append's entries must have consecutive
 * indexes, and terms that never decrease or exceed the leader's.
 */
export function isWellFormed(m: Message): boolean {
  if (m.term > TERM_MAX) return false;
  if (m.type === MessageType.snap) return m.snapshot !== undefined;
  if (m.type === MessageType.readIndex) return m.entries.length === 1;
  if (m.type === MessageType.prop) return m.entries.length > 0;
  if (m.type !== MessageType.app) return true;
  let { index, logTerm: term } = m;
  for (const entry of m.entries) {
    index += 1;
    if (entry.index !== index || entry.term < term) return false;
    term = entry.term;
  }
  return term <= m.term;
}

/** True for the two ids of the local storage threads. */
export function isLocalThread(id: NodeId): boolean {
  return id === APPEND_THREAD || id === APPLY_THREAD;
}

/** The encoded size of an entry in bytes (`raftpb.Entry.Size`), which the size limits use. */
export function entrySize(entry: Entry): number {
  const data = entry.data.length;
  const payload = data === 0 ? 0 : 1 + getVarintSize(data) + data;
  return 2 + 1 + getVarintSize(entry.term) + 1 + getVarintSize(entry.index) + payload;
}

/** The sum of `entrySize`. */
export function entriesSize(entries: readonly Entry[]): number {
  let size = 0;
  for (const entry of entries) size += entrySize(entry);
  return size;
}

/** The total size of the entries' data. An empty entry counts as 0, so that no limit can reject it. */
export function payloadSize(entries: readonly Entry[]): number {
  let size = 0;
  for (const entry of entries) size += entry.data.length;
  return size;
}

/** Returns how many of `entries[from, to)` fit into `maxBytes`, but at least one if there are any. */
export function countEntriesWithin(
  entries: readonly Entry[],
  from: number,
  to: number,
  maxBytes: number,
): number {
  let size = 0;
  for (let at = from; at < to; at += 1) {
    const entry = entries[at];
    assert(entry !== undefined, () => `entry at position ${at} of [${from}, ${to}) is absent`);
    size += entrySize(entry);
    if (size > maxBytes && at > from) return at - from;
  }
  return to - from;
}
