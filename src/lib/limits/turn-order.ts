/**
 * Decides whose turn is next: the waiting network that has used the least time, then its address that has used the
 * least, and then that address's lane. More addresses or connections therefore buy no more time. Pure.
 */
import type { Client } from "./client.ts";
import { FairQueue, FairUser } from "./fair-queue.ts";
import { NetworkUsage, Usage } from "./right-of-way.ts";

/** Addresses without waiting work are forgotten when there are more than this, and likewise networks. */
const REMEMBERED_MAX = 10_000;
/** A network with more waiting connections loses its credit, or a new flood would tie with a bootstrap for seconds. */
const MODEST_LANES_MAX = 12;
/** While nobody waits, networks save up this part of the time. A quiet service's regular users would otherwise have no credit. */
const IDLE_CREDIT_PART = 1 / 500;
/** The one client for all UDP queries, whose source addresses can be forged. */
export const UDP_CLIENTS = "udp";
/** That client stands for many networks, so it weighs as much as this part of those that it competes with. */
const UDP_WEIGHT = 1 / 2;

export class NetworkState<Lane extends FairUser> extends FairUser {
  /** The addresses that have waiting work. */
  readonly addresses = new FairQueue<AddressState<Lane>>();
  readonly usage: NetworkUsage;
  readonly isUdp: boolean;
  /** The number of lanes that have waiting work. */
  waitingLanes = 0;

  constructor(name: string, now: number) {
    super();
    this.isUdp = name === UDP_CLIENTS;
    this.usage = new NetworkUsage(now);
  }
}

export class AddressState<Lane extends FairUser> extends FairUser {
  readonly network: NetworkState<Lane>;
  /** The lanes that have waiting work. */
  readonly lanes = new FairQueue<Lane>();
  readonly usage: Usage;
  /** The waiting pieces of work in all lanes. */
  pieces = 0;
  /** A moving average of a piece's time. */
  pieceMs = 0;
  /** The lane of requests that come through a proxy. */
  sharedLane: Lane | undefined;

  constructor(network: NetworkState<Lane>, now: number) {
    super();
    this.network = network;
    this.usage = new Usage(now, network.usage);
  }
}

export class TurnOrder<Lane extends FairUser> {
  /** A booting member usually comes from a new network, and an attacker cannot make up networks. */
  readonly #waiting = new FairQueue<NetworkState<Lane>>({ trustsNewcomers: true });
  readonly #networks = new Map<string, NetworkState<Lane>>();
  readonly #addresses = new Map<string, AddressState<Lane>>();
  readonly #clock: () => number;
  #forgetAtSize = REMEMBERED_MAX;
  #idleSince = 0;

  constructor(clock: () => number) {
    this.#clock = clock;
  }

  /**
   * The address whose turn is next. A heavy client's credit does not hold back a single light one. Among more networks
   * the order is strict, because many light ones could starve a heavy one.
   */
  get next(): AddressState<Lane> | undefined {
    const first = this.#waiting.next?.addresses.next;
    if (this.#waiting.size !== 2 || first?.usage.isHeavy !== true) return first;
    const other = this.#waiting.second?.addresses.next;
    return other?.usage.isHeavy === false ? other : first;
  }

  get waitingNetworks(): number {
    return this.#waiting.size;
  }

  /** Returns the state of a client's address, which is new if the address has been forgotten. */
  find(client: Client): AddressState<Lane> {
    const known = this.#addresses.get(client.address);
    if (known !== undefined) return known;
    if (this.#addresses.size >= this.#forgetAtSize) this.#forgetIdle();
    const network =
      this.#networks.get(client.network) ?? new NetworkState<Lane>(client.network, this.#clock());
    const address = new AddressState(network, this.#clock());
    this.#networks.set(client.network, network);
    this.#addresses.set(client.address, address);
    return address;
  }

  /** Does nothing if the lane is already waiting. */
  add(address: AddressState<Lane>, lane: Lane): void {
    const { network } = address;
    if (this.#waiting.size === 0)
      this.#waiting.addCredit((this.#clock() - this.#idleSince) * IDLE_CREDIT_PART);
    if (lane.heapIndex === -1) network.waitingLanes++;
    address.lanes.add(lane);
    network.addresses.add(address);
    this.#waiting.add(network);
    if (network.waitingLanes > MODEST_LANES_MAX) this.#waiting.dropCredit(network);
  }

  remove(address: AddressState<Lane>, lane: Lane): void {
    const { network } = address;
    if (lane.heapIndex !== -1) network.waitingLanes--;
    address.lanes.remove(lane);
    if (address.lanes.size === 0) network.addresses.remove(address);
    if (network.addresses.size === 0) this.#waiting.remove(network);
    if (this.#waiting.size === 0) this.#idleSince = this.#clock();
  }

  /** Charges an address and its network. */
  charge(address: AddressState<Lane>, ms: number): void {
    address.network.addresses.charge(address, ms);
    const weight = address.network.isUdp ? Math.max(1, this.#waiting.rivals * UDP_WEIGHT) : 1;
    this.#waiting.charge(address.network, ms / weight);
  }

  #forgetIdle(): void {
    for (const [name, { lanes }] of this.#addresses) if (lanes.size === 0) this.#addresses.delete(name);
    this.#forgetAtSize = REMEMBERED_MAX + 2 * this.#addresses.size;
    // Networks have their own count, or a network could clear its record by using many addresses.
    if (this.#networks.size < REMEMBERED_MAX) return;
    for (const [name, { addresses }] of this.#networks) if (addresses.size === 0) this.#networks.delete(name);
  }
}
