/**
 * A request to the v2 store, as it goes through the log (etcdserverpb.Request, proto2). Members of every kind apply
 * the same bytes, so a field means here what it means in etcd. Source: etcd `api/etcdserverpb/etcdserver.proto`,
 * `server/etcdserver/apply_v2.go`. Pure.
 */

/** `SYNC` expires what is due at `time`; `QGET` is a read that waits its turn in the log. */
export type RequestMethod = "GET" | "PUT" | "POST" | "DELETE" | "QGET" | "SYNC";

export interface Request {
  /** Unique among the requests that one member waits for (etcd `pkg/idutil`). */
  readonly id: bigint;
  readonly method: RequestMethod;
  /** With its root: `/1/...` for users' keys, `/0/...` for the cluster's own. */
  readonly path: string;
  readonly val: string;
  readonly dir: boolean;
  /** Empty: not compared. */
  readonly prevValue: string;
  /** 0: not compared. */
  readonly prevIndex: number;
  /** Undefined: does not matter. False creates, true updates. */
  readonly prevExist: boolean | undefined;
  /** Nanoseconds since 1970; 0: never. */
  readonly expiration: bigint;
  readonly wait: boolean;
  readonly since: number;
  readonly recursive: boolean;
  readonly sorted: boolean;
  readonly quorum: boolean;
  /** Nanoseconds since 1970, by the clock of who proposed it; SYNC only. */
  readonly time: bigint;
  readonly stream: boolean;
  readonly refresh: boolean | undefined;
}

/** A request that asks for nothing in particular: what is given goes over it. */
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
