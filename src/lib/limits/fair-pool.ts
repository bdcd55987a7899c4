/**
 * Tracks which client holds the most of a shared resource, such as connections. When the resource runs out, that client
 * has to give one up. Rejecting the new client instead would let a few networks lock everyone else out, even though
 * each stays within its own limit. Pure.
 */
import { Heap } from "../heap.ts";
import { identifyClient } from "./client.ts";

interface Holder {
  readonly name: string;
  /**
   * Breaks ties: if two holders have the same count, the earlier one loses an item, so that a new network always gets
   * room.
   */
  readonly arrival: number;
  count: number;
  heapIndex: number;
}

interface Network<T> extends Holder {
  readonly addresses: Heap<Address<T>>;
}

interface Address<T> extends Holder {
  readonly network: Network<T>;
  readonly items: Set<T>;
}

const isHeavier = (a: Holder, b: Holder): boolean => (b.count - a.count || a.arrival - b.arrival) < 0;

export class FairPool<T> {
  readonly #owners = new Map<T, Address<T>>();
  readonly #addresses = new Map<string, Address<T>>();
  readonly #networks = new Map<string, Network<T>>();
  readonly #byCount = new Heap<Network<T>>(isHeavier);
  #arrivals = 0;

  get size(): number {
    return this.#owners.size;
  }

  /** The items of the heaviest network's heaviest address, oldest first. */
  get heaviest(): ReadonlySet<T> {
    return this.#byCount.top?.addresses.top?.items ?? new Set();
  }

  has(item: T): boolean {
    return this.#owners.has(item);
  }

  /** Returns all items, oldest first. They may be deleted during iteration. */
  values(): Iterable<T> {
    return this.#owners.keys();
  }

  /** Adds an item, or moves it to another client. */
  add(item: T, ip: string): void {
    this.delete(item);
    const address = this.#findAddress(ip);
    this.#owners.set(item, address);
    address.items.add(item);
    this.#count(address, 1);
  }

  delete(item: T): void {
    const address = this.#owners.get(item);
    if (address === undefined) return;
    this.#owners.delete(item);
    address.items.delete(item);
    this.#count(address, -1);
  }

  #findAddress(ip: string): Address<T> {
    const client = identifyClient(ip);
    const known = this.#addresses.get(client.address);
    if (known !== undefined) return known;
    const arrival = this.#arrivals++;
    const network = this.#networks.get(client.network) ?? {
      name: client.network,
      arrival,
      count: 0,
      heapIndex: -1,
      addresses: new Heap<Address<T>>(isHeavier),
    };
    const address = { name: client.address, arrival, count: 0, heapIndex: -1, network, items: new Set<T>() };
    this.#networks.set(network.name, network);
    this.#addresses.set(address.name, address);
    return address;
  }

  #count(address: Address<T>, change: number): void {
    recount(address, change, address.network.addresses, this.#addresses);
    recount(address.network, change, this.#byCount, this.#networks);
  }
}

/** Updates a holder's count and its position in the heap. A holder that has no items left is removed. */
function recount<H extends Holder>(holder: H, change: number, order: Heap<H>, byName: Map<string, H>): void {
  holder.count += change;
  if (holder.count > 0) {
    order.set(holder);
    return;
  }
  order.remove(holder);
  byName.delete(holder.name);
}
