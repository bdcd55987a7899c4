/**
 * A request to the v2 store in the Raft log (etcdserverpb.Request, proto2). etcd members apply the same bytes, so every
 * field has etcd's meaning. Source: etcd `api/etcdserverpb/etcdserver.proto`, `server/etcdserver/apply_v2.go`. Pure.
 */

/** `SYNC` expires the keys that are due at `time`. `QGET` is a read that goes through the log. */
export type RequestMethod = "GET" | "PUT" | "POST" | "DELETE" | "QGET" | "SYNC";

export interface Request {
  /** Unique among the requests that one member waits for (etcd `pkg/idutil`). */
  readonly id: bigint;
  readonly method: RequestMethod;
  /** The path including its root: `/1/...` for users' keys, `/0/...` for cluster data. */
  readonly path: string;
  readonly val: string;
  readonly dir: boolean;
  /** The value to compare with. An empty value is not compared. */
  readonly prevValue: string;
  /** The index to compare with. Zero is not compared. */
  readonly prevIndex: number;
  /** False only creates, true only updates, and undefined does either. */
  readonly prevExist: boolean | undefined;
  /** Nanoseconds since 1970; 0: never. */
  readonly expiration: bigint;
  readonly wait: boolean;
  /** The first index that a watch reports (`waitIndex`), or 0 for the next change. */
  readonly since: number;
  readonly recursive: boolean;
  readonly sorted: boolean;
  readonly quorum: boolean;
  /** The proposer's clock in nanoseconds since 1970. Only SYNC sets it. */
  readonly time: bigint;
  readonly stream: boolean;
  readonly refresh: boolean | undefined;
}

/** The default values of a request's fields. */
export const EMPTY_REQUEST: Omit<Request, "id" | "method" | "path"> = {
  val: "",
  dir: false,
  prevValue: "",
  prevIndex: 0,
  prevExist: undefined,
  expiration: 0n,
  wait: false,
  since: 0,
  recursive: false,
  sorted: false,
  quorum: false,
  time: 0n,
  stream: false,
  refresh: undefined,
};
