/** Applies a v2 request from the log to the store. Pure. Source: etcd `server/etcdserver/apply_v2.go`. */

import type { Request } from "#etcd-api/proto/request.ts";
import type { Event } from "./event.ts";
import type { Nanoseconds, TreeStore, TtlOptions } from "./tree-store.ts";
import type { V2Error } from "./v2-error.ts";

/**
 * Applies a request and returns its result. Returns undefined for SYNC, which has no response, and for GET, which does
 * not belong in the log. `RaftCluster.applyRequest` must run first, to handle member attributes and the cluster
 * version.
 * @param now This member's time, used only for the TTLs in responses.
 */
export function applyRequest(
  store: TreeStore,
  request: Request,
  now: Nanoseconds,
): Event | V2Error | undefined {
  const { path, val, dir, recursive } = request;
  switch (request.method) {
    case "POST":
      return store.create(path, dir, val, true, getTtlOptions(request), now);
    case "PUT":
      return put(store, request, now);
    case "DELETE":
      return hasCondition(request)
        ? store.compareAndDelete(path, request.prevValue, request.prevIndex, now)
        : store.delete(path, dir, recursive, now);
    case "QGET":
      // A long listing of users' keys is only started here. The member that responds to the client finishes it later.
      return `${path}/`.startsWith("/1/")
        ? store.open(path, recursive, request.sorted, now)
        : store.get(path, recursive, request.sorted, now);
    case "SYNC":
      store.deleteExpired(request.time);
      return undefined;
    case "GET":
      return undefined;
    default:
      return request.method satisfies never;
  }
}

function put(store: TreeStore, request: Request, now: Nanoseconds): Event | V2Error {
  const { path, val, dir, prevValue, prevIndex, prevExist } = request;
  const ttl = getTtlOptions(request);
  if (prevExist === false) return store.create(path, dir, val, false, ttl, now);
  if (hasCondition(request)) return store.compareAndSwap(path, prevValue, prevIndex, val, ttl, now);
  return prevExist === true ? store.update(path, val, ttl, now) : store.set(path, dir, val, ttl, now);
}

const hasCondition = ({ prevValue, prevIndex }: Request): boolean => prevValue !== "" || prevIndex > 0;

function getTtlOptions({ expiration, refresh }: Request): TtlOptions {
  return { expiration: expiration === 0n ? undefined : expiration, refresh: refresh === true };
}
