/**
 * All open watches of the v3 protocol: who is told of a change, and how many there may be. A token's history is its
 * members themselves, complete as long as it lives: no watch of it can come too late, after a restart of the service
 * neither. That matters: a member whose watch is cancelled starts it anew in a hot loop, for ever.
 */
import { RPC_ERRORS, type RpcError } from "../../wire/proto/rpc-error.ts";
import type { Cluster, Token } from "../cluster.ts";
import type { ClusterChange, Discovery } from "../discovery-port.ts";

/**
 * Watches open on one token, and on all. Beyond it the oldest one's stream ends as if the service had stopped: its client
 * connects again, and goes on after the last event that it has seen.
 */
const PER_TOKEN_MAX = 2000;
const ALL_MAX = 100_000;

export interface TokenWatch {
  readonly token: Token;
  /** The token has more to tell. */
  changed(cluster: Cluster): void;
  /** The token is gone; it was `before`. */
  gone(before: Cluster): void;
  /** Ends the stream that it is on. */
  fail(error: RpcError): void;
}

export class Watches {
  /** Oldest first. */
  readonly #open = new Set<TokenWatch>();
  readonly #byToken = new Map<Token, Set<TokenWatch>>();
  readonly #max: number;

  constructor(discovery: Pick<Discovery, "onChange">, max: number = ALL_MAX) {
    this.#max = max;
    discovery.onChange((change) => this.#changed(change));
  }

  get size(): number {
    return this.#open.size;
  }

  add(watch: TokenWatch): void {
    this.#open.add(watch);
    const onToken = this.#byToken.get(watch.token) ?? new Set();
    this.#byToken.set(watch.token, onToken.add(watch));
    if (onToken.size > PER_TOKEN_MAX) oldest(onToken)?.fail(RPC_ERRORS.stopped);
    if (this.#open.size > this.#max) oldest(this.#open)?.fail(RPC_ERRORS.stopped);
  }

  delete(watch: TokenWatch): void {
    this.#open.delete(watch);
    const onToken = this.#byToken.get(watch.token);
    onToken?.delete(watch);
    if (onToken?.size === 0) this.#byToken.delete(watch.token);
  }

  #changed({ before, after }: ClusterChange): void {
    const token = after?.token ?? before?.token;
    const watches = token === undefined ? undefined : this.#byToken.get(token);
    if (watches === undefined) return;
    for (const watch of watches) {
      if (after !== undefined) watch.changed(after);
      else if (before !== undefined) watch.gone(before);
    }
  }
}

/** A set keeps the order in which it was filled. */
function oldest(watches: ReadonlySet<TokenWatch>): TokenWatch | undefined {
  return watches.values().next().value;
}
