/** What the v2 store says of a change or a read. Source: etcd `server/etcdserver/api/v2store/{event,node_extern}.go`. */

export type Action =
  | "get"
  | "create"
  | "set"
  | "update"
  | "delete"
  | "compareAndSwap"
  | "compareAndDelete"
  | "expire";

/** A node as it is shown. What is absent here is absent in the JSON; `render.ts` knows the order of the fields. */
export interface NodeView {
  /** Full path in the store, with its root (`/1/foo`); `/` for the root. */
  readonly key: string;
  /** Undefined for a directory and for a node that is gone. */
  readonly value: string | undefined;
  readonly dir: boolean;
  /** Nanoseconds since 1970; undefined: permanent. */
  readonly expiration: bigint | undefined;
  /** Seconds left, rounded up; 0 is not shown. */
  readonly ttl: number;
  /** Undefined: not listed. */
  readonly nodes: readonly NodeView[] | undefined;
  readonly modifiedIndex: number;
  readonly createdIndex: number;
}

export interface Event {
  readonly action: Action;
  readonly node: NodeView;
  readonly prevNode: NodeView | undefined;
  /** The store's index when it was made: `X-Etcd-Index`. */
  readonly etcdIndex: number;
  /** Watchers are not told of it. */
  readonly refresh: boolean;
}

/** True where something came into being: HTTP 201 (etcd `Event.IsCreated`). */
export function isCreated({ action, prevNode }: Event): boolean {
  return action === "create" || (action === "set" && prevNode === undefined);
}
