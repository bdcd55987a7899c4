/**
 * Decides whose turn is next. It picks the waiting network that has used the least time, then the address in that
 * network that has used the least, and then the next lane in that address's round. A client therefore gains no
 * time by using more addresses or connections. Pure.
 */
import type { Client } from "./client.ts";
import { FairQueue, FairUser } from "./fair-queue.ts";
import { LaneQueue, type LaneUser } from "./lane-queue.ts";
import { AddressUsage, NetworkUsage } from "./light-client-priority.ts";

/**
 * Once this many addresses are remembered, those without waiting work are forgotten. The same limit applies to
 * networks.
 */
const REMEMBERED_MAX = 10_000;
/**
 * A network with more waiting connections than this loses its credit. Otherwise, a flood from a new network would have
 * the same priority as a bootstrapping cluster for several seconds.
 */
const CREDIT_LANES_MAX = 12;
/**
 * While nobody is waiting, networks earn this share of the elapsed time as credit. Otherwise, the regular users of a
 * quiet service would have no credit.
 */
const IDLE_CREDIT_PART = 1 / 500;
/**
 * The shared network, for work whose real network is unknown: UDP queries, whose source addresses can be forged, and a
 * trusted proxy's connections, until a request names its client.
 */
export const MANY_NETWORKS = "many";
/**
 * The shared network does not queue with the others, where it would wait for seconds while they spend their credit.
 * Instead, it earns this part of the time that they use while it waits, and so gets a third.
 */
const SHARED_EARNED_PART = 1 / 2;
/** The shared network is never further ahead of its third, or further behind it, than this. */
const SHARED_BALANCE_MS_MAX = 20;

class NetworkState<Lane extends LaneUser> extends FairUser {
  /** The addresses that have waiting work. */
  readonly addresses = new FairQueue<AddressState<Lane>>();
  readonly usage: NetworkUsage;
  /** The number of lanes that have waiting work. */
  waitingLanes = 0;

  constructor(now: number) {
    super();
    this.usage = new NetworkUsage(now);
  }
}

export class AddressState<Lane extends LaneUser> extends FairUser {
  readonly network: NetworkState<Lane>;
  /** The lanes that have waiting work. */
  readonly lanes = new LaneQueue<Lane>();
  readonly usage: AddressUsage;
  /** The waiting pieces of work in all lanes. */
  pieces = 0;
  /** A moving average of a piece's time. */
  pieceMs = 0;
  /** The lane of requests that come through a proxy. */
  sharedLane: Lane | undefined;

  constructor(network: NetworkState<Lane>, now: number) {
    super();
    this.network = network;
    this.usage = new AddressUsage(now, network.usage);
  }
}

export class TurnOrder<Lane extends LaneUser> {
  /**
   * New networks are trusted, because a booting member usually comes from a new network, and an attacker cannot invent
   * networks.
   */
  readonly #waiting = new FairQueue<NetworkState<Lane>>({ trustsNewcomers: true });
  readonly #networks = new Map<string, NetworkState<Lane>>();
  readonly #addresses = new Map<string, AddressState<Lane>>();
  readonly #clock: () => number;
  /** The shared network, which is never in `#waiting`. */
  readonly #shared: NetworkState<Lane>;
  /** The time that the shared network has earned, less the time that it has used. */
  #sharedBalanceMs = 0;
  #forgetAtSize = REMEMBERED_MAX;
  #idleSince = 0;

  constructor(clock: () => number) {
    this.#clock = clock;
    this.#shared = new NetworkState(clock());
  }

  /**
   * The address whose turn is next. If exactly two networks are waiting, a light client goes before a heavy one,
   * whatever their credit. With more networks the fair order applies strictly, because many light clients could starve
   * a heavy one.
   */
  get next(): AddressState<Lane> | undefined {
    const queued = this.#waiting.next?.addresses.next;
    const shared = this.#shared.addresses.next;
    const first = this.#sharedBalanceMs >= 0 ? (shared ?? queued) : (queued ?? shared);
    if (this.waitingNetworks !== 2 || first?.usage.isHeavy !== true) return first;
    const other = first === shared ? queued : (shared ?? this.#waiting.second?.addresses.next);
    return other?.usage.isHeavy === false ? other : first;
  }

  get waitingNetworks(): number {
    return this.#waiting.size + this.#shared.addresses.size;
  }

  /** Returns the state of a client's address, which is new if the address has been forgotten. */
  find(client: Client): AddressState<Lane> {
    const known = this.#addresses.get(client.address);
    if (known !== undefined) return known;
    if (this.#addresses.size >= this.#forgetAtSize) this.#forgetIdle();
    const network =
      client.network === MANY_NETWORKS
        ? this.#shared
        : (this.#networks.get(client.network) ?? new NetworkState<Lane>(this.#clock()));
    const address = new AddressState(network, this.#clock());
    this.#networks.set(client.network, network);
    this.#addresses.set(client.address, address);
    return address;
  }

  /** Does nothing if the lane is already waiting. */
  add(address: AddressState<Lane>, lane: Lane): void {
    const { network } = address;
    if (lane.heapIndex === -1) network.waitingLanes++;
    address.lanes.add(lane);
    network.addresses.add(address);
    if (network === this.#shared) return;
    if (this.#waiting.size === 0)
      this.#waiting.addCredit((this.#clock() - this.#idleSince) * IDLE_CREDIT_PART);
    this.#waiting.add(network);
    if (network.waitingLanes > CREDIT_LANES_MAX) this.#waiting.dropCredit(network);
  }

  remove(address: AddressState<Lane>, lane: Lane): void {
    const { network } = address;
    if (lane.heapIndex !== -1) network.waitingLanes--;
    address.lanes.remove(lane);
    if (address.lanes.size === 0) network.addresses.remove(address);
    if (network === this.#shared) return;
    if (network.addresses.size === 0) this.#waiting.remove(network);
    if (this.#waiting.size === 0) this.#idleSince = this.#clock();
  }

  /** Charges an address and its network. */
  charge(address: AddressState<Lane>, ms: number): void {
    const { network } = address;
    network.addresses.charge(address, ms);
    if (network === this.#shared) {
      this.#sharedBalanceMs = Math.max(this.#sharedBalanceMs - ms, -SHARED_BALANCE_MS_MAX);
      return;
    }
    this.#waiting.charge(network, ms);
    // A debt is also paid off while none of its work waits, so that the next piece starts at once.
    const balanceMsMax = this.#shared.addresses.size > 0 ? SHARED_BALANCE_MS_MAX : 0;
    this.#sharedBalanceMs = Math.min(this.#sharedBalanceMs + ms * SHARED_EARNED_PART, balanceMsMax);
  }

  #forgetIdle(): void {
    for (const [name, { lanes }] of this.#addresses) if (lanes.size === 0) this.#addresses.delete(name);
    this.#forgetAtSize = REMEMBERED_MAX + 2 * this.#addresses.size;
    // Networks are forgotten by their own count. Otherwise a network could erase its usage by using many addresses.
    if (this.#networks.size < REMEMBERED_MAX) return;
    for (const [name, { addresses }] of this.#networks) if (addresses.size === 0) this.#networks.delete(name);
  }
}
