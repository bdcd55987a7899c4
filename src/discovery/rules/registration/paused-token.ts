/**
 * A backup shows a token that still waits for its founders. They came later, and their cluster is running. If the restored
 * token took new founders, the next machines would found a second cluster, so it is paused until the operator reopens it. Pure.
 */
import { type FoundingCluster, isComplete, type TokenRecord } from "../cluster.ts";
import { rejectRequest } from "../rejection.ts";

const PROBLEM =
  "this token takes no new founders, because it was restored from a backup, and its cluster may have formed since";
const ADVICE =
  "if the cluster is running, add the member to it; if it never started, get a new token, or ask the operator to run `quorate registry reopen URL` on the service's machine";

export const PAUSED_WARNING = `${PROBLEM}; ${ADVICE}`;

export function isPaused(state: TokenRecord): boolean {
  return isWaiting(state) && state.isPaused === true;
}

/** Returns the record itself if nothing changes. */
export function withPause(state: TokenRecord, pauses: boolean): TokenRecord {
  if (!isWaiting(state) || isPaused(state) === pauses) return state;
  return { ...state, isPaused: pauses || undefined };
}

/** @throws RefusedError token_paused. */
export function checkNotPaused(cluster: FoundingCluster): void {
  if (isPaused(cluster)) rejectRequest("token_paused", PROBLEM, { advice: ADVICE });
}

function isWaiting(state: TokenRecord): state is FoundingCluster {
  return state.kind !== "tombstone" && !isComplete(state);
}
