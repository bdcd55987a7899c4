/** One run of housekeeping. The lock only avoids duplicate work: every write is a compare-and-swap on its token. */

import type { Cluster, Token } from "#discovery/rules/cluster.ts";
import type { HeldLock, Pair } from "#wire/etcd/keyspace.ts";
import type { ExpiredTokens } from "../registry.ts";
import { forgetTombstones } from "./forget-tombstones.ts";
import type { Schedule } from "./layout.ts";
import type { PeerClocks } from "./peer-clocks.ts";
import type { StoreLink } from "./store-link.ts";
import { isUnreadable, type TokenReader, type TokenVersion } from "./token-reader.ts";
import { clusterIn } from "./token-record.ts";

/** etcd counts all due keys for each page, so pages are as large as a front end can decode in a few milliseconds. */
const PAGE_KEYS = 1000;

interface DueToken extends TokenVersion {
  readonly token: Token;
}

export class Sweep implements ExpiredTokens {
  readonly #link: StoreLink;
  readonly #reader: TokenReader;
  readonly #clocks: PeerClocks;
  readonly #lock: HeldLock;
  /** Each key is visited once, so a token that cannot be deleted does not block the later ones. */
  readonly #cursors: Record<Schedule, { from?: string; page: Pair[] }> = {
    expire: { page: [] },
    forget: { page: [] },
  };

  constructor(link: StoreLink, reader: TokenReader, clocks: PeerClocks, lock: HeldLock) {
    this.#link = link;
    this.#reader = reader;
    this.#clocks = clocks;
    this.#lock = lock;
  }

  async expired(now: number, limit: number): Promise<readonly Cluster[]> {
    return (await this.#due("expire", now, limit)).flatMap(({ record }) => clusterIn(record) ?? []);
  }

  async forget(now: number, limit: number): Promise<number> {
    const due = await this.#due("forget", now, limit);
    return (await forgetTombstones(this.#link, due, [this.#lock.fence])).length;
  }

  async #due(schedule: Schedule, now: number, limit: number): Promise<DueToken[]> {
    const link = this.#link;
    const cursor = this.#cursors[schedule];
    const due: DueToken[] = [];
    while (due.length < limit && !this.#lock.lost.aborted) {
      if (cursor.page.length === 0) {
        const key = cursor.from ?? link.layout.due(schedule, 0);
        const end = link.layout.due(schedule, Math.floor(this.#clocks.slowest(now)) + 1);
        cursor.page = key < end ? [...(await link.range({ key, end, limit: PAGE_KEYS })).pairs] : [];
        if (cursor.page.length === 0) break;
        cursor.from = `${cursor.page.at(-1)?.key}\0`;
      }
      const pointers = cursor.page.splice(0, limit - due.length);
      due.push(...(await Promise.all(pointers.map((pointer) => this.#follow(pointer)))).flat());
    }
    return due;
  }

  /** Returns the token that a key points to. Deletes the key if an operator has deleted that token by hand. */
  async #follow({ key, value, modRevision }: Pair): Promise<DueToken[]> {
    const link = this.#link;
    const token = value as Token;
    const version = await this.#reader.read(token);
    if (link.layout.pointers(version.record?.state).includes(key)) return [{ ...version, token }];
    if (!isUnreadable(version))
      await link.write({ compare: [{ key, modRevision }], success: [{ type: "delete", key }] });
    return [];
  }
}
