/** One run of housekeeping. The lock only avoids duplicate work: every write is a compare-and-swap on its token. */

import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import type { HeldLock, KeyspacePair } from "#etcd-api/client/keyspace.ts";
import type { ExpiredTokens } from "../registry.ts";
import type { Schedule } from "./layout.ts";
import type { PeerClocks } from "./peer-clocks.ts";
import { forgetTombstones } from "./scan.ts";
import type { StoreLink } from "./store-link.ts";
import { getEntryCluster } from "./token-entry.ts";
import { type EtcdTokenReader, isUnreadable, type TokenVersion } from "./token-reader.ts";

/** etcd counts all due keys for each page, so pages are as large as a front end can decode in a few milliseconds. */
const PAGE_KEYS = 1000;

interface DueToken extends TokenVersion {
  readonly token: Token;
}

export class Sweep implements ExpiredTokens {
  readonly #link: StoreLink;
  readonly #reader: EtcdTokenReader;
  readonly #clocks: PeerClocks;
  readonly #lock: HeldLock;
  /** Each key is visited once, so a token that cannot be deleted does not block the later ones. */
  readonly #cursors: Record<Schedule, { from?: string; page: KeyspacePair[] }> = {
    expire: { page: [] },
    forget: { page: [] },
  };

  constructor(link: StoreLink, reader: EtcdTokenReader, clocks: PeerClocks, lock: HeldLock) {
    this.#link = link;
    this.#reader = reader;
    this.#clocks = clocks;
    this.#lock = lock;
  }

  async listExpired(now: number, limit: number): Promise<readonly TokenCluster[]> {
    return (await this.#listDue("expire", now, limit)).flatMap(({ entry }) => getEntryCluster(entry) ?? []);
  }

  async forget(now: number, limit: number): Promise<number> {
    const due = await this.#listDue("forget", now, limit);
    return (await forgetTombstones(this.#link, due, [this.#lock.fence])).length;
  }

  async #listDue(schedule: Schedule, now: number, limit: number): Promise<DueToken[]> {
    const link = this.#link;
    const cursor = this.#cursors[schedule];
    const due: DueToken[] = [];
    while (due.length < limit && !this.#lock.lost.aborted) {
      if (cursor.page.length === 0) {
        const key = cursor.from ?? link.layout.dueKey(schedule, 0);
        const end = link.layout.dueKey(schedule, Math.floor(this.#clocks.getSlowestTime(now)) + 1);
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
  async #follow({ key, value, modRevision }: KeyspacePair): Promise<DueToken[]> {
    const link = this.#link;
    const token = value as Token;
    const version = await this.#reader.read(token);
    if (link.layout.listPointers(version.entry?.state).includes(key)) return [{ ...version, token }];
    if (!isUnreadable(version))
      await link.write({ compare: [{ key, modRevision }], success: [{ type: "delete", key }] });
    return [];
  }
}
