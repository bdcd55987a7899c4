/** The load: clients that create and register, and members that wait as etcd does. */

import type { Random } from "#test/support/random.ts";
import { type Ledger, must } from "./ledger.ts";
import type { ServiceUnderTest } from "./service-under-test.ts";

/** The most clusters that are being filled at one time. Older clusters are only verified. */
const OPEN_CLUSTERS = 12;

export class Nodes {
  #last = 0;

  /** Returns the ID and value of a new node. */
  next(): { readonly id: string; readonly value: string } {
    this.#last++;
    const n = this.#last;
    const address = `10.${(n >> 16) & 255}.${(n >> 8) & 255}.${n & 255}`;
    return { id: n.toString(16), value: `m${n}=http://${address}:2380` };
  }
}

/**
 * Performs one random operation.
 * @throws ProgramEndedError if the service dies during it.
 */
export async function actOnce(
  service: ServiceUnderTest,
  ledger: Ledger,
  random: Random,
  nodes: Nodes,
): Promise<void> {
  const open = ledger.tokens.slice(-OPEN_CLUSTERS);
  const token = open[random.below(Math.max(open.length, 1))];
  const what = random.below(10);
  if (token === undefined || what < 3) {
    const size = 1 + random.below(7);
    ledger.recordCreation(await service.create(size), size);
  } else if (what < 8) {
    const { id, value } = nodes.next();
    const createdIndex = await service.register(token, id, value);
    must(createdIndex !== undefined, `the first registration of ${id} was refused`);
    ledger.recordRegistration(token, id, createdIndex);
    if (!random.chance(0.2)) return;
    // Repeat the registration. It has not been confirmed, so it succeeds with the same index.
    const again = await service.register(token, id, value);
    must(again !== undefined, `the repeated registration of ${id} was refused`);
    ledger.recordRegistration(token, id, again);
  } else {
    await ledger.list(service, token);
  }
}

/**
 * A member that has registered and waits for the others, as etcd does: it reads the token, and then counts the events
 * from the index of that read. It does not read again when the service restarts.
 */
export class Waiter {
  readonly token: string;
  readonly #size: number;
  readonly #seen: string[] = [];
  #waitIndex: number | undefined;

  constructor(token: string, size: number) {
    this.token = token;
    this.#size = size;
  }

  get complete(): boolean {
    return this.#seen.length >= this.#size;
  }

  /**
   * Keeps waiting until the cluster is complete.
   * @throws ProgramEndedError if the service dies. Call it again with the restarted service.
   */
  async follow(service: ServiceUnderTest): Promise<void> {
    if (this.#waitIndex === undefined) {
      const listing = await service.list(this.token);
      must(listing !== undefined, `token ${this.token} was acknowledged and is unknown`);
      this.#seen.push(...listing.members.map(({ id }) => id));
      this.#waitIndex = listing.index + 1;
    }
    while (!this.complete) {
      const event = await service.wait(this.token, this.#waitIndex);
      if (event === undefined) continue;
      this.#seen.push(event.id);
      this.#waitIndex = event.createdIndex + 1;
    }
  }

  /** Checks against the listing of the complete cluster that every member was counted once, and in order. */
  check(members: readonly string[]): void {
    const wanted = members.slice(0, this.#size).join(" ");
    const counted = this.#seen.slice(0, this.#size).join(" ");
    must(counted === wanted, `a waiter of ${this.token} counted ${counted}; the members are ${wanted}`);
  }
}
