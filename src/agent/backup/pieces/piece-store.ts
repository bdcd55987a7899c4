/** The pieces of one token in one destination. */

import type { PieceQuery } from "#agent/rules/agent-api.ts";
import {
  type ChainId,
  extendReach,
  findRollback,
  followChain,
  type ListedPiece,
  type PieceInfo,
  type Reach,
  selectExpiredChains,
  startReach,
} from "#agent/rules/backups/pieces.ts";
import {
  explainDelay,
  explainRollback,
  findBackup,
  isAfterTarget,
  isWholeBackup,
  listBefore,
  markRewound,
} from "#agent/rules/backups/restore-target.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import type { RestoreTarget } from "#agent/rules/recovery/recovery-request.ts";
import { type BackupKeys, createEncryptedFormat } from "#backup/backup-format.ts";
import {
  type BackupStoreAccess,
  type NamedBackup,
  openDestination,
  toBackupError,
} from "#backup/backup-store.ts";
import type { Chunks, Destination } from "#backup/destination.ts";
import type { PrunedBackups } from "#backup/retention.ts";
import { getErrorMessage, hasCode, RefusedError } from "#lib/errors.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { truncate } from "#lib/truncate.ts";
import {
  formatPieceName,
  getChainFolder,
  getPiecesFolder,
  parseChain,
  parsePieceName,
  readRecords,
} from "./piece-format.ts";

/** The most files to take from one listing, because a hostile destination could send an endless one. */
const LISTED_MAX = 50_000;
/**
 * How many chains to list, because each costs a request. For a target, only the chains of the closest backups can reach
 * it. With the default retention, a full list has all that have not expired.
 */
const CHAINS_MAX = { target: 4, all: 64 };
/** How many requests run at once, and how many bytes of pieces they may fetch together. */
const BATCH = { count: 8, bytes: 32_000_000 };
/** Matches the last revision in any name that looks like a piece's, but not in that of an unfinished file. */
const CLAIMED_REVISION = /\/\d[^/]*Z-r\d+-r(\d+)-[^/]*\.piece$/;
const NAME_SHOWN_MAX = 200;

/** The methods that write throw BackupError if the destination fails. Those that read say so in a reach's `problem`. */
export class PieceStore {
  readonly #destination: Destination;
  readonly #keys: BackupKeys;

  constructor(destination: Destination, keys: BackupKeys) {
    this.#destination = destination;
    this.#keys = keys;
  }

  /** Contacts no destination. */
  static async open({ location, keys, destination }: BackupStoreAccess): Promise<PieceStore> {
    return new PieceStore(destination ?? (await openDestination(location)), keys);
  }

  /** Stores a piece with one request. Unlike a backup, it is not read back, which would double the cost. */
  add(chain: ChainId, piece: PieceInfo, plain: Chunks): Promise<void> {
    const name = formatPieceName(this.#keys, chain, piece);
    const sealed = createEncryptedFormat(this.#keys).seal(name, plain);
    return this.#runStep("store a piece", () => this.#destination.put(name, sealed));
  }

  /**
   * Returns the backups, in the same order, with the `reach` of those that have pieces and matter to the query. With
   * `readsPieces`, the reach of the backup that `findBackup` chooses has been verified, and ends exactly at the target.
   */
  async addReach(backups: readonly ListedBackup[], query: PieceQuery): Promise<ListedBackup[]> {
    const { target, readsPieces } = query;
    const wanted = backups.filter(({ name }) => query.backup === undefined || name === query.backup);
    const relevant = target === undefined ? wanted.slice(0, CHAINS_MAX.all) : selectClosest(wanted, target);
    const reaches = new Map<string, Reach>();
    const unread = new Map<string, Chain>();
    for await (const listed of mapInBatches(relevant, (backup) => this.#listChain(backup))) {
      if (listed.pieces.length === 0 && listed.reach.problem === undefined) continue;
      const chain = omitAbandoned(listed, backups, target);
      reaches.set(chain.backup.name, chain.reach);
      unread.set(chain.backup.name, chain);
    }
    const withReach = (): ListedBackup[] =>
      backups.map((backup) => ({ ...backup, reach: reaches.get(backup.name) }));
    if (target === undefined) return withReach();
    // Read the closest backup's chain first. That can only shorten its reach, so another may be the best one afterwards.
    const findUnread = (): Chain | undefined => {
      const best = findBackup(withReach(), target);
      if (!readsPieces || best === undefined || isWholeBackup(best, target)) return undefined;
      return unread.get(relevant[0]?.name ?? "") ?? unread.get(best.name);
    };
    for (let chain = findUnread(); chain !== undefined; chain = findUnread()) {
      unread.delete(chain.backup.name);
      reaches.set(chain.backup.name, await this.#readChain(chain, target, () => undefined));
    }
    // A plan may still choose another backup, for example because the best one is damaged.
    for (const { backup, pieces } of unread.values()) {
      const early = pieces.filter((piece) => !isAfterTarget(piece, target));
      if (early.length < pieces.length) reaches.set(backup.name, followChain(backup, early).reach);
    }
    return markRewound(withReach(), target);
  }

  /**
   * Passes each decrypted piece to `use`, in order, until one of them has the revision.
   * @throws RefusedError backup_missing if the chain no longer gets that far.
   */
  async read(backup: NamedBackup, revision: number, use: (piece: Buffer) => void): Promise<void> {
    const reach = await this.#readChain(await this.#listChain(backup), { time: "latest", revision }, use);
    if (reach.revision === revision) return;
    throw new RefusedError(
      "backup_missing",
      `the pieces of backup ${backup.name} end at revision ${reach.revision} instead of ${revision}, because ${reach.problem ?? "the later ones are missing"}`,
      { advice: "run the command again to see how far the backups reach now" },
    );
  }

  /** Removes the chains that have expired. Whatever a huge listing leaves out is removed after a later backup. */
  prune(backups: PrunedBackups<ListedBackup>, heldNames: readonly string[]): Promise<void> {
    return this.#runStep("remove old pieces", async () => {
      const chains = new Map<string, ChainId>();
      let count = 0;
      for await (const { name } of this.#destination.list(getPiecesFolder(this.#keys))) {
        const chain = parseChain(this.#keys, name);
        if (chain !== undefined) chains.set(getChainFolder(this.#keys, chain), chain);
        count += 1;
        if (count === LISTED_MAX) break;
      }
      for (const chain of selectExpiredChains([...chains.values()], backups, heldNames))
        await this.#destination.removeFolder(getChainFolder(this.#keys, chain));
    });
  }

  /** Deletes all pieces of the previous secret. */
  async deletePrevious(): Promise<void> {
    const { previous } = this.#keys;
    if (previous === undefined) return;
    await this.#runStep("remove old pieces", () => this.#destination.removeFolder(getPiecesFolder(previous)));
  }

  /** A failure only shortens the chain, because it must not keep anybody from restoring the full backup. */
  async #listChain(backup: NamedBackup): Promise<Chain> {
    const { previous } = this.#keys;
    const isPrevious = previous !== undefined && createEncryptedFormat(previous).parse(backup.name);
    const keys = isPrevious ? previous : this.#keys;
    const listed: ListedPiece[] = [];
    const foreign: string[] = [];
    let problem: string | undefined;
    try {
      for await (const { name, bytes } of this.#destination.list(getChainFolder(keys, backup))) {
        if (listed.length + foreign.length === LISTED_MAX)
          throw new Error(`one backup has more than ${LISTED_MAX} of them`);
        const piece = parsePieceName(keys, backup, name);
        if (piece === undefined) foreign.push(name);
        else listed.push({ ...piece, name, bytes: Number.isSafeInteger(bytes) ? Math.max(0, bytes) : 0 });
      }
    } catch (error) {
      problem = this.#explain("list the pieces", error);
    }
    const { pieces, reach } = followChain(backup, listed);
    // A stray copy of a piece does no harm, so only mention a file that claims to continue the chain.
    const stray = foreign.find((name) => Number(CLAIMED_REVISION.exec(name)?.[1]) > reach.revision);
    problem ??=
      stray &&
      `piece ${toPrintable(truncate(stray, NAME_SHOWN_MAX))} was renamed, or belongs to another backup`;
    return { backup, keys, pieces, reach: { ...reach, problem: reach.problem ?? problem } };
  }

  /** Reads a chain up to the target, or up to its first unreadable piece, and returns how far it got. */
  async #readChain(chain: Chain, target: RestoreTarget, use: (piece: Buffer) => void): Promise<Reach> {
    const last = chain.pieces.findIndex(
      (piece) => isAfterTarget(piece, target) || piece.revision === target.revision,
    );
    const needed = last === -1 ? chain.pieces : chain.pieces.slice(0, last + 1);
    const download = async (piece: ListedPiece) => ({
      piece,
      content: await this.#download(chain.keys, piece),
    });
    let reach = startReach(chain.backup);
    for await (const { piece, content } of mapInBatches(needed, download, ({ bytes }) => bytes)) {
      if (typeof content === "string") return { ...reach, problem: content };
      use(content);
      if (isAfterTarget(piece, target)) return stopAtTarget(reach, content, target);
      reach = extendReach(reach, piece);
    }
    return last === -1 ? chain.reach : reach;
  }

  /** Returns the decrypted piece, or says why it cannot be read. */
  async #download(keys: BackupKeys, { name }: ListedPiece): Promise<Buffer | string> {
    const chunks: Uint8Array[] = [];
    try {
      for await (const chunk of createEncryptedFormat(keys).open(name, this.#destination.get(name)))
        chunks.push(chunk);
    } catch (error) {
      const isDamaged = hasCode(error, "backup_damaged");
      return isDamaged
        ? `piece ${name} is damaged: ${getErrorMessage(error)}`
        : this.#explain("fetch a piece", error);
    }
    return Buffer.concat(chunks);
  }

  #explain(action: string, error: unknown): string {
    return `quorate ${toBackupError(action, this.#destination.location, error).problem}`;
  }

  #runStep<T>(action: string, work: () => Promise<T>): Promise<T> {
    const { location } = this.#destination;
    return work().catch((error: unknown) => Promise.reject(toBackupError(action, location, error)));
  }
}

interface Chain {
  readonly backup: NamedBackup;
  /** The keys of the backup's secret, which may be the previous one. */
  readonly keys: BackupKeys;
  readonly pieces: readonly ListedPiece[];
  /** According to the names alone. */
  readonly reach: Reach;
}

/** Leaves out the pieces of a history that the cluster had lost by the target. A restore and a recovery both rely on this. */
function omitAbandoned(
  chain: Chain,
  backups: readonly ListedBackup[],
  target: RestoreTarget | undefined,
): Chain {
  // The revisions of the backups in one destination never fall, so one below the chain's own has had a wrong clock.
  const later = backups.filter(({ revision }) => revision >= chain.backup.revision);
  const next = findRollback(chain.backup, chain.reach, later);
  if (next === undefined) return chain;
  const rollback = `${explainRollback(chain.reach, next)}; to get the abandoned writes, restore to a time before ${formatTime(next.time)}`;
  // A list still shows how far the chain goes, because an earlier time can restore it.
  if (target === undefined) return { ...chain, reach: { ...chain.reach, rollback } };
  // A revision can be in both histories, so only a time selects the abandoned one.
  if (target.time !== "latest" && target.time < next.time) return chain;
  return { ...chain, pieces: [], reach: { ...startReach(chain.backup), rollback } };
}

/** Also selects the closest backup of the cluster before, because the closest one may only come from a copy of that. */
function selectClosest(backups: readonly ListedBackup[], target: RestoreTarget): readonly ListedBackup[] {
  const early = listBefore(backups, target).filter((backup) => !isWholeBackup(backup, target));
  // A stopped member's backup has no chain, and every failed restore can leave one.
  const regular = early.filter(({ isOfStoppedMember }) => !isOfStoppedMember);
  const other = regular.find(({ clusterId }) => clusterId !== regular[0]?.clusterId);
  return regular.filter((backup, rank) => rank < CHAINS_MAX.target || backup === other);
}

/** Adds the part of a piece that comes before the target. */
function stopAtTarget(before: Reach, piece: Buffer, target: RestoreTarget): Reach {
  let point = before;
  let doubt: string | undefined;
  for (const record of readRecords(piece)) {
    if (record.type !== "events" || record.revision <= point.revision) continue;
    const isLate = isAfterTarget(record, target);
    // A record can hold several revisions, which have all arrived at the same time.
    const revision = isLate ? (target.revision ?? point.revision) : record.revision;
    if (revision > point.revision) point = { ...point, revision, time: record.time };
    if (!isLate) continue;
    doubt = explainDelay(record, target);
    break;
  }
  return { ...extendReach(before, { ...point, bytes: piece.length }), isAtTarget: true, doubt };
}

/** Yields the results in order, while it works on a few items at once. */
async function* mapInBatches<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
  getBytes: (item: Item) => number = () => 0,
): AsyncGenerator<Result> {
  let batch: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    if (batch.length === BATCH.count || bytes + getBytes(item) > BATCH.bytes) {
      yield* await Promise.all(batch.map(work));
      batch = [];
      bytes = 0;
    }
    batch.push(item);
    bytes += getBytes(item);
  }
  yield* await Promise.all(batch.map(work));
}
