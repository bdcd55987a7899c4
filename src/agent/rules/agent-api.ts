/** The calls at an agent's port. The supervisor implements them, and the client sends them. Pure. */

import * as v from "valibot";
import { EnvironmentError } from "#lib/errors.ts";
import type { InferReadonly } from "#lib/schema.ts";
import type { Greeting } from "./agent-state.ts";
import type { KeySummary, LeaseSummary, PrefixOrder, PreviewOrder } from "./backups/restored-keys.ts";
import { CONTACT } from "./contact.ts";
import type { ListedBackup, MachineStatus } from "./machine-status.ts";
import type { ConnectionFailure } from "./machine-survey.ts";
import type { Attempt } from "./recovery/attempt.ts";
import { BACKUP_ORIGIN, RESTORE_TARGET, type RecoveryOrder } from "./recovery/recovery-request.ts";
import { BACKUP_NAME, defineList, ERROR_CODE, ID, NAME, PROBLEM_FIELDS, PROSE } from "./schemas.ts";
import type { JoinClock } from "./wait-log.ts";

/** A client throws NoAnswerError, or the agent's own RefusedError or EnvironmentError. Every call is safe to repeat. */
export interface AgentApi {
  /** Answers within about a second. It is the only call that needs no signature. */
  status(): Promise<MachineStatus>;
  /** Also reads all data, lists the backups and tries the steps of a recovery, which can take minutes. */
  inspect(query: InspectionQuery): Promise<MachineStatus>;
  greet(greeting: Greeting): Promise<Greeting>;
  /** Calls the peer port and the agent's port of a machine that wants to join, to check that they are reachable. */
  callBack(caller: CallBackRequest): Promise<CallBackResult>;
  /** Records the attempt durably, and resolves once the member has stopped. */
  freeze(attempt: Attempt): Promise<void>;
  /** Records the attempt durably, and drives it in the background. */
  recover(order: RecoveryOrder): Promise<void>;
  /**
   * Takes a backup that includes every earlier write, and resolves once it has been read back and listed. Repeating the
   * call just takes another backup.
   */
  backUp(request: BackupRequest): Promise<ListedBackup>;
  /** Fetches a moment from the backups, and compares its leases and users with the present ones. It keeps nothing. */
  previewLeases(backup: PreviewOrder): Promise<LeaseSummary>;
  /** Takes one step of the restore of a prefix, and returns what has become of its keys so far. */
  restorePrefix(order: PrefixOrder): Promise<KeySummary>;
  /** Ends that restore, even in the middle of a step, and removes its files. */
  discardPrefix(order: Pick<PrefixOrder, "id">): Promise<void>;
  /**
   * Begins a restart if it is this machine's turn. The agent does not remember an order that has to wait.
   * @throws RefusedError incompatible if the installed etcd must not run in this cluster.
   */
  restart(order: RestartOrder): Promise<RestartResult>;
}

export const RESTART_ORDER = v.object({
  /** The run to end. An order for any other does nothing, so that repeated and concurrent orders restart a machine once. */
  run: NAME,
  /** Whether to stop although the cluster could lose its quorum. */
  force: v.boolean(),
});
export type RestartOrder = InferReadonly<typeof RESTART_ORDER>;

export const RESTART_RESULT = v.object({
  /** Why the machine may not stop yet. Absent once that run is ending, or has ended. */
  waitingFor: v.optional(PROSE),
});
export type RestartResult = InferReadonly<typeof RESTART_RESULT>;

export const BACKUP_REQUEST = v.object({
  /**
   * The backups that other machines have already taken for the same command. If one of them is in this machine's
   * destination, it is returned instead of a new one.
   */
  taken: defineList(BACKUP_NAME),
});
export type BackupRequest = InferReadonly<typeof BACKUP_REQUEST>;

export const CALL_BACK_REQUEST = v.object({
  ...CONTACT.entries,
  instance: ID,
  /**
   * Set if the caller is a running learner. A member of this cluster must then respond at the peer port, and the
   * agent's port is not called.
   */
  clusterId: v.optional(ID),
});
export type CallBackRequest = InferReadonly<typeof CALL_BACK_REQUEST>;

/** Each failure is a readable list of addresses and reasons. It is absent if the port was reached. */
export const CALL_BACK_RESULT = v.object({ peerFailure: v.optional(PROSE), agentFailure: v.optional(PROSE) });
export type CallBackResult = InferReadonly<typeof CALL_BACK_RESULT>;

const PIECE_QUERY = v.object({
  /** No backup's reach goes beyond this target. Without one, the chains of all recent backups are listed. */
  target: v.optional(RESTORE_TARGET),
  /** If set, only the chain of the backup with this name is listed. */
  backup: v.optional(BACKUP_NAME),
  /** Whether to read the pieces that lead to the target. That finds any damage, and the exact revision for a time. */
  readsPieces: v.optional(v.boolean()),
});
export type PieceQuery = InferReadonly<typeof PIECE_QUERY>;

export const INSPECTION_QUERY = v.object({
  origin: v.optional(BACKUP_ORIGIN),
  /** Reuses the last listing of backups, so that a slow bucket does not keep a cluster frozen. */
  reusesListing: v.boolean(),
  /** Without it, a new listing only has the full backups. */
  pieces: v.optional(PIECE_QUERY),
});
export type InspectionQuery = InferReadonly<typeof INSPECTION_QUERY>;

/** The body of every response that is not a success. */
export const ERROR_BODY = v.object({ ...PROBLEM_FIELDS, code: ERROR_CODE });

/** No agent of this token has answered. The call may still have taken effect. */
export class NoAnswerError extends EnvironmentError {
  readonly failure: ConnectionFailure;

  constructor(address: string, failure: ConnectionFailure, options?: ErrorOptions) {
    super("agent_unreachable", `cannot reach the agent at ${address}: ${failure.text}`, options);
    this.failure = failure;
  }
}

/** How long to wait for an agent that was silent last time. A later response still counts for the next round. */
const SILENT_TIMEOUT_MS = 300;
/** With more silent agents than this, all are forgotten. */
const SILENT_MAX = 64;

/**
 * Wraps a query so that it waits only briefly for an agent that was silent last time. Otherwise an agent behind a
 * firewall, or on a dead machine, would delay every round.
 * @param query Never rejects, and returns undefined for a silent agent. The returned function does the same.
 */
export function skipSilentAgents<M extends { readonly id: string }, A>(
  query: (member: M) => Promise<A | undefined>,
  clock: JoinClock,
): (member: M) => Promise<A | undefined> {
  const silent = new Set<string>();
  const queryAndRemember = async (member: M): Promise<A | undefined> => {
    const answer = await query(member);
    if (silent.size >= SILENT_MAX) silent.clear();
    if (answer === undefined) silent.add(member.id);
    else silent.delete(member.id);
    return answer;
  };
  return (member) => {
    if (!silent.has(member.id)) return queryAndRemember(member);
    const timeout = clock.sleep(SILENT_TIMEOUT_MS).then(
      () => undefined,
      () => undefined,
    );
    return Promise.race([queryAndRemember(member), timeout]);
  };
}
