/**
 * The interface of the Raft core: it takes inputs and returns a `Ready`. Pure, and not reentrant.
 *
 * Synchronous use: while `hasReady()`, process `ready()` and call `advance()`.
 * With `asyncStorageWrites`: send the messages of `ready()`. Process those for `APPEND_THREAD` and `APPLY_THREAD` in
 * order, then deliver their `responses` to peers or to `step`. The next `ready()` need not wait for a write.
 */
import { assert } from "#lib/assert.ts";
import type { ConfChange, ConfState } from "./conf.ts";
import { toConfChangeEntry } from "./conf-entry.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  EMPTY_HARD_STATE,
  type Entry,
  entriesSize,
  type HardState,
  isLocalThread,
  isLocalType,
  isResponseType,
  isWellFormed,
  type Message,
  type MessageFields,
  MessageType,
  NO_MESSAGES,
  NONE,
  type NodeId,
  proposal,
  raftMessage,
} from "./message.ts";
import { Raft, type ReadState, type StepResult } from "./raft.ts";
import type { RaftConfig } from "./raft-config.ts";
import type { Ready, SoftState } from "./ready.ts";
import { getRaftStatus, type Status } from "./status.ts";

/** A peer's message is ignored if it has a `local` type, is a response from an `unknownPeer`, or is `malformed`. */
export type DeliveryResult = StepResult | "local" | "unknownPeer" | "malformed";

const NO_READ_STATES: readonly ReadState[] = [];

export class RawNode {
  /** Exposed for reading only. */
  readonly raft: Raft;
  readonly #isAsync: boolean;
  #softState: SoftState;
  #hardState: HardState;
  /** The messages to deliver locally on `advance`. Undefined unless a `Ready` is outstanding. */
  #ownResponses: Message[] | undefined = undefined;

  constructor(config: RaftConfig) {
    this.raft = new Raft(config);
    this.#isAsync = config.asyncStorageWrites;
    this.#softState = { leader: this.raft.leader, role: this.raft.role };
    this.#hardState = this.raft.hardState();
  }

  tick(): void {
    this.raft.tick();
  }

  /** Starts an election now. */
  campaign(): void {
    this.#stepLocal(MessageType.hup, NONE);
  }

  /** Proposes consecutive entries, one for each item. */
  propose(data: readonly Uint8Array[]): StepResult {
    return this.#stepLocal(MessageType.prop, this.raft.id, { entries: data.map((each) => proposal(each)) });
  }

  /**
   * Proposes a configuration change. If another change is pending, the proposal is accepted but becomes an empty entry.
   */
  proposeConfChange(change: ConfChange): StepResult {
    return this.#stepLocal(MessageType.prop, NONE, { entries: [toConfChangeEntry(change)] });
  }

  /**
   * Call when a committed configuration change is applied, unless the state machine rejects it.
   * @throws RefusedError if the change is invalid for the current configuration.
   */
  applyConfChange(change: ConfChange): ConfState {
    return this.raft.applyConfChange(change);
  }

  /** Requests a read index. The result is a read state with this context, unless the request is lost. */
  readIndex(context: Uint8Array): void {
    this.#stepLocal(MessageType.readIndex, NONE, { entries: [proposal(context)] });
  }

  transferLeader(to: NodeId): void {
    this.#stepLocal(MessageType.transferLeader, to);
  }

  /** Lets a follower vote immediately when its leader is known to be gone. */
  forgetLeader(): void {
    this.#stepLocal(MessageType.forgetLeader, NONE);
  }

  /** Reports that a message to `id` could not be sent. */
  reportUnreachable(id: NodeId): void {
    this.#stepLocal(MessageType.unreachable, id);
  }

  /** Reports the result of sending a snapshot to `id`. */
  reportSnapshot(id: NodeId, result: "finished" | "failed"): void {
    this.#stepLocal(MessageType.snapStatus, id, { reject: result === "failed" });
  }

  /** Delivers a peer's message or a storage thread's response. */
  step(m: Message): DeliveryResult {
    if (!isLocalThread(m.from)) {
      if (isLocalType(m.type)) return "local";
      if (isResponseType(m.type) && this.raft.tracker.progress(m.from) === undefined) return "unknownPeer";
      if (!isWellFormed(m)) return "malformed";
    }
    return this.raft.step(m);
  }

  hasReady(): boolean {
    const { raft } = this;
    const { log } = raft;
    return (
      raft.messages.length > 0 ||
      raft.messagesAfterAppend.length > 0 ||
      raft.readStates.length > 0 ||
      log.unstable.hasNextEntries() ||
      log.unstable.nextSnapshot() !== undefined ||
      log.hasNextCommitted(!this.#isAsync) ||
      this.#hasSoftStateChanged() ||
      this.#hasHardStateChanged()
    );
  }

  /** Returns the pending work and marks it as in progress, so that it is returned only once. */
  ready(): Ready {
    assert(this.#ownResponses === undefined, () => "ready() again before advance()");
    const { raft } = this;
    const { log } = raft;
    const messages = raft.messages;
    const afterAppend = raft.messagesAfterAppend;
    const readStates = raft.readStates;
    raft.messages = [];
    raft.messagesAfterAppend = [];
    if (readStates.length > 0) raft.readStates = [];

    const entries = log.unstable.nextEntries();
    const snapshot = log.unstable.nextSnapshot();
    const committed = log.nextCommitted(!this.#isAsync);
    const before = this.#hardState;
    const softState = this.#hasSoftStateChanged() ? { leader: raft.leader, role: raft.role } : undefined;
    const hardState = this.#hasHardStateChanged() ? raft.hardState() : undefined;
    if (softState !== undefined) this.#softState = softState;
    if (hardState !== undefined) this.#hardState = hardState;
    const mustSync = entries.length > 0 || raft.vote !== before.vote || raft.term !== before.term;

    const responses: Message[] = [];
    // Cover all unstable entries, not only new ones: an earlier confirmation may have been ignored after a term change.
    if (log.unstable.length > 0 || snapshot !== undefined)
      responses.push(this.#buildAppendResponse(snapshot));
    let messagesAfterSync: readonly Message[] = NO_MESSAGES;
    if (this.#isAsync) {
      const hasWrite = entries.length > 0 || hardState !== undefined || snapshot !== undefined;
      if (hasWrite || afterAppend.length > 0) {
        messages.push(this.#buildAppendRequest(hardState, entries, snapshot, [...afterAppend, ...responses]));
      }
      if (committed.length > 0) messages.push(this.#buildApplyRequest(committed));
    } else {
      messagesAfterSync = afterAppend.filter((m) => m.to !== raft.id);
      this.#ownResponses = afterAppend.filter((m) => m.to === raft.id).concat(responses);
      if (committed.length > 0) this.#ownResponses.push(this.#buildApplyResponse(committed));
    }
    log.unstable.acceptInProgress();
    const lastCommitted = committed.at(-1);
    if (lastCommitted !== undefined) {
      log.acceptApplying(lastCommitted.index, entriesSize(committed), !this.#isAsync);
    }
    return {
      softState,
      readStates: readStates.length > 0 ? readStates : NO_READ_STATES,
      messages,
      hardState,
      entries,
      snapshot,
      mustSync,
      messagesAfterSync,
      committed,
    };
  }

  /** Reports that the last `Ready` is stored, sent and applied. Not used with `asyncStorageWrites`. */
  advance(): void {
    const responses = this.#ownResponses;
    assert(responses !== undefined, () => "advance() without a ready() before it");
    this.#ownResponses = undefined;
    for (const response of responses) this.raft.step(response);
  }

  status(): Status {
    return getRaftStatus(this.raft);
  }

  /** Steps a local message, which has no term. */
  #stepLocal(type: MessageType, from: NodeId, fields?: MessageFields): StepResult {
    return this.raft.step(raftMessage(type, from, NONE, 0, fields));
  }

  #hasSoftStateChanged(): boolean {
    return this.raft.leader !== this.#softState.leader || this.raft.role !== this.#softState.role;
  }

  #hasHardStateChanged(): boolean {
    const { term, vote, log } = this.raft;
    const hardState = this.#hardState;
    return term !== hardState.term || vote !== hardState.vote || log.committed !== hardState.commit;
  }

  /** Builds the message that asks the append thread for a write. A term of 0 means that the hard state is unchanged. */
  #buildAppendRequest(
    hardState: HardState | undefined,
    entries: readonly Entry[],
    snapshot: Ready["snapshot"],
    responses: readonly Message[],
  ): Message {
    const { term, vote, commit } = hardState ?? EMPTY_HARD_STATE;
    const fields = { vote, commit, entries, snapshot, responses };
    return raftMessage(MessageType.storageAppend, this.raft.id, APPEND_THREAD, term, fields);
  }

  /**
   * Builds the message that confirms that everything so far is stored. It is only valid in the current term. By a later
   * term, the same entries may have been replaced and then appended again, while the write of the replacement is still
   * under way.
   */
  #buildAppendResponse(snapshot: Ready["snapshot"]): Message {
    const { id, term, log } = this.raft;
    const isLogUnstable = log.unstable.length > 0;
    return raftMessage(MessageType.storageAppendResp, APPEND_THREAD, id, term, {
      index: isLogUnstable ? log.lastIndex() : 0,
      logTerm: isLogUnstable ? log.lastTerm() : 0,
      snapshot,
    });
  }

  #buildApplyRequest(entries: readonly Entry[]): Message {
    const fields = { entries, responses: [this.#buildApplyResponse(entries)] };
    return raftMessage(MessageType.storageApply, this.raft.id, APPLY_THREAD, 0, fields);
  }

  #buildApplyResponse(entries: readonly Entry[]): Message {
    return raftMessage(MessageType.storageApplyResp, APPLY_THREAD, this.raft.id, 0, { entries });
  }
}
