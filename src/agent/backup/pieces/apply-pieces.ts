/**
 * Appends the events of a backup's pieces to its database. Nothing is executed: a watch event holds exactly what etcd
 * stores for that revision (etcd `server/storage/mvcc/kvstore_txn.go`). It also rewinds a backup to an earlier revision.
 */

import { appendFileSync, closeSync, openSync, readSync, rmSync } from "node:fs";
import type { NamedBackup } from "#backup/backup-store.ts";
import { decodeMessage, encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { Event_EventType, KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { LeaseSchema } from "#etcd-api/proto/gen/lease_pb.ts";
import type { BboltDatabase } from "#etcd-core/bbolt/database.ts";
import { BboltReader } from "#etcd-core/bbolt/reader.ts";
import { type BboltBucket, type BboltItem, layOutFile } from "#etcd-core/bbolt/writer.ts";
import {
  decodeRevisionKey,
  encodeRevisionKey,
  SCHEDULED_COMPACTION,
} from "#etcd-core/storage/revision-key.ts";
import { withHash } from "#etcd-core/storage/snapshot-file.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";
import { toTemporaryPath, writeFileDurably } from "#lib/files/write-file.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { GUESSED, readEvents, readRecords, type WatchEvent } from "./piece-format.ts";
import type { PieceStore } from "./piece-store.ts";

/** For a lease that had already ended when the agent asked for its TTL, or when a rewound backup was taken. */
const UNKNOWN_TTL_SECONDS = 60n;

export interface PieceApplication {
  readonly backup: NamedBackup;
  /** The backup's snapshot. */
  readonly from: string;
  /** The snapshot to write, which only appears once it is complete. */
  readonly to: string;
  /** The last revision of the result. Unless it is above the backup's own, the backup is rewound. */
  readonly revision: number;
  /**
   * Whether to keep every revision. Pieces do not record compactions, so the whole history can be far larger than the
   * cluster's quota. Without it, the result is only valid if all its revisions are then marked as compacted.
   */
  readonly keepsHistory: boolean;
}

export interface AppliedLeases {
  /** The number of leases whose TTL is in neither the backup nor its pieces. */
  readonly guessedLeases: number;
}

/** @throws the errors of `PieceStore.read`, of `rewind` and of `writeFileDurably`. */
export async function applyPieces(store: PieceStore, application: PieceApplication): Promise<AppliedLeases> {
  const { backup, from, to, revision, keepsHistory } = application;
  using pieces = new SpooledPieces(toTemporaryPath(to), backup.revision, revision);
  using database = BboltReader.open(from);
  const isRewound = revision <= backup.revision;
  if (!isRewound) await store.read(backup, revision, (piece) => pieces.add(piece));
  const history = isRewound ? rewind(database, revision) : append(database, pieces, keepsHistory);
  const { items, guessedLeases } = listLeases(database, pieces, history.changed.values());
  const { chunks } = layOutFile(buildBuckets(database, history, items));
  await writeFileDurably(to, 0o600, withHash(chunks()));
  return { guessedLeases };
}

/** Keeps the decrypted pieces on disk, because they are read several times, and may not fit into memory. */
class SpooledPieces {
  /** The items for the bucket `lease`, by ID. */
  readonly leases = new Map<bigint, Uint8Array>();
  /** The same for the leases whose lookup has failed. */
  readonly guesses = new Map<bigint, Uint8Array>();
  readonly #fd: number;
  readonly #lengths: number[] = [];
  readonly #afterRevision: number;
  readonly #lastRevision: number;

  constructor(path: string, afterRevision: number, lastRevision: number) {
    this.#fd = openSync(path, "wx+", 0o600);
    // Without a name, the file disappears even if this process is killed.
    rmSync(path);
    this.#afterRevision = afterRevision;
    this.#lastRevision = lastRevision;
  }

  add(piece: Buffer): void {
    appendFileSync(this.#fd, piece);
    this.#lengths.push(piece.length);
    for (const { type, revision, body } of readRecords(piece)) {
      if (type !== "lease") continue;
      const items = revision === GUESSED ? this.guesses : this.leases;
      items.set(decodeMessage(LeaseSchema, body).ID, Uint8Array.from(body));
    }
  }

  /** Yields each event of the wanted revisions once, in order, with its position within its revision. */
  *events(): Generator<WatchEvent & { readonly sub: number }> {
    let revision = this.#afterRevision;
    for (const response of this.#responses()) {
      // A response has whole revisions, but may repeat earlier ones.
      const repeatedUpTo = revision;
      let sub = 0;
      for (const event of readEvents(response)) {
        if (event.revision <= repeatedUpTo) continue;
        if (event.revision > this.#lastRevision) return;
        sub = event.revision === revision ? sub + 1 : 0;
        revision = event.revision;
        yield { ...event, sub };
      }
    }
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }

  *#responses(): Generator<Uint8Array> {
    let position = 0;
    for (const length of this.#lengths) {
      const piece = Buffer.alloc(length);
      position += readSync(this.#fd, piece, 0, length, position);
      for (const { type, body } of readRecords(piece)) if (type === "events") yield body;
    }
  }
}

/** The last write of a key that the pieces change. */
interface LastPut {
  readonly revision: number;
  readonly lease: bigint;
}

const DELETED: LastPut = { revision: 0, lease: 0n };

interface History {
  /** Yields the items of the bucket `key`. */
  readonly listRevisions: () => Generator<BboltItem>;
  /** The keys whose leases the backup may lack. */
  readonly changed: ReadonlyMap<string, LastPut>;
}

/** @throws RefusedError backup_missing if a compaction may have removed values that the keys had at this revision. */
function rewind(database: BboltDatabase, revision: number): History {
  const scheduled = database.get("meta", utf8Encode(SCHEDULED_COMPACTION));
  const compacted = scheduled === undefined ? 0 : decodeRevisionKey(scheduled).main;
  if (revision < compacted)
    throw new RefusedError(
      "backup_missing",
      `no piece has revision ${revision}, and the next full backup is compacted up to revision ${compacted}`,
      {
        advice: `use --revision ${quoteForShell(compacted)}, or an earlier revision from \`quorate backup list\``,
      },
    );
  function* listRevisions(): Generator<BboltItem> {
    for (const item of database.items("key")) if (decodeRevisionKey(item.key).main <= revision) yield item;
  }
  return { listRevisions, changed: findLeasedKeys(listRevisions()) };
}

/** Returns the keys, in Latin-1, that have a lease after these items of the bucket `key`. A deletion has no lease. */
export function findLeasedKeys(revisions: Iterable<BboltItem>): ReadonlyMap<string, LastPut> {
  const leased = new Map<string, LastPut>();
  for (const { value } of revisions) {
    const { key, modRevision, lease } = decodeMessage(KeyValueSchema, value);
    if (lease === 0n) leased.delete(decodeLatin1(key));
    else leased.set(decodeLatin1(key), { revision: toNumber(modRevision), lease });
  }
  return leased;
}

function append(database: BboltDatabase, pieces: SpooledPieces, keepsHistory: boolean): History {
  const changed = new Map<string, LastPut>();
  for (const { type, kv, revision } of pieces.events()) {
    const last = type === Event_EventType.DELETE ? DELETED : { revision, lease: kv.lease };
    changed.set(decodeLatin1(kv.key), last);
  }
  // Drop the backup's revisions of a changed key as well, because etcd counts a key's version from its oldest revision.
  function* listRevisions(): Generator<BboltItem> {
    for (const item of database.items("key"))
      if (keepsHistory || !changed.has(decodeLatin1(decodeMessage(KeyValueSchema, item.value).key)))
        yield item;
    for (const { type, kv, revision, sub } of pieces.events()) {
      if (!keepsHistory && changed.get(decodeLatin1(kv.key))?.revision !== revision) continue;
      const isDeletion = type === Event_EventType.DELETE;
      const value = encodeMessage(KeyValueSchema, isDeletion ? { key: kv.key } : kv);
      yield { key: encodeRevisionKey(revision, sub, isDeletion), value };
    }
  }
  return { listRevisions, changed };
}

function buildBuckets(
  database: BboltDatabase,
  { listRevisions }: History,
  leases: readonly BboltItem[],
): BboltBucket[] {
  const others = database.listBuckets().filter((name) => name !== "key" && name !== "lease");
  return [
    { name: "key", items: listRevisions },
    { name: "lease", items: () => leases },
    ...others.map((name) => ({ name, items: () => database.items(name) })),
  ];
}

/** Returns the backup's leases, and the newer ones that have a key. etcd would never delete a key whose lease is missing. */
function listLeases(
  database: BboltDatabase,
  pieces: SpooledPieces,
  puts: Iterable<LastPut>,
): AppliedLeases & { readonly items: readonly BboltItem[] } {
  const leases = new Map(
    Array.from(database.items("lease"), ({ value }) => [decodeMessage(LeaseSchema, value).ID, value]),
  );
  let guessedLeases = 0;
  for (const { lease: id } of puts) {
    if (id === 0n) continue;
    const known = pieces.leases.get(id) ?? leases.get(id);
    if (known === undefined) guessedLeases += 1;
    leases.set(
      id,
      known ?? pieces.guesses.get(id) ?? encodeMessage(LeaseSchema, { ID: id, TTL: UNKNOWN_TTL_SECONDS }),
    );
  }
  const items = Array.from(leases, ([id, value]) => {
    const key = Buffer.alloc(8);
    key.writeBigInt64BE(id);
    return { key, value };
  });
  return { items: items.toSorted((a, b) => Buffer.compare(a.key, b.key)), guessedLeases };
}
