/**
 * Orders and searches all tokens for the console. The stores have no index for this, because it would slow down `/new`.
 * The catalog reads the registry once, follows its changes, and is dropped when nobody uses the console.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Cluster, isSealed, type Token } from "#discovery/rules/cluster.ts";
import { healthOf } from "#discovery/rules/signed/current-members.ts";
import { tokenHash } from "#discovery/rules/token-hash.ts";
import { logFailure } from "#discovery/service/log-failure.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { hasCode } from "#lib/errors.ts";
import type { Lane } from "#lib/limits/scheduler.ts";
import type { Logger } from "#lib/log/logger.ts";
import { SILENT_AFTER_MS } from "#wire/signed/judge-health.ts";
import { problemOf } from "../token-summary.ts";
import { SortedLines } from "./sorted-lines.ts";

/** `attention` selects the tokens whose `problemOf` is `fault` or `incomplete`. */
export const FILTERS = ["all", "attention", "waiting", "complete"] as const;
export type Filter = (typeof FILTERS)[number];

export interface CatalogQuery {
  readonly filter: Filter;
  /** Words that must all occur in a token's hash or fields. A word such as `key:team-a` must match its whole field. */
  readonly search: string;
  /** The `next` of the previous page, or an empty string. */
  readonly after: string;
}

const IDLE_MS = 3_600_000;
/** Requests wait this long after the start of the first reading, and then use the tokens that have been read. */
const PATIENCE_MS = 1000;
/** Faults come first, then clusters that wait for members, then all others. */
const RANKS = { fault: "0", incomplete: "1", unused: "2" };
/** All other searchable text is in lower case. */
const STATE_MARKS = { waiting: "W", complete: "C" };
const FIELD = /^(?:label|key|domain|from):./;
const TIME_DIGITS = 9;
/** The length of a line's rank, time and hash. */
const KEY_LENGTH = 1 + TIME_DIGITS + 12;

/** Identifies one life of a token without revealing it. Newer tokens sort first. */
export function idOf({ createdAt, token }: Cluster): string {
  const time = (36 ** TIME_DIGITS - 1 - Math.floor(createdAt)).toString(36);
  return time.padStart(TIME_DIGITS, "0") + tokenHash(token);
}

export class TokenCatalog {
  readonly counts: Record<Filter, number> = { all: 0, attention: 0, waiting: 0, complete: 0 };
  /** Set when the catalog has stopped following the registry. Create another one. */
  isClosed = false;
  readonly #lines = new SortedLines();
  /** The lines that become faults without a change, by their token, unless the cluster reports before `at`. */
  readonly #expiring = new Map<Token, { readonly at: number; readonly line: string }>();
  /** The tokens that changed during the first reading, which may still yield an older state. */
  #changed: Set<Token> | undefined = new Set();
  readonly #reading: Promise<void>;
  readonly #patience = sleep(PATIENCE_MS, undefined, { ref: false });
  readonly #now: () => number;
  readonly #unsubscribe: () => void;
  readonly #idle = setTimeout(() => this.#close(), IDLE_MS).unref();

  constructor(discovery: Pick<Discovery, "all" | "onChange" | "systemNow">, logger: Logger) {
    this.#now = discovery.systemNow;
    this.#unsubscribe = discovery.onChange(
      ({ token, before, after }) => {
        this.#changed?.add(token);
        if (before !== undefined) this.#set(before, false);
        if (after !== undefined) this.#set(after, true);
      },
      { onReset: () => this.#close() },
    );
    this.#reading = this.#read(discovery.all());
    this.#reading.catch((error: unknown) => {
      if (!hasCode(error, "stopping")) logFailure(logger, "reading of the tokens for the console", error);
      this.#close();
    });
  }

  get isComplete(): boolean {
    return this.#changed === undefined && !this.isClosed;
  }

  /** @throws EnvironmentError if the registry cannot be read. */
  async page(
    { filter, search, after }: CatalogQuery,
    size: number,
    lane: Lane,
  ): Promise<{ readonly tokens: readonly Token[]; readonly next: string | undefined }> {
    await this.#use();
    const words = (search.toLowerCase().match(/\S+/g) ?? []).map((it) => (FIELD.test(it) ? ` ${it} ` : it));
    if (filter === "waiting" || filter === "complete") words.push(STATE_MARKS[filter]);
    const matches = (line: string): boolean => {
      const text = line.slice(1 + TIME_DIGITS, line.indexOf("\t"));
      return words.every((word) => text.includes(word));
    };
    const range = [after && `${after}~`, filter === "attention" ? RANKS.unused : "~"] as const;
    const lines = await lane.inSlices(this.#lines.find(range, size + 1, words, matches));
    return {
      tokens: lines.slice(0, size).map(tokenIn),
      next: lines.length > size ? lines[size - 1]?.slice(0, KEY_LENGTH) : undefined,
    };
  }

  /** @param id A result of `idOf`. @throws EnvironmentError if the registry cannot be read. */
  async tokenOf(id: string, lane: Lane): Promise<Token | undefined> {
    await this.#use();
    if (id.length !== KEY_LENGTH - 1) return undefined;
    for (const rank of Object.values(RANKS)) {
      const [line] = await lane.inSlices(this.#lines.find([rank + id, `${rank + id}~`], 1));
      if (line !== undefined) return tokenIn(line);
    }
    return undefined;
  }

  async #use(): Promise<void> {
    this.#idle.refresh();
    if (!this.isComplete) await Promise.race([this.#reading, this.#patience]);
    const now = this.#now();
    for (const [token, { at, line }] of this.#expiring) {
      if (now < at) continue;
      this.#expiring.delete(token);
      this.#place(line, false);
      this.#place(RANKS.fault + line.slice(1), true);
    }
  }

  async #read(clusters: AsyncIterable<Cluster>): Promise<void> {
    for await (const cluster of clusters) {
      if (this.isClosed) return;
      if (this.#changed?.has(cluster.token) === false) this.#set(cluster, true);
    }
    this.#changed = undefined;
  }

  /** A line has the rank, the ID, the state, the searchable fields, a tab, and the token in JSON. */
  #set(cluster: Cluster, isPresent: boolean): void {
    const { label, createdBy, domain, createdFrom, token } = cluster;
    // At the time 0, no check is old. So a cluster gets the same line when it is added and when it is removed.
    const rank = RANKS[problemOf(cluster, 0)?.kind ?? "unused"];
    const state = isSealed(cluster) ? "complete" : "waiting";
    const fields = Object.entries({ label, key: createdBy, domain, from: createdFrom })
      .map(([name, value]) => (value ? ` ${name}:${value.toLowerCase()}` : ""))
      .join("");
    const line = `${rank}${idOf(cluster)}${STATE_MARKS[state]}${fields} \t${JSON.stringify(token)}`;
    const checkedAt = rank === RANKS.fault ? undefined : healthOf(cluster, 0)?.checkedAt;
    this.#place(line, isPresent);
    if (checkedAt === undefined) return;
    if (isPresent) this.#expiring.set(token, { at: checkedAt + SILENT_AFTER_MS, line });
    else if (!this.#expiring.delete(token)) this.#place(RANKS.fault + line.slice(1), false);
  }

  #place(line: string, isPresent: boolean): void {
    if (!this.#lines.set(line, isPresent)) return;
    const step = isPresent ? 1 : -1;
    this.counts.all += step;
    this.counts[line[KEY_LENGTH] === STATE_MARKS.complete ? "complete" : "waiting"] += step;
    if (line[0] !== RANKS.unused) this.counts.attention += step;
  }

  #close(): void {
    this.isClosed = true;
    this.#unsubscribe();
    clearTimeout(this.#idle);
    this.#lines.clear();
    this.#expiring.clear();
  }
}

function tokenIn(line: string): Token {
  return JSON.parse(line.slice(line.indexOf("\t") + 1)) as Token;
}
