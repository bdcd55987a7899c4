/**
 * Finds the v2 entries that crash a newer etcd at every start. etcd 3.6 still reads attributes and the cluster version,
 * and etcd 3.7 reads none. Pure. Source: etcd `server/etcdserver/apply_v2.go@v3.6.14`.
 */

import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { isBareRequest } from "#etcd-api/proto/payload.ts";
import { decodeRequest } from "#etcd-api/proto/request-codec.ts";
import { crashesOnV2 } from "#etcd-core/cluster/presented-version.ts";
import { parseAttributesKey, VERSION_KEY } from "#etcd-core/cluster/store-keys.ts";
import { RefusedError } from "#lib/errors.ts";
import { type Entry, EntryType } from "#raft/message.ts";

/** Returns the last of the entries that would crash a member of this version, if any. */
export function findLastFatalEntry(
  entries: readonly Entry[],
  version: string | undefined,
): Entry | undefined {
  if (entries.length === 0 || !crashesOnV2(version)) return undefined;
  return entries.findLast(({ type, data }) => type === EntryType.normal && isFatal(data, version));
}

function isFatal(data: Uint8Array, version: string | undefined): boolean {
  try {
    if (!isBareRequest(data)) return false;
    if (isVersionAtLeast(version, "3.7")) return true;
    const { method, path } = decodeRequest(data);
    return method !== "PUT" || (path !== VERSION_KEY && parseAttributesKey(path) === undefined);
  } catch (error) {
    // Every etcd crashes on an unreadable entry.
    if (error instanceof RefusedError) return true;
    throw error;
  }
}
