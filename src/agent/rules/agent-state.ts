/** The state that an agent keeps on its disk, and every rule that changes it. Each change is one atomic write. Pure. */

import * as v from "valibot";
import { hasMoved } from "#discovery-api/signed/members.ts";
import { comparePositions } from "#etcd-api/peers/log-position.ts";
import { type Problem, RefusedError } from "#lib/errors.ts";
import type { InferReadonly } from "#lib/schema.ts";
import { BACKUP_STATUS } from "./backups/backup-status.ts";
import { CONTACT, type Contact } from "./contact.ts";
import {
  findReplaced,
  hasLostWrites,
  isReplaced,
  LINEAGE,
  type Lineage,
  REPORTED_GENERATION_MAX,
  toGeneration,
} from "./lineage.ts";
import {
  CLUSTER,
  type DataStatus,
  LAST_WRITE,
  type LastWrite,
  RECOVERY_FIELDS,
  type StoredData,
} from "./machine-status.ts";
import { type Attempt, isHigher, type OpenAttempt } from "./recovery/attempt.ts";
import type { ReportHint } from "./recovery/recovery-request.ts";
import {
  ATTEMPT_ID,
  BACKUP_NAME,
  CAPPED_GENERATION,
  COUNT,
  defineList,
  GENERATION,
  ID,
  NAME,
  TIME,
} from "./schemas.ts";

/**
 * How many aborted attempts an agent remembers. A frozen machine that was down during more aborts than this stays
 * frozen until the next recovery.
 */
const ABORTED_MAX = 32;

/**
 * The member as the agent last saw it. This record includes the other agents' ports, and survives damage to the
 * member's data.
 */
const REMEMBERED_MEMBER = v.object({
  ...CLUSTER.entries,
  memberId: ID,
  /** From the last report of this cluster that the member saw. A lineage overrides it. */
  generation: v.optional(CAPPED_GENERATION),
  removal: v.optional(v.picklist(["removed", "left"])),
});
export type RememberedMember = InferReadonly<typeof REMEMBERED_MEMBER>;

/** The backup status, with the cluster and the token for which it is valid. */
const REMEMBERED_BACKUPS = v.object({ clusterId: ID, token: NAME, status: BACKUP_STATUS });

/** A backup that retention must keep for a restore. */
const HELD_BACKUP = v.object({
  name: BACKUP_NAME,
  /** The attempt's generation. The backup is released once a recovery has reached this generation or a higher one. */
  generation: GENERATION,
  /** Milliseconds since 1970, by this machine's clock. */
  since: TIME,
});
export type HeldBackup = InferReadonly<typeof HELD_BACKUP>;

export const AGENT_STATE = v.object({
  ...RECOVERY_FIELDS,
  /** The token with which the member last started. */
  token: v.optional(NAME),
  /** The previous token at that start, if the secret was being replaced. */
  previousToken: v.optional(NAME),
  member: v.optional(REMEMBERED_MEMBER),
  /**
   * The last write before the member's last start. A start touches the files, which would otherwise make old data look
   * new in a recovery plan.
   */
  lastWrite: v.optional(LAST_WRITE),
  /**
   * Counts the learners that this machine has started since it last had a vote. It is stored so that a restart does not
   * reset the back-off.
   */
  unpromoted: v.optional(v.object({ clusterId: ID, count: COUNT })),
  /**
   * The cluster that this machine has joined as a learner, until its member has caught up and fits its quota. Every
   * start until then lifts the quota.
   */
  liftsQuotaIn: v.optional(ID),
  /**
   * Whether the lineage was created here or arrived in a request at this agent's port. Only then does the agent pass it
   * on. Otherwise an attacker with the secret but no route to the members could give a forged lineage to a new machine,
   * which would then use it to fence the members.
   */
  mayFence: v.optional(v.boolean()),
  /** Set from the commit of this machine's attempt until the new cluster has had a leader. */
  founding: v.optional(v.picklist(["install", "start"])),
  /** This is kept even if `--backup-to` is removed, so that the machine can report that its backups have stopped. */
  backup: v.optional(REMEMBERED_BACKUPS),
  heldBackups: v.optional(defineList(HELD_BACKUP)),
});
export type AgentState = InferReadonly<typeof AGENT_STATE>;

/** The message that two agents exchange, in a request and in its response. */
export const GREETING = v.object({
  from: CONTACT,
  /** The sender's cluster, if its member has a leader. */
  serving: v.optional(CLUSTER),
  lineage: v.optional(LINEAGE),
  /** The IDs of the sender's own aborted attempts. */
  abortedIds: defineList(ATTEMPT_ID),
});
export type Greeting = InferReadonly<typeof GREETING>;

export const EMPTY_STATE: AgentState = { attemptedGeneration: 0, attempts: [], aborted: [] };

const SUPERSEDED: Problem = {
  problem: "another recovery or restore has superseded this one",
  advice: "run `quorate status` to see its result",
};

/**
 * Records an attempt. A lower attempt of another machine stays recorded, because it may have committed already, and the
 * higher one may still abort. @throws RefusedError attempt_superseded
 */
export function recordAttempt(state: AgentState, attempt: OpenAttempt): AgentState {
  // Only a freeze uses up a generation. The chosen machine's own record does not, because the order may be based on
  // forged responses and still fail that machine's check.
  const attemptedGeneration = Math.max(state.attemptedGeneration, attempt.isOwn ? 0 : attempt.generation);
  if (state.attempts.some(({ id }) => id === attempt.id)) return { ...state, attemptedGeneration };
  const isOver = state.aborted.some(({ id }) => id === attempt.id) || !isPending(attempt, state.lineage);
  if (isOver || state.attempts.some((other) => isHigher(other, attempt))) throw createSupersededError();
  const rest = abortOwn(state, () => true, SUPERSEDED);
  return {
    ...rest,
    attempts: [...rest.attempts, attempt],
    attemptedGeneration,
  };
}

/** Aborts one of this machine's own attempts. Does nothing if the attempt has already ended. */
export function abortAttempt(state: AgentState, id: string, why: Problem): AgentState {
  return abortOwn(state, (attempt) => attempt.id === id, why);
}

/**
 * Aborts the attempt that the agent was driving when it stopped. If the machine has a new address, this disk may be a
 * copy whose original is about to commit. In that case the attempt stays open, and this machine may no longer abort it.
 */
export function abortAfterRestart(state: AgentState, self: Contact): AgentState {
  const attempts = state.attempts.flatMap((each) => {
    if (!hasMoved(each.chosen, self)) return each;
    // If this machine had not frozen itself yet, just forget the attempt. The disk has promised nothing, and the
    // order's generation may be based on forged responses.
    const isUnfrozen = each.isOwn && each.generation > state.attemptedGeneration;
    return isUnfrozen ? [] : { ...each, isOwn: false };
  });
  return abortOwn({ ...state, attempts }, () => true, {
    problem: `${self.name} was restarted before it had built the new cluster`,
    advice: "run the command again",
  });
}

/**
 * Commits the attempt, which is the point of no return.
 * @throws RefusedError attempt_superseded
 */
export function commitAttempt(state: AgentState, id: string, lineage: Lineage): AgentState {
  if (!state.attempts.some((each) => each.id === id)) throw createSupersededError();
  return { ...state, attempts: [], lineage, mayFence: true, founding: "install" };
}

/** Records the member's cluster and member list. Call it only while the member has a leader. */
export function rememberMember(
  state: AgentState,
  seen: Pick<RememberedMember, "clusterId" | "memberId" | "members">,
  report: Pick<ReportHint, "clusterId" | "generation"> | undefined,
): AgentState {
  const { member, lineage } = state;
  const known = member?.memberId === seen.memberId ? member.generation : undefined;
  // `quorate adopt --yes` raises the generation of a cluster that was restored by hand.
  const generation =
    report?.clusterId === seen.clusterId ? Math.min(report.generation, REPORTED_GENERATION_MAX) : known;
  // Until a new member has published its client URLs, its own list does not show it as a learner.
  const votes = seen.members.some(
    ({ id, isLearner, clientUrls }) => id === seen.memberId && !isLearner && clientUrls.length > 0,
  );
  const next = {
    ...state,
    member: { ...seen, generation },
    unpromoted: votes ? undefined : state.unpromoted,
  };
  if (lineage?.clusterId !== seen.clusterId) return next;
  return { ...next, lineage: { ...lineage, members: seen.members }, founding: undefined };
}

export function countUnpromoted({ unpromoted }: AgentState, clusterId: string | undefined): number {
  return unpromoted !== undefined && unpromoted.clusterId === clusterId ? unpromoted.count : 0;
}

/** Notes that this machine starts a new learner. */
export function rememberLearner(state: AgentState, clusterId: string): AgentState {
  const unpromoted = { clusterId, count: countUnpromoted(state, clusterId) + 1 };
  return { ...state, unpromoted, liftsQuotaIn: clusterId };
}

/**
 * How a greeting arrived: as a request at this agent's port, or as the answer from an address on this machine's own
 * disk. Answers from all other addresses are ignored, because a forged report can name any address.
 */
export type GreetingChannel = "request" | "answer";

/**
 * Updates the state from another agent's greeting: drops the attempts that it has aborted, and may adopt its lineage.
 * @param dataClusterId The cluster of this machine's data, if it has any.
 */
export function applyGreeting(
  state: AgentState,
  greeting: Greeting,
  channel: GreetingChannel,
  dataClusterId: string | undefined,
): AgentState {
  const { lineage, serving, abortedIds } = greeting;
  const open = state.attempts.filter(({ id }) => !abortedIds.includes(id));
  const unfrozen = open.length === state.attempts.length ? state : { ...state, attempts: open };
  if (lineage === undefined) return unfrozen;
  const isServing = serving?.clusterId === lineage.clusterId;
  const mayFence = channel === "request";
  if (lineage.clusterId === state.lineage?.clusterId) {
    const members = isServing ? serving.members : state.lineage.members;
    // Keep the known lineage, so that an answer cannot add to one that this agent passes on. The exception is a
    // request, which replaces a lineage that only came from an answer.
    const known = mayFence && !state.mayFence ? lineage : state.lineage;
    return { ...unfrozen, lineage: { ...known, members }, mayFence: mayFence || state.mayFence };
  }
  if (!isSuccessor(state, lineage, isServing, dataClusterId)) return unfrozen;
  // Abort only the attempts that do not replace the new lineage's cluster. An attempt that resolves a split in favour
  // of this side receives the other side's lineage as soon as it calls there, and must survive that.
  const rest = abortOwn(unfrozen, (each) => !isPending(each, lineage), SUPERSEDED);
  const attempts = rest.attempts.filter((each) => isPending(each, lineage));
  const founding = state.founding === "install" ? state.founding : undefined;
  return { ...rest, attempts, lineage, mayFence, founding };
}

function isSuccessor(
  { lineage: known, founding }: AgentState,
  lineage: Lineage,
  isServing: boolean,
  dataClusterId: string | undefined,
): boolean {
  if (isReplaced(known, lineage.clusterId)) return false;
  const ownId = founding === "install" ? known?.clusterId : dataClusterId;
  if (ownId === lineage.clusterId) return true;
  // Two recoveries that did not know of each other are a split, and only the operator can choose between them.
  if (ownId !== undefined && !isReplaced(lineage, ownId)) return false;
  // A machine that has not joined either recovered cluster yet follows the one that is serving.
  return known === undefined || isReplaced(lineage, known.clusterId) || isServing;
}

/** Whether an attempt still matters, which it does only if it was planned with knowledge of the last recovery. */
function isPending(attempt: Attempt, lineage: Lineage | undefined): boolean {
  return lineage === undefined || attempt.replaces.includes(lineage.clusterId);
}

function abortOwn(state: AgentState, matches: (attempt: Attempt) => boolean, why: Problem): AgentState {
  const ended = state.attempts.filter((each) => each.isOwn && matches(each));
  return {
    ...state,
    attempts: state.attempts.filter((each) => !ended.includes(each)),
    aborted: [...state.aborted, ...ended.map(({ id }) => ({ id, ...why }))].slice(-ABORTED_MAX),
  };
}

export function createSupersededError(): RefusedError {
  return new RefusedError("attempt_superseded", SUPERSEDED.problem, { advice: SUPERSEDED.advice });
}

/**
 * A nonce on a founder's disk, which shows that this is the machine that has registered. Its presence proves that the
 * member has never voted, so it must be removed once the member has data.
 */
export interface NonceMark {
  read(): string | undefined;
  /** Stores a new random nonce durably. */
  create(): string;
  remove(): void;
}

/** Combines what a data directory's files say with what the agent remembers about them. */
export function toDataStatus(stored: StoredData, { member, lineage, lastWrite }: AgentState): DataStatus {
  // A damaged log may have lost its member ID. Unless the data was moved aside, assume that it is the remembered
  // member's.
  const isRemembered =
    stored.memberId === undefined ? stored.folder === undefined : stored.memberId === member?.memberId;
  const remembered = isRemembered ? member : undefined;
  const clusterId = stored.clusterId ?? remembered?.clusterId;
  const memberId = stored.memberId ?? remembered?.memberId;
  const recorded = lineage?.clusterId === clusterId ? lineage : findReplaced(lineage, clusterId);
  const hasLeft = remembered?.removal === "left" || lineage?.leftIds.some((id) => id === memberId) === true;
  const state = stored.damage === undefined ? (remembered?.removal ?? "intact") : "damaged";
  return {
    ...correctAge(stored, lastWrite),
    clusterId,
    memberId,
    members: stored.members.length > 0 ? stored.members : (remembered?.members ?? []),
    state: hasLeft ? "left" : state,
    generation:
      recorded?.generation ?? remembered?.generation ?? toGeneration(stored.contents?.revision ?? 0),
    hasLostWrites: hasLostWrites(lineage, stored),
  };
}

/**
 * Corrects the time of the last write. A start touches the files, so if the log has not grown since then, the
 * remembered time is the true one.
 */
function correctAge(stored: StoredData, remembered: LastWrite | undefined): StoredData {
  const { lastWrite, contents } = stored;
  if (lastWrite === undefined || lastWrite.memberId !== remembered?.memberId) return stored;
  if (comparePositions(lastWrite.entry, remembered.entry) !== 0) return stored;
  return {
    ...stored,
    lastWrite: remembered,
    contents: contents && { ...contents, writtenAt: remembered.time },
  };
}
