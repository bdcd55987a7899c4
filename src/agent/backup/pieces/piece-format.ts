/** The names and contents of pieces. docs/internals/backups.md describes their encryption. */

import type { ChainId, PieceInfo } from "#agent/rules/backups/pieces.ts";
import {
  type BackupKeys,
  formatTimestamp,
  isSameName,
  parseTimestamp,
  signName,
} from "#backup/backup-format.ts";
import { abbreviateToken } from "#discovery-api/messages/protocol.ts";
import { decodeMessage, encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { type Event, EventSchema, type KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import { LeaseSchema } from "#etcd-api/proto/gen/lease_pb.ts";
import { Reader } from "#etcd-api/proto/wire.ts";
import { RefusedError } from "#lib/errors.ts";

/** Returns the folder that holds all of a token's chains. */
export function getPiecesFolder({ token }: BackupKeys): string {
  return `pieces-${abbreviateToken(token)}/`;
}

export function getChainFolder(keys: BackupKeys, { time, clusterId }: ChainId): string {
  return `${getPiecesFolder(keys)}${formatTimestamp(time)}-${clusterId}/`;
}

/** Returns the chain in whose folder a file is, or undefined if it is not in any. */
export function parseChain(keys: BackupKeys, name: string): ChainId | undefined {
  const [, timestamp = "", clusterId = ""] = /^[^/]+\/([\d.TZ]+)-([0-9a-f]{1,16})\//.exec(name) ?? [];
  const chain = { time: parseTimestamp(timestamp), clusterId };
  return Number.isNaN(chain.time) || !name.startsWith(getChainFolder(keys, chain)) ? undefined : chain;
}

/** The MAC also covers the folder, so a piece is only valid in its own chain. */
export function formatPieceName(keys: BackupKeys, chain: ChainId, piece: PieceInfo): string {
  const { time, firstRevision, revision, lastEntry } = piece;
  const position = `r${firstRevision}-r${revision}-t${lastEntry.term}-i${lastEntry.index}`;
  return `${signName(keys, `${getChainFolder(keys, chain)}${formatTimestamp(time)}-${position}`)}.piece`;
}

const PIECE_NAME = /\/([\d.TZ]+)-r(\d{1,16})-r(\d{1,16})-t(\d{1,16})-i(\d{1,16})-[0-9a-f]+\.piece$/;

/** Returns undefined for any name that `formatPieceName` could not have produced for this chain. */
export function parsePieceName(keys: BackupKeys, chain: ChainId, name: string): PieceInfo | undefined {
  const [, timestamp = "", first, last, term, index] = PIECE_NAME.exec(name) ?? [];
  const time = parseTimestamp(timestamp);
  if (Number.isNaN(time)) return undefined;
  const lastEntry = { term: Number(term), index: Number(index) };
  const piece = { time, firstRevision: Number(first), revision: Number(last), lastEntry };
  return isSameName(name, formatPieceName(keys, chain, piece)) ? piece : undefined;
}

/**
 * A piece's content is a series of records. The body of an `events` record is a WatchResponse exactly as the member sent
 * it, and that of a `lease` record is an item of etcd's bucket `lease`.
 */
export interface PieceRecord {
  readonly type: (typeof RECORD_TYPES)[number];
  /** None of its writes had been made by this time, in milliseconds since 1970. 0 for a lease. */
  readonly since: number;
  /** When the response arrived. 0 for a lease. */
  readonly time: number;
  /** The response's last revision. For a lease, `GUESSED` or 0. */
  readonly revision: number;
  readonly body: Uint8Array;
}

const RECORD_TYPES = ["events", "lease"] as const;
/** One byte for the type, eight each for the two times and the revision, and four for the length of the body. */
const HEAD_BYTES = 29;

/** Returns the head and the body separately, so that a huge body is not copied. */
export function encodeRecord({ type, since, time, revision, body }: PieceRecord): readonly Uint8Array[] {
  const head = Buffer.allocUnsafe(HEAD_BYTES);
  head.writeUInt8(RECORD_TYPES.indexOf(type), 0);
  head.writeDoubleBE(since, 1);
  head.writeDoubleBE(time, 9);
  head.writeDoubleBE(revision, 17);
  head.writeUInt32BE(body.length, 25);
  return [head, body];
}

/** Marks a lease whose TTL is a guess. A lease's record stores the mark in place of a revision. */
export const GUESSED = 1;
/** An operator can revoke a lease that lasts too long, but not get its keys back. */
const GUESSED_TTL_SECONDS = 3600;

/** @param ttl In seconds, or undefined if the lookup has failed. */
export function encodeLeaseRecord(id: bigint, ttl: number | undefined): readonly Uint8Array[] {
  const body = encodeMessage(LeaseSchema, { ID: id, TTL: BigInt(ttl ?? GUESSED_TTL_SECONDS) });
  return encodeRecord({ type: "lease", since: 0, time: 0, revision: ttl === undefined ? GUESSED : 0, body });
}

/** Yields the records of a decrypted piece. @throws RefusedError backup_damaged */
export function* readRecords(piece: Buffer): Generator<PieceRecord> {
  for (let at = 0; at < piece.length;) {
    const start = at + HEAD_BYTES;
    const end = start > piece.length ? start : start + piece.readUInt32BE(at + 25);
    const type = RECORD_TYPES[piece.readUInt8(at)];
    if (type === undefined || end > piece.length)
      throw new RefusedError("backup_damaged", `its record at byte ${at} is unknown or cut off`);
    yield {
      type,
      since: piece.readDoubleBE(at + 1),
      time: piece.readDoubleBE(at + 9),
      revision: piece.readDoubleBE(at + 17),
      body: piece.subarray(start, end),
    };
    at = end;
  }
}

/** The field `events` of a WatchResponse (etcd `api/etcdserverpb/rpc.proto`). */
const EVENTS_FIELD = 11;

export interface WatchEvent extends Pick<Event, "type"> {
  readonly kv: KeyValue;
  /** The mod revision of `kv`. */
  readonly revision: number;
}

/**
 * Yields the events of an encoded WatchResponse one by one. Decoding them all at once would take hundreds of megabytes
 * after a request that has deleted a million keys.
 * @throws RefusedError malformed_message
 */
export function* readEvents(response: Uint8Array): Generator<WatchEvent> {
  const reader = new Reader(response, "WatchResponse");
  while (reader.next()) {
    if (reader.field !== EVENTS_FIELD) {
      reader.skip();
      continue;
    }
    const { type, kv } = decodeMessage(EventSchema, reader.bytes());
    if (kv === undefined) throw reader.createError("an event has no key");
    yield { type, kv, revision: toNumber(kv.modRevision) };
  }
}
