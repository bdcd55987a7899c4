/**
 * Tracks which client holds the most of a shared resource, such as connections or memory. When the resource runs out,
 * that client has to give something up. Rejecting the new client instead would let a few networks lock everyone else out,
 * even though each stays within its own limit. Pure.
 */
import { Heap } from "../heap.ts";
import { identifyClient } from "./client.ts";

interface Holder {
  readonly name: string;
  /**
   * Breaks ties: if two holders have the same weight, the earlier one loses an item, so that a new network always gets
   * room.
   */
  readonly arrival: number;
  weight: number;
  heapIndex: number;
}

interface Network<T> extends Holder {
  readonly addresses: Heap<Address<T>>;
}

interface Address<T> extends Holder {
  readonly network: Network<T>;
  readonly items: Set<T>;
}

const isHeavier = (a: Holder, b: Holder): boolean => (b.weight - a.weight || a.arrival - b.arrival) < 0;

export class FairPool<T> {
  readonly #owners = new Map<T, { readonly address: Address<T>; weight: number }>();
  readonly #addresses = new Map<string, Address<T>>();
  readonly #networks = new Map<string, Network<T>>();
  readonly #byWeight = new Heap<Network<T>>(isHeavier);
  #arrivals = 0;
  #weight = 0;

  get size(): number {
    return this.#owners.size;
  }

  /** The weight of all items. */
  get weight(): number {
    return this.#weight;
  }

  /** The items of the heaviest network's heaviest address, oldest first. */
  get heaviest(): ReadonlySet<T> {
    return this.#byWeight.top?.addresses.top?.items ?? new Set();
  }

  has(item: T): boolean {
    return this.#owners.has(item);
  }

  /**
   * Adds an item as its client's newest. An item that is already in the pool moves there.
   * @param weight A whole number above 0.
   */
  add(item: T, ip: string, weight = 1): void {
    const address = this.#findAddress(ip);
    // Count first, so that an address is not forgotten and created again when its only item is renewed.
    this.#count(address, weight);
    this.delete(item);
    this.#owners.set(item, { address, weight });
    address.items.add(item);
  }

  /** Changes the weight of an item, which keeps its age. */
  resize(item: T, weight: number): void {
    const owner = this.#owners.get(item);
    if (owner === undefined) return;
    this.#count(owner.address, weight - owner.weight);
    owner.weight = weight;
  }

  delete(item: T): void {
    const owner = this.#owners.get(item);
    if (owner === undefined) return;
    this.#owners.delete(item);
    owner.address.items.delete(item);
    this.#count(owner.address, -owner.weight);
  }

  #findAddress(ip: string): Address<T> {
    const client = identifyClient(ip);
    const known = this.#addresses.get(client.address);
    if (known !== undefined) return known;
    const arrival = this.#arrivals++;
    const network = this.#networks.get(client.network) ?? {
      name: client.network,
      arrival,
      weight: 0,
      heapIndex: -1,
      addresses: new Heap<Address<T>>(isHeavier),
    };
    const address = { name: client.address, arrival, weight: 0, heapIndex: -1, network, items: new Set<T>() };
    this.#networks.set(network.name, network);
    this.#addresses.set(address.name, address);
    return address;
  }

  #count(address: Address<T>, change: number): void {
    this.#weight += change;
    recount(address, change, address.network.addresses, this.#addresses);
    recount(address.network, change, this.#byWeight, this.#networks);
  }
}

/** Updates a holder's weight and its position in the heap. A holder that has no items left is removed. */
function recount<H extends Holder>(holder: H, change: number, order: Heap<H>, byName: Map<string, H>): void {
  holder.weight += change;
  if (holder.weight > 0) {
    order.set(holder);
    return;
  }
  order.remove(holder);
  byName.delete(holder.name);
}
