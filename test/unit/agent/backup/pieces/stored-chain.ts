/** Backups and pieces that a test writes by hand. */
import { create } from "@bufbuild/protobuf";
import { encodeRecord } from "#agent/backup/pieces/piece-format.ts";
import { PieceStore } from "#agent/backup/pieces/piece-store.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { createEncryptedFormat, deriveBackupKeys } from "#backup/backup-format.ts";
import type { BackupInfo } from "#backup/backup-info.ts";
import { BackupStore } from "#backup/backup-store.ts";
import type { Destination } from "#backup/destination.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { type Event, Event_EventType, EventSchema, type KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import { WatchResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { withHash } from "#etcd-core/storage/snapshot-file.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";

export const KEYS = deriveBackupKeys(new TokenKey("2".repeat(64)));
export const START = Date.parse("2026-01-31T08:00:00Z");

/** Revision N arrives N seconds after START. */
export const getArrival = (revision: number): number => START + 1000 * revision;

export function putEvent(
  key: string,
  revision: number,
  more: Partial<Pick<KeyValue, "value" | "lease">> = {},
): Event {
  const modRevision = BigInt(revision);
  const value = encodeLatin1(`${revision}`);
  const fields = { key: encodeLatin1(key), value, modRevision, createRevision: modRevision, version: 1n };
  return create(EventSchema, { kv: { ...fields, ...more } });
}

export function deleteEvent(key: string, revision: number): Event {
  const kv = { key: encodeLatin1(key), modRevision: BigInt(revision) };
  return create(EventSchema, { type: Event_EventType.DELETE, kv });
}

export function encodeEvents(...events: Event[]): Uint8Array {
  return encodeMessage(WatchResponseSchema, { events });
}

/** Returns the record of one response, whose last revision is `revision`. */
export function toRecord(revision: number, ...events: readonly Event[]): readonly Uint8Array[] {
  return encodeRecord({
    type: "events",
    since: getArrival(revision - 1),
    time: getArrival(revision),
    revision,
    body: encodeEvents(...events),
  });
}

export class StoredChains {
  readonly backups: BackupStore;
  readonly pieces: PieceStore;

  constructor(destination: Destination, keys = KEYS) {
    this.backups = new BackupStore(destination, createEncryptedFormat(keys));
    this.pieces = new PieceStore(destination, keys);
  }

  addBackup(
    revision: number,
    more: Partial<BackupInfo> = {},
    database: Uint8Array = Buffer.of(0),
  ): Promise<ListedBackup> {
    const lastEntry = { term: 2, index: revision };
    const info = { clusterId: "c1", generation: 1, time: getArrival(revision), revision, lastEntry };
    return this.backups.add({ ...info, ...more }, withHash([database]));
  }

  /** By default, each revision of the piece puts a key of its own. */
  addPiece(
    backup: ListedBackup,
    firstRevision: number,
    revision: number,
    records?: readonly Uint8Array[],
  ): Promise<void> {
    const revisions = Array.from({ length: revision - firstRevision + 1 }, (_, at) => firstRevision + at);
    const content = records ?? revisions.flatMap((each) => toRecord(each, putEvent(`key${each}`, each)));
    const piece = {
      time: getArrival(revision),
      firstRevision,
      revision,
      lastEntry: { term: 2, index: revision },
    };
    return this.pieces.add(backup, piece, content);
  }
}
