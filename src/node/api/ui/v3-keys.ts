/** The key browser's access to v3 keys. */

import { setTimeout as sleep } from "node:timers/promises";
import {
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
} from "@bufbuild/protobuf";
import { toNumber } from "#etcd-api/proto/codec.ts";
import type { KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  KV,
  Lease,
  type RangeRequest,
  type RangeResponse,
  type RequestOpSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeKeyRange, getPrefixEnd } from "#etcd-api/proto/key-range.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { formatGoDuration } from "#lib/go/duration.ts";
import type { InProcessClient } from "../v3/in-process-client.ts";
import {
  type FolderListing,
  KEY_LENGTH_MAX,
  type KeyAccess,
  KeyAccessError,
  type KeyView,
  PAGE_ENTRIES_MAX,
} from "./key-access.ts";
import { formatKeyText, parseKeyText } from "./key-text.ts";
import { intersect, type V3Rights } from "./v3-rights.ts";
import { formatValuePreview } from "./value-text.ts";

/** How long one page waits for the remaining times of all its leases. Only the leader knows them. */
const LEASES_WAIT_MS = 2000;

export class V3Keys implements KeyAccess {
  readonly #client: InProcessClient;
  readonly #hasLeader: boolean;
  readonly #rights: V3Rights;

  constructor(client: InProcessClient, hasLeader: boolean, rights: V3Rights) {
    this.#client = client;
    this.#hasLeader = hasLeader;
    this.#rights = rights;
  }

  async listFolder(folder: string, from: string): Promise<FolderListing> {
    const prefix = decodeLatin1(parseKeyText(folder));
    const start = decodeLatin1(parseKeyText(from));
    const range = this.#rangeReadable.bind(this);
    const { entries, next } = await listV3Folder(range, prefix, start, PAGE_ENTRIES_MAX);
    const times = await this.#fetchTimesLeft(
      entries.map((entry) => (entry.isFolder ? 0n : entry.found.lease)),
    );
    const earlier = { key: encodeLatin1(prefix || "\0"), rangeEnd: encodeLatin1(start), countOnly: true };
    const text = (key: string): string => formatKeyText(encodeLatin1(key.slice(0, KEY_LENGTH_MAX + 1)));
    return {
      entries: entries.map((entry) => {
        const key = text(entry.key);
        if (entry.isFolder) return { type: "folder", key, count: entry.count };
        const { value, lease } = entry.found;
        const time = times.get(lease);
        const expiry =
          lease === 0n
            ? undefined
            : `lease ${formatLeaseId(lease)}, ${time ? `${time} left` : "time left unknown"}`;
        return { type: "key", key, preview: formatValuePreview(value), bytes: value.length, expiry };
      }),
      count: await countKeys(range, prefix),
      skipped: start <= (prefix || "\0") ? 0 : toNumber((await range(earlier)).count),
      isPartial: !this.#rights.isRoot,
      next: next === undefined ? undefined : text(next),
    };
  }

  async find(key: string): Promise<KeyView | undefined> {
    const [found] = (await this.#range({ key: parseKeyText(key) })).kvs;
    if (found === undefined) return undefined;
    const { value, version, createRevision, modRevision, lease } = found;
    const time = (await this.#fetchTimesLeft([lease])).get(lease) ?? "Unknown";
    return {
      key,
      value,
      revision: toNumber(modRevision),
      facts: [
        ["Modified at revision", String(modRevision)],
        ["Created at revision", String(createRevision)],
        ["Version", String(version)],
        ...(lease === 0n
          ? []
          : ([
              ["Lease", formatLeaseId(lease)],
              ["Expires in", time],
            ] as const)),
      ],
    };
  }

  /**
   * Returns the remaining time of each lease, as far as the leader responds in time. It queries one lease at a time,
   * because all pages share a limit on concurrent calls and a stalled leader must not use it up.
   */
  async #fetchTimesLeft(leases: readonly bigint[]): Promise<ReadonlyMap<bigint, string>> {
    const times = new Map<bigint, string>();
    const ids = new Set(leases.filter((id) => id !== 0n));
    if (!this.#hasLeader || ids.size === 0) return times;
    const timeout = sleep(LEASES_WAIT_MS, undefined, { ref: false });
    for (const id of ids) {
      const pending = this.#call(Lease.method.leaseTimeToLive, { ID: id }).catch((error: unknown) => {
        if (!(error instanceof KeyAccessError)) throw error;
      });
      const response = await Promise.race([pending, timeout]);
      if (response === undefined) break;
      times.set(id, formatGoDuration(Math.max(0, toNumber(response.TTL)) * 1000));
    }
    return times;
  }

  mayWrite(text: string, isPrefix: boolean): boolean {
    const key = parseKeyText(text);
    const range = decodeKeyRange(key, isPrefix ? getPrefixEnd(key) : new Uint8Array());
    return intersect(this.#rights.editable, range).length > 0;
  }

  /** Writes or deletes a key in a transaction. An existing key keeps its lease. */
  async change(text: string, modRevision: number, value: string | undefined): Promise<number | undefined> {
    const key = parseKeyText(text);
    const change: MessageInitShape<typeof RequestOpSchema>["request"] =
      value === undefined
        ? { case: "requestDeleteRange", value: { key } }
        : { case: "requestPut", value: { key, value: encodeRawText(value), ignoreLease: modRevision !== 0 } };
    const { succeeded, header } = await this.#call(KV.method.txn, {
      compare: [
        {
          key,
          target: Compare_CompareTarget.MOD,
          result: Compare_CompareResult.EQUAL,
          targetUnion: { case: "modRevision", value: BigInt(modRevision) },
        },
      ],
      success: [{ request: change }],
    });
    return succeeded ? toNumber(header?.revision ?? 0n) : undefined;
  }

  /** Counts the keys of a range, or finds its first, in the parts that the user may read. The API rejects any more. */
  async #rangeReadable(fields: RangeFields): ReturnType<ReadRange> {
    const wanted = decodeKeyRange(fields.key ?? new Uint8Array(), fields.rangeEnd ?? new Uint8Array());
    let count = 0n;
    for (const { start, end = NO_END } of intersect(this.#rights.readable, wanted)) {
      const found = await this.#range({ ...fields, key: encodeLatin1(start), rangeEnd: encodeLatin1(end) });
      if (found.kvs.length > 0) return found;
      count += found.count;
    }
    return { kvs: [], count };
  }

  /** Reads are serializable, so that the key browser works without a leader. */
  #range(fields: RangeFields): Promise<RangeResponse> {
    return this.#call(KV.method.range, { ...fields, serializable: true });
  }

  async #call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
  ): Promise<MessageShape<O>> {
    try {
      return await this.#client.call(method, request);
    } catch (error) {
      return rethrowRpcError(error);
    }
  }
}

/** Throws an RpcError as a KeyAccessError, and any other error as it is. */
export function rethrowRpcError(error: unknown): never {
  if (!(error instanceof RpcError)) throw error;
  // A JWT becomes outdated whenever a user or a role changes.
  const isOutdated = error === RPC_ERRORS.authOldRevision;
  if (error.code === Code.unauthenticated || error === RPC_ERRORS.userEmpty || isOutdated)
    throw new KeyAccessError("signIn", "You are not signed in, or your sign-in has expired.");
  if (error.code === Code.permissionDenied)
    throw new KeyAccessError(
      "denied",
      "None of your roles allows this. Ask an administrator, or sign in as another user.",
    );
  throw new KeyAccessError(error.code === Code.invalidArgument ? "invalid" : "failed", error.message, {
    cause: error,
  });
}

/** Formats an ID as etcdctl prints it. */
function formatLeaseId(id: bigint): string {
  return id.toString(16).padStart(id < 0n ? 0 : 16, "0");
}

/** `key` is a latin1 string. A folder's key ends with its slash. */
export type ListEntry =
  | { readonly key: string; readonly isFolder: true; readonly count: number }
  | { readonly key: string; readonly isFolder: false; readonly found: KeyValue };

interface V3FolderListing {
  readonly entries: readonly ListEntry[];
  /** The start of the next page, if there is one. */
  readonly next: string | undefined;
}

/** The `range_end` of a range without an upper bound. */
const NO_END = "\0";

/** A page ends early once it has read this many bytes. Even a request for keys alone reads their values from disk. */
const READ_BYTES_MAX = 16_000_000;

type RangeFields = Partial<Omit<RangeRequest, "$typeName">>;
type ReadRange = (request: RangeFields) => Promise<Pick<RangeResponse, "kvs" | "count">>;

/**
 * Lists up to `limit` keys and folders directly below a prefix, with `/` as the separator. A folder of any size costs
 * two range requests: the first finds the folder, and the second counts its keys in the index. The listing then
 * continues after the folder's last key.
 * @param prefix A latin1 string, or "" for all keys.
 * @param from The previous page's `next`, or "".
 */
export async function listV3Folder(
  range: ReadRange,
  prefix: string,
  from: string,
  limit: number,
): Promise<V3FolderListing> {
  const entries: ListEntry[] = [];
  const rangeEnd = getPrefixEnd(encodeLatin1(prefix));
  const end = decodeLatin1(rangeEnd);
  // Most keys start with a slash, which should not appear as a folder of its own.
  const isAtBoundary = prefix === "" || prefix.endsWith("/");
  let at = from === "" ? prefix : from;
  let bytes = 0;
  for (;;) {
    if (end !== NO_END && at >= end) return { entries, next: undefined };
    const { kvs } = await range({ key: encodeLatin1(at === "" ? "\0" : at), rangeEnd, limit: 1n });
    const [found] = kvs;
    if (found === undefined) return { entries, next: undefined };
    if (entries.length === limit || bytes > READ_BYTES_MAX) return { entries, next: at };
    bytes += found.key.length + found.value.length;
    const key = decodeLatin1(found.key);
    const slash = key.indexOf("/", prefix.length + (isAtBoundary && key[prefix.length] === "/" ? 1 : 0));
    if (slash === -1) {
      entries.push({ key, isFolder: false, found });
      at = `${key}\0`;
    } else {
      const folder = key.slice(0, slash + 1);
      entries.push({ key: folder, isFolder: true, count: await countKeys(range, folder) });
      at = decodeLatin1(getPrefixEnd(encodeLatin1(folder)));
    }
  }
}

/** Counts the keys with a prefix. @param prefix A latin1 string, or "" for all keys. */
async function countKeys(range: ReadRange, prefix: string): Promise<number> {
  const key = encodeLatin1(prefix === "" ? "\0" : prefix);
  const { count } = await range({ key, rangeEnd: getPrefixEnd(encodeLatin1(prefix)), countOnly: true });
  return toNumber(count);
}
