/**
 * The lease workload: clients grant, renew and abandon leases. Each lease must expire, but not before its promised
 * time. Renewals mirror `src/node/member/lease-service.ts`.
 */
import { Violation } from "../violation.ts";
import type { NodeEnvironment } from "./environment.ts";
import { type SimNode, UNIT_MS } from "./node.ts";

export const LEASED = "lease/";
/** The chance per tick, in permille, that a client requests a lease. */
const LEASES = 30;
/** The chance per tick, in permille, of a renewal: for eager clients, and for lazy ones. */
const RENEWALS = [300, 40];
/** The most renewals of one lease. */
const RENEWALS_MAX = 12;

interface HeldLease {
  readonly id: bigint;
  readonly key: string;
  /** The earliest permitted expiry, in units of time. */
  promised: number;
  renewalsLeft: number;
  readonly renewals: number;
}

export class LeaseClients {
  readonly #world: NodeEnvironment;
  readonly #nodes: readonly SimNode[];
  readonly #put: (node: SimNode, key: string, lease: bigint) => void;
  readonly #heldLeases = new Map<string, HeldLease>();
  #leases = 0n;

  constructor(
    world: NodeEnvironment,
    nodes: readonly SimNode[],
    put: (node: SimNode, key: string, lease: bigint) => void,
  ) {
    this.#world = world;
    this.#nodes = nodes;
    this.#put = put;
  }

  /** @param node Must be running. */
  tick(node: SimNode): void {
    const { random } = this.#world;
    if (random.chance(LEASES)) this.#grant(node);
    for (const held of this.#heldLeases.values()) {
      if (held.renewalsLeft === 0 || !random.chance(held.renewals)) continue;
      held.renewalsLeft--;
      this.#keepAlive(node, held);
    }
  }

  /** Call when a lease's expiry has deleted its key. @throws Violation */
  onExpired(key: string): void {
    const held = this.#heldLeases.get(key);
    if (held === undefined) return;
    this.#heldLeases.delete(key);
    this.#world.countState("leases that ended");
    const early = held.promised - this.#world.now;
    if (early > 0) throw new Violation("leases", `${key} ended ${early} units of time before its lease`);
  }

  #grant(node: SimNode): void {
    const { random, now } = this.#world;
    const id = ++this.#leases;
    const ttl = random.between(2, 5);
    const key = `${LEASED}${id}`;
    node.request(
      (replica) => replica.requests.proposeV3("leaseGrant", { ID: id, TTL: BigInt(ttl) }),
      (outcome) => {
        if (outcome.type !== "responded") return;
        const promised = now + (ttl * 1000) / UNIT_MS;
        const renewalsLeft = random.below(RENEWALS_MAX + 1);
        this.#heldLeases.set(key, { id, key, promised, renewalsLeft, renewals: random.pick(RENEWALS) });
        this.#put(node, key, id);
      },
    );
  }

  /** Renews on the leader, if it is reachable. */
  #keepAlive(node: SimNode, held: HeldLease): void {
    const { now } = this.#world;
    const { leader } = node.replica;
    const asked = this.#nodes.find(({ id }) => id === leader);
    if (asked?.isUp !== true || (asked !== node && !this.#world.isConnected(node.id, leader))) return;
    if (!asked.isLeading) return;
    asked.request(
      (replica) => replica.requests.readIndex(),
      (outcome) => {
        if (outcome.type === "readable") this.#renew(asked, held, now);
      },
    );
  }

  /** @param requestedAt The time from which the client counts the TTL. */
  #renew(leader: SimNode, held: HeldLease, requestedAt: number): void {
    const { id } = held;
    const renewal = leader.replica.v3.lessor.renew(id, leader.monotonicMs);
    if (renewal.type === "renewed") {
      this.#world.countState("leases renewed");
      held.promised = Math.max(held.promised, requestedAt + (renewal.ttl * 1000) / UNIT_MS);
    } else if (renewal.type === "checkpointed") {
      this.#world.countState("checkpoints taken back");
      leader.request(
        (replica) =>
          replica.requests.proposeV3("leaseCheckpoint", { checkpoints: [{ ID: id, remainingTTL: 0n }] }),
        (outcome) => {
          if (outcome.type === "responded") this.#renew(leader, held, requestedAt);
        },
      );
    }
  }
}
