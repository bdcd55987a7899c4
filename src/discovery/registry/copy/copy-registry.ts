/** Streams a registry from one store to another, and verifies the result. */

import { hash } from "node:crypto";
import { LASTING_RECORDS } from "#discovery/rules/admin/activity.ts";
import type { TokenRecord } from "#discovery/rules/cluster.ts";
import { isPaused, withPause } from "#discovery/rules/registration/paused-token.ts";
import { isCluster } from "#discovery/rules/token-state.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { isJsonObject } from "#lib/json-object.ts";
import { plural } from "#lib/plural.ts";
import { hasConvertedFields } from "#migrations/old-record.ts";
import { INDEX_JUMP } from "../sqlite/sqlite-backup.ts";

export interface CopiedToken {
  readonly state: TokenRecord;
  /** No client has seen a higher index for this token. */
  readonly index: number;
}

export interface RegistryPosition {
  /** The position of the whole registry, which is also its SOA serial. */
  readonly serial: number;
  /** A token without a record starts above this index. */
  readonly indexFloor: number;
}

/** A registry as it was when it was opened. */
export interface CopySource extends RegistryPosition {
  readonly location: string;
  /** The expected number of tokens, including tombstones. */
  readonly count: number;
  tokens(): AsyncIterable<CopiedToken> | Iterable<CopiedToken>;
  /** See `Registry.readRecord`. */
  readRecord(name: string): Promise<string | undefined>;
  /** Whether the registry may have changes that `tokens` lacks. */
  isChanging(): Promise<boolean>;
  /** Whether `tokens` had to be converted from an earlier format. Only known once they have all been read. */
  hasOldFormat(): boolean;
  close?(): Promise<void>;
}

/** A copy calls `add` for each token, then `readBack`, then `publish`. It calls `close` last, also after a failure. */
export interface CopyTarget {
  readonly location: string;
  /** Adds a token. The target may buffer it instead of storing it at once. */
  add(token: CopiedToken): Promise<void>;
  addRecord(name: string, text: string): Promise<void>;
  /** Stores the buffered tokens, and then reads all tokens from the store. */
  readBack(): AsyncIterable<CopiedToken>;
  /**
   * Makes the registry usable, with a serial above the given one.
   * @param hasConverted Whether it needs the format that keeps older versions from misreading a converted token.
   */
  publish(position: RegistryPosition, hasConverted: boolean): Promise<void>;
  close?(): Promise<void>;
}

export interface CopyOptions {
  readonly openSource: () => Promise<CopySource>;
  readonly openTarget: () => Promise<CopyTarget>;
  /** Accepts a source that keeps changing. The copy skips the indexes and serials that the source may still use. */
  readonly isLive: boolean;
  /** Pauses the waiting tokens, because the source may lack their later founders. */
  readonly pauses?: boolean;
  /** Called after each token. Both numbers count tokens, including tombstones. */
  readonly onProgress?: (step: "copying" | "verifying", done: number, count: number) => void;
  /** Called once the copy is verified. If it throws, the target stays unusable, and the copy can be repeated. */
  readonly beforePublish?: () => void;
}

export interface CopyResult {
  readonly inventory: Inventory;
  /** Whether the source has an earlier format than the copy. */
  readonly wasConverted: boolean;
}

/** What a command tells the operator if `wasConverted` is set, because the result is no use for a rollback. */
export const CONVERTED_NOTE =
  "the source has an old format and was left as it is, but the result has the new format, so older versions of quorate cannot open it";

/** @throws RefusedError or EnvironmentError */
export async function copyRegistry(options: CopyOptions): Promise<CopyResult> {
  const source = await options.openSource();
  let target: CopyTarget | undefined;
  try {
    if (!options.isLive) await checkSourceIsIdle(source);
    target = await options.openTarget();
    const inventory = await transfer(source, target, options);
    return { inventory, wasConverted: source.hasOldFormat() };
  } finally {
    await Promise.all([source.close?.(), target?.close?.()]);
  }
}

async function transfer(
  source: CopySource,
  target: CopyTarget,
  { isLive, pauses, onProgress, beforePublish }: CopyOptions,
): Promise<Inventory> {
  const jump = isLive ? INDEX_JUMP : 0;
  const sent = new Inventory();
  const stored = new Inventory();
  for await (const { state: found, index } of source.tokens()) {
    const state = pauses === true ? withPause(found, true) : found;
    await target.add({ state, index: index + jump });
    sent.add(state);
    onProgress?.("copying", sent.count, source.count);
  }
  for (const name of LASTING_RECORDS) {
    const text = await source.readRecord(name);
    if (text !== undefined) await target.addRecord(name, text);
  }
  for await (const { state } of target.readBack()) {
    stored.add(state);
    onProgress?.("verifying", stored.count, sent.count);
  }
  if (!stored.equals(sent))
    throw new EnvironmentError(
      "copy_differs",
      `the copy in ${target.location} (${stored.summary}) differs from its source (${sent.summary})`,
      { advice: "copy again with the version of quorate that wrote the source" },
    );
  if (!isLive) await checkSourceIsIdle(source);
  beforePublish?.();
  await target.publish(
    { serial: source.serial + jump, indexFloor: source.indexFloor + jump },
    stored.hasConverted,
  );
  return stored;
}

async function checkSourceIsIdle(source: CopySource): Promise<void> {
  if (await source.isChanging())
    throw new RefusedError("source_in_use", `the source ${source.location} is still in use`, {
      advice: "stop every `quorate serve` that uses it, or add --live to copy it without its later changes",
    });
}

/** Counts and hashes tokens in constant memory. The order of tokens and fields does not matter. */
export class Inventory {
  /** Clusters and tombstones. */
  count = 0;
  clusters = 0;
  members = 0;
  paused = 0;
  hasConverted = false;
  #digest = 0n;

  add(state: TokenRecord): void {
    // Ignore `createdIndex`, because a copy to SQLite may raise it.
    this.#digest += BigInt(`0x${hash("sha256", JSON.stringify({ ...state, createdIndex: 0 }, sortFields))}`);
    this.count++;
    this.hasConverted ||= hasConvertedFields(state);
    if (!isCluster(state)) return;
    this.clusters++;
    if (isPaused(state)) this.paused++;
    this.members += state.members.length;
  }

  equals(other: Inventory): boolean {
    return this.#digest === other.#digest;
  }

  get summary(): string {
    const { clusters, members, count } = this;
    return `${plural(clusters, "token")}, ${plural(members, "member")}, ${plural(count - clusters, "tombstone")}`;
  }
}

function sortFields(_name: string, value: unknown): unknown {
  if (!isJsonObject(value)) return value;
  return Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}
