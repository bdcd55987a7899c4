/**
 * The pieces of continuous backup. The real `PieceStore` names, encrypts, lists, reads and removes them, in a destination
 * that is kept in memory. A piece holds the numbers of the clients' writes instead of their keys.
 */

import { getChainFolder, readEvents, readRecords } from "#agent/backup/pieces/piece-format.ts";
import { PieceStore } from "#agent/backup/pieces/piece-store.ts";
import type { ChainId } from "#agent/rules/backups/pieces.ts";
import type { BackupKeys } from "#backup/backup-format.ts";
import type { BackupStoreAccess } from "#backup/backup-store.ts";
import type { Destination } from "#backup/destination.ts";
import { must } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import type { Backup } from "./backups.ts";
import { checkNextWrite } from "./checkers/restores-are-exact.ts";
import type { Cluster } from "./etcd/cluster.ts";
import { type Entry, findEntry } from "./etcd/log.ts";
import type { Arrival, Chain } from "./record-chain.ts";
import type { World } from "./world.ts";

export const LOCATION = "s3://private";
export const KEYS: BackupKeys = { token: "ab".repeat(32), name: "01".repeat(32), content: "02".repeat(32) };

/** A stored piece, with the simulator's own record of what it holds. */
export interface Piece {
  readonly name: string;
  readonly chain: Chain;
  readonly arrivals: readonly Arrival[];
  readonly content: Buffer;
  isDamaged: boolean;
}

/** The pieces in one destination. */
export class PieceFolder {
  readonly pieces = new Map<string, Piece>();
  /** For each cluster's ID, the highest revision that was ever stored here, in a backup or in a piece. */
  readonly #revisions = new Map<string, number>();

  getStoredRevision(clusterId: string): number {
    return this.#revisions.get(clusterId) ?? 0;
  }

  noteStored(clusterId: string, revision: number): void {
    this.#revisions.set(clusterId, Math.max(this.getStoredRevision(clusterId), revision));
  }

  /** The stored revisions after this point no longer count, because the cluster will use them for other writes. */
  noteRollback({ id, committed }: Cluster): void {
    this.#revisions.set(id, Math.min(this.getStoredRevision(id), committed.revision));
  }

  /** Returns the pieces of one backup, in the order in which they were stored. */
  listChain(id: ChainId): Piece[] {
    return this.#list(getChainFolder(KEYS, id));
  }

  /** Returns the access for the real stores and jobs. A caller that writes or removes passes the function that does so. */
  open({ backups = [], put, removeBackup, removeChain }: FolderAccess = {}): BackupStoreAccess {
    const list = (prefix: string): Piece[] => this.#list(prefix);
    const { pieces } = this;
    const destination: Destination = {
      location: LOCATION,
      // oxlint-disable-next-line require-await -- the interface requires an async iterable
      async *list(prefix) {
        const files = prefix.endsWith("/")
          ? list(prefix).map(({ name, content }) => ({ name, bytes: content.length }))
          : backups.map(({ listed }) => listed);
        // A destination may list in any order.
        yield* files.toReversed();
      },
      // oxlint-disable-next-line require-await -- the interface requires an async iterable
      async *get(name) {
        const { content, isDamaged } = must(pieces.get(name), () => `there is no piece ${name}`);
        yield isDamaged ? content.subarray(0, -1) : content;
      },
      async put(name, content) {
        const chunks: Uint8Array[] = [];
        for await (const chunk of content) chunks.push(chunk);
        await must(put, () => "a reader stores a piece")(name, Buffer.concat(chunks));
      },
      remove: (name) => Promise.resolve(name).then(must(removeBackup, () => "a reader removes a backup")),
      removeFolder: (folder) =>
        Promise.resolve(list(folder)).then(must(removeChain, () => "a reader removes a chain")),
    };
    return { location: LOCATION, keys: KEYS, destination };
  }

  #list(prefix: string): Piece[] {
    return [...this.pieces.values()].filter(({ name }) => name.startsWith(prefix));
  }
}

interface FolderAccess {
  /** The backups that the caller sees beside the pieces. */
  readonly backups?: readonly Backup[] | undefined;
  readonly put?: (name: string, content: Buffer) => Promise<void>;
  readonly removeBackup?: (name: string) => void;
  readonly removeChain?: (pieces: readonly Piece[]) => void;
}

/** The counterpart of `applyPieces`. Returns the backup's state after its pieces up to this revision. */
export async function applyPieces(
  world: World,
  folder: PieceFolder,
  { listed, last }: Backup,
  wanted: number,
): Promise<Entry> {
  if (wanted <= listed.revision) {
    if (wanted < last.compactRevision) throw new RefusedError("backup_missing", "the revision is compacted");
    return must(
      findEntry(last, (entry) => entry.revision === wanted),
      () => `${listed.name} has never had revision ${wanted}`,
    );
  }
  let state = last;
  const store = await PieceStore.open(folder.open());
  await store.read(listed, wanted, (piece) => {
    for (const { body } of readRecords(piece)) {
      for (const { kv } of readEvents(body)) {
        if (kv.modRevision <= state.revision || kv.modRevision > wanted) continue;
        const write = Number(Buffer.from(kv.key).toString());
        const next = must(world.writes[write - 1], () => `a piece holds the unknown write ${write}`);
        checkNextWrite(world, listed, state, next);
        state = next;
      }
    }
  });
  return state;
}
