/** Records every response. Later responses must be consistent with them, whatever happens to the service. */

import { selectByStore } from "#test/support/test-store.ts";
import type { ServiceUnderTest, TokenListing } from "./service-under-test.ts";

interface TokenRecord {
  readonly size: number;
  /** The longest listing seen so far. */
  members: TokenListing["members"];
  /** Acknowledged registrations: id to createdIndex. */
  readonly acknowledged: Map<string, number>;
  /** The highest index in any response about this token. */
  index: number;
}

export class Ledger {
  readonly #tokens = new Map<string, TokenRecord>();
  /** Every index that a member was shown with, and the member that it belongs to. */
  readonly #indexes = new Map<string, string>();
  /** The highest index seen in each sequence. */
  readonly #highest = new Map<string, number>();

  get tokens(): readonly string[] {
    return [...this.#tokens.keys()];
  }

  get registrations(): number {
    return this.tokens.reduce((sum, token) => sum + this.#getRecord(token).acknowledged.size, 0);
  }

  getSize(token: string): number {
    return this.#getRecord(token).size;
  }

  recordCreation(token: string, size: number): void {
    must(/^[0-9a-f]{32}$/.test(token), `${token} is no token`);
    must(!this.#tokens.has(token), `token ${token} was given twice`);
    this.#tokens.set(token, { size, members: [], acknowledged: new Map(), index: 0 });
  }

  recordRegistration(token: string, id: string, createdIndex: number): void {
    const record = this.#getRecord(token);
    const before = record.acknowledged.get(id);
    must(before === undefined || before === createdIndex, `${id} had index ${before}, now ${createdIndex}`);
    record.acknowledged.set(id, createdIndex);
    this.#claim(token, id, createdIndex);
  }

  /**
   * Reads a token, and checks the result against everything that any client was told before the request was sent.
   * Responses to concurrent requests may arrive in any order.
   */
  async list(service: ServiceUnderTest, token: string): Promise<TokenListing> {
    const record = this.#getRecord(token);
    const { index: indexBefore, members: membersBefore } = record;
    const acknowledged = [...record.acknowledged];
    const listing = await service.list(token);
    must(listing !== undefined, `token ${token} was acknowledged and is unknown`);
    const { size, index, members } = listing;
    must(size === record.size, `token ${token} was created for ${record.size} members and has ${size}`);
    must(index >= indexBefore, `X-Etcd-Index of ${token} went back from ${indexBefore} to ${index}`);
    for (const [rank, member] of members.entries()) {
      must(member.createdIndex <= index, `index ${member.createdIndex} shown under X-Etcd-Index ${index}`);
      const previous = members[rank - 1]?.createdIndex ?? 0;
      must(previous < member.createdIndex, `rank ${rank} of ${token} is older than the one before it`);
      this.#claim(token, member.id, member.createdIndex);
    }
    must(members.length >= membersBefore.length, `${token} had ${membersBefore.length} members, now fewer`);
    // Of any two listings, the shorter must be a prefix of the longer, whichever came first, because a rank is never
    // assigned twice.
    for (const [rank, member] of members.entries()) {
      const known = record.members[rank] ?? member;
      must(
        known.id === member.id && known.createdIndex === member.createdIndex,
        `rank ${rank} of ${token} is ${known.id} at ${known.createdIndex}, and ${member.id} at ${member.createdIndex}`,
      );
    }
    for (const [id, createdIndex] of acknowledged) {
      const kept = members.find((member) => member.id === id)?.createdIndex;
      must(
        kept === createdIndex,
        `member ${id} of ${token}, acknowledged at ${createdIndex}, is ${kept ?? "not there"}`,
      );
    }
    record.index = Math.max(record.index, index);
    if (members.length > record.members.length) record.members = members;
    this.#noteIndex(token, index);
    return listing;
  }

  /** Checks that after a restart, the index is not lower than any index that a client has seen. */
  checkAfterRestart(token: string, listing: TokenListing): void {
    const highest = this.#highest.get(getSequence(token)) ?? 0;
    must(
      listing.index >= highest,
      `X-Etcd-Index went back over a restart from ${highest} to ${listing.index}`,
    );
  }

  #noteIndex(token: string, index: number): void {
    const sequence = getSequence(token);
    this.#highest.set(sequence, Math.max(this.#highest.get(sequence) ?? 0, index));
  }

  #getRecord(token: string): TokenRecord {
    const record = this.#tokens.get(token);
    must(record !== undefined, `token ${token} is not in the ledger`);
    return record;
  }

  #claim(token: string, id: string, createdIndex: number): void {
    const holder = `${token}/${id}`;
    const key = `${getSequence(token)} ${createdIndex}`;
    const before = this.#indexes.get(key);
    must(
      before === undefined || before === holder,
      `index ${createdIndex} was given to ${before} and ${holder}`,
    );
    this.#indexes.set(key, holder);
    this.#noteIndex(token, createdIndex);
  }
}

/** Names the sequence from which a token takes its indexes. */
function getSequence(token: string): string {
  return selectByStore({ sqlite: "all", etcd: token });
}

export function must(condition: boolean, what: string): asserts condition {
  if (!condition) throw new Error(what);
}
