/**
 * The loop in which every etcd client of this program logs in again, fails over and retries. The clients differ only in
 * their rules, because `quorate ctl` must behave like etcdctl, a founder like etcd's discovery client, and a client that
 * keeps its state in etcd must never repeat a write with an unknown outcome.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Code, RPC_ERRORS, RpcError } from "../proto/rpc-error.ts";

/** The remedies for a failed attempt, in the order in which they are tried. If none applies, the call fails. */
export interface RetryRules {
  /** Replaces an auth token that is missing or has expired. It is used at most once for a call. */
  readonly logIn?: (() => Promise<void> | void) | undefined;
  /** Moves on to another endpoint if that may help. Returns true to try there at once. */
  readonly failOver?: (error: RpcError, attempts: number) => boolean;
  /** Tries again after a pause. */
  readonly repeat?: {
    readonly isAllowed: (error: RpcError, attempts: number) => boolean;
    readonly pauseMs: number;
    /** A `performance.now()` value. The call fails instead of pausing beyond it. */
    readonly deadline: number;
    /** Ends a pause, and with it the call. */
    readonly signal?: AbortSignal | undefined;
  };
}

const EXPIRED_TOKEN: readonly string[] = [
  RPC_ERRORS.invalidAuthToken.message,
  RPC_ERRORS.authOldRevision.message,
];
/** The messages of the errors that logging in again may fix. */
const NEEDS_LOGIN: readonly string[] = [...EXPIRED_TOKEN, RPC_ERRORS.userEmpty.message];

/** Makes attempts until one succeeds. Only an RpcError leads to another attempt. @throws the last attempt's error. */
export async function retryCall<T>(attempt: () => Promise<T>, rules: RetryRules): Promise<T> {
  const { logIn, failOver, repeat } = rules;
  let hasLoggedIn = false;
  for (let attempts = 1; ; attempts++) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (logIn !== undefined && !hasLoggedIn && NEEDS_LOGIN.includes(error.message)) {
        hasLoggedIn = true;
        await logIn();
        continue;
      }
      if (failOver?.(error, attempts)) continue;
      if (!repeat?.isAllowed(error, attempts)) throw error;
      if (performance.now() + repeat.pauseMs >= repeat.deadline) throw error;
      await sleep(repeat.pauseMs, undefined, { signal: repeat.signal });
    }
  }
}

/** Whether a failed stream may succeed when it is opened again, with a new connection or token. */
export function canReopen(error: unknown): boolean {
  if (!(error instanceof RpcError)) return false;
  const { code, message } = error;
  return code === Code.unavailable || code === Code.internal || EXPIRED_TOKEN.includes(message);
}
