/** The changes, errors and figures of a registry's storage. */

import { assert } from "#lib/assert.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { type AdviceOptions, EnvironmentError, formatProblem, getErrorMessage } from "#lib/errors.ts";
import type { Token, TokenCluster, Tombstone } from "../rules/cluster.ts";
import { isCluster, type StoredTokenState } from "../rules/cluster-rules.ts";

/** A change to one token: it saves a cluster or replaces it with a tombstone. A new cluster has no `before`. */
export type StoreChange = { readonly token: Token } & (
  | { readonly before: TokenCluster | undefined; readonly after: TokenCluster; readonly tombstone?: never }
  | { readonly before: TokenCluster; readonly after: undefined; readonly tombstone: Tombstone }
);

export function toStoreChange(old: StoredTokenState, next: TokenCluster | Tombstone): StoreChange {
  const { token } = next;
  if (isCluster(next)) return { token, before: isCluster(old) ? old : undefined, after: next };
  assert(isCluster(old), () => "a tombstone must replace a cluster");
  return { token, before: old, after: undefined, tombstone: next };
}

/** The store works, but it cannot hold one change. The rules should have rejected that change, so this is a bug. */
export class RejectedChangeError extends Error {
  override readonly name = "RejectedChangeError";
  readonly change: StoreChange;

  constructor(change: StoreChange, cause: unknown) {
    super(`the store rejected a change: ${getErrorMessage(cause)}`, { cause });
    this.change = change;
  }

  /** Returns the rejected change of a batch, and the later changes of its token, which were decided on top of it. */
  selectLost<T extends StoreChange>(batch: readonly T[]): T[] {
    const position = batch.findIndex((change) => change === this.change);
    return batch.slice(position).filter(({ token }) => token === this.change.token);
  }
}

/** The store is unusable. The message contains the store's location, so log it but do not send it to clients. */
export class StoreError extends EnvironmentError {
  readonly reason: string;

  constructor(code: ErrorCode, location: string, problem: string, options?: AdviceOptions) {
    super(code, `registry ${location}: ${problem}`, options);
    this.reason = formatProblem({ problem, advice: options?.advice });
  }
}

/** The code of a StoreError for a store that does not respond. */
export const UNREACHABLE = "registry_unreachable";

/**
 * Whether the error means that the store is unreachable. Callers need not log such an error, because the registry logs
 * the start and the end of an outage.
 */
export function isOutage(error: unknown): boolean {
  return error instanceof StoreError && error.code === UNREACHABLE;
}

/** Describes a failure of the service to a client, without file paths or details of a bug. */
export function describeForClient(error: unknown): string {
  if (error instanceof StoreError) return `the discovery service cannot use its registry: ${error.reason}`;
  return error instanceof EnvironmentError ? error.message : "internal error";
}

export interface StoreStats {
  readonly clusters: number;
  /** The number of clusters that are complete. */
  readonly complete: number;
  readonly members: number;
  /** The size of the SQLite files, or of the token values in etcd. */
  readonly bytes: number;
}
