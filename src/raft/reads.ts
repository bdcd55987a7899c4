/** The leader's handling of linearizable reads (thesis 6.4). Pure. */
import { must } from "#lib/assert.ts";
import { hex } from "./describe.ts";
import { broadcastHeartbeat } from "./heartbeat.ts";
import { type Message, MessageType, NONE } from "./message.ts";
import type { Raft } from "./raft.ts";

/**
 * The most reads that may wait. Further reads are dropped, and their senders retry. Nodes batch their reads, so they
 * request far fewer than this in an election timeout.
 */
export const READS_WAITING_MAX = 4096;

/** Starts a read. Its index arrives as a read state, or as a message if another member asked. */
export function readIndex(raft: Raft, request: Message): void {
  if (raft.readsBeforeCommit.length + raft.readOnly.length >= READS_WAITING_MAX) {
    raft.logger.warn(() => `${hex(raft.id)} dropping index reading msg: ${READS_WAITING_MAX} are waiting`);
    return;
  }
  // Until an entry of this term is committed, our commit index may lag behind what was acknowledged (step 1). This is
  // true even for a sole voter, because a crash can lose its commit index.
  if (raft.hasCommittedInTerm()) startReads(raft, [request]);
  else raft.readsBeforeCommit.push(request);
}

/** Starts the reads that waited for the first commit of this term. */
export function releaseReads(raft: Raft): void {
  const requests = raft.readsBeforeCommit;
  if (requests.length === 0) return;
  raft.readsBeforeCommit = [];
  startReads(raft, requests);
}

/** Handles a heartbeat response, which may confirm reads. */
export function confirmReads(raft: Raft, m: Message): void {
  if (raft.config.readOnly !== "safe" || m.context.length === 0) return;
  raft.readOnly.acknowledge(m.from, m.context);
  for (const { request, index } of raft.readOnly.takeConfirmed(raft.tracker.config)) {
    respondToRead(raft, request, index);
  }
}

/** Starts confirming the reads, which all share one round of heartbeats. */
function startReads(raft: Raft, requests: readonly Message[]): void {
  const { committed } = raft.log;
  if (raft.config.readOnly === "leaseBased" || isOnlyVoter(raft)) {
    for (const request of requests) respondToRead(raft, request, committed);
    return;
  }
  for (const request of requests) raft.readOnly.add(committed, request);
  raft.readOnly.acknowledge(raft.id, raft.readOnly.heartbeatContext());
  broadcastHeartbeat(raft);
}

function respondToRead(raft: Raft, request: Message, index: number): void {
  if (request.from === NONE || request.from === raft.id) {
    const { data } = must(request.entries[0], () => "a read without its context");
    raft.readStates.push({ index, context: data });
  } else {
    raft.send(MessageType.readIndexResp, request.from, { index, entries: request.entries });
  }
}

/**
 * Whether this member is the only voter. It is not enough that there is just one, because a leader that is being
 * removed may not be that voter.
 */
function isOnlyVoter(raft: Raft): boolean {
  return raft.tracker.isSingleton() && raft.tracker.voters[0]?.id === raft.id;
}
