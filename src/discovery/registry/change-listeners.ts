/** The subscribers to a registry's changes. An exception in one of them does not affect the others. */

import type { Logger } from "pino";
import { logBug } from "#lib/log/log-bug.ts";
import type { Token, TokenCluster } from "../rules/cluster.ts";

/** A durable change. `before` is undefined for a new cluster, and `after` for a deleted or expired one. */
export interface ClusterChange {
  readonly token: Token;
  readonly before: TokenCluster | undefined;
  readonly after: TokenCluster | undefined;
}

/** @param index The token's index after the change. A read may already have returned a higher one. */
export type ChangeListener = (change: ClusterChange, index: number) => void;

/** Events that occur only in a registry with several front ends. */
export interface SyncListeners {
  /** Changes may have been missed, so everything that was read earlier must be read again. */
  readonly onReset?: () => void;
  /** The index has grown although no token has changed, as when a front end starts that may build other DNS records. */
  readonly onIndexRaised?: () => void;
}

interface Subscriber extends SyncListeners {
  readonly onChange: ChangeListener;
}

export class ChangeListeners {
  readonly #subscribers = new Set<Subscriber>();
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Subscribes to changes, and returns a function that unsubscribes. */
  add(onChange: ChangeListener, sync?: SyncListeners): () => void {
    const subscriber = { onChange, ...sync };
    this.#subscribers.add(subscriber);
    return () => this.#subscribers.delete(subscriber);
  }

  notifyChange(change: ClusterChange, index: number): void {
    this.#notify(({ onChange }) => onChange(change, index));
  }

  notifyReset(): void {
    this.#notify(({ onReset }) => onReset?.());
  }

  notifyIndexRaised(): void {
    this.#notify(({ onIndexRaised }) => onIndexRaised?.());
  }

  #notify(call: (subscriber: Subscriber) => void): void {
    for (const subscriber of this.#subscribers) {
      try {
        call(subscriber);
      } catch (error) {
        logBug(this.#logger, "notification of a change", error);
      }
    }
  }
}
