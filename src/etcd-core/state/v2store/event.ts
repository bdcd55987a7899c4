/** The result of a v2 read or write. Source: etcd `server/etcdserver/api/v2store/{event,node_extern}.go`. Pure. */
import type { Steps } from "#lib/limits/steps.ts";

export const ACTIONS = [
  "get",
  "create",
  "set",
  "update",
  "delete",
  "compareAndSwap",
  "compareAndDelete",
  "expire",
] as const;
export type Action = (typeof ACTIONS)[number];

/** A node in a response. `render.ts` omits undefined fields from the JSON. */
export interface NodeView {
  /** Full path in the store, with its root (`/1/foo`); `/` for the root. */
  readonly key: string;
  /** Undefined for a directory or a deleted node. */
  readonly value: string | undefined;
  readonly dir: boolean;
  /** Nanoseconds since 1970, or undefined if the node never expires. */
  readonly expiration: bigint | undefined;
  /** The seconds left, rounded up. The JSON omits 0. */
  readonly ttl: number;
  /** The children, if the request lists them. */
  readonly nodes: readonly NodeView[] | undefined;
  readonly modifiedIndex: number;
  readonly createdIndex: number;
}

export interface Event {
  readonly action: Action;
  readonly node: NodeView;
  readonly prevNode: NodeView | undefined;
  /** The store's index at the time of the event, for `X-Etcd-Index`. */
  readonly etcdIndex: number;
  /** A TTL refresh, which does not notify watchers. */
  readonly refresh: boolean;
  /** Present if the `nodes` of a directory are incomplete. */
  readonly listing?: OpenListing;
}

export interface OpenListing {
  /** The number of nodes, including hidden ones. */
  readonly count: number;
  /** Fills in the `nodes`, as they were when the listing began. */
  readonly rest: Steps<void>;
}

/** Whether the event created a node, which means HTTP 201 (etcd `Event.IsCreated`). */
export function isCreated({ action, prevNode }: Event): boolean {
  return action === "create" || (action === "set" && prevNode === undefined);
}
