/**
 * Who takes leases, keeps them alive for a while, and lets them go. A lease ends, and not before the time that its holder
 * was told; renewals go the way that they have in `src/node/member/lease-service.ts`.
 */
import { newLeaseGrantRequest } from "../../../src/wire/proto/gen/rpc.ts";
import { Violation } from "../checkers/checker.ts";
import { type SimNode, UNIT_MS } from "./node.ts";
import type { NodeSurroundings } from "./surroundings.ts";

export const LEASED = "lease/";
/** Chances in a thousand, each tick. */
const LEASES = 30;
/** Of those who hurry, and those who do not. */
const RENEWALS = [300, 40];
/** Of one lease. */
const RENEWALS_MAX = 12;

interface Tenancy {
  readonly id: bigint;
  readonly key: string;
  /** Until then it was promised, in units of time. */
  promised: number;
  renewalsLeft: number;
  readonly renewals: number;
}

export class Tenants {
  readonly #world: NodeSurroundings;
  readonly #nodes: readonly SimNode[];
  readonly #put: (node: SimNode, key: string, lease: bigint) => void;
  readonly #tenancies = new Map<string, Tenancy>();
  #leases = 0n;

  constructor(
    world: NodeSurroundings,
    nodes: readonly SimNode[],
    put: (node: SimNode, key: string, lease: bigint) => void,
  ) {
    this.#world = world;
    this.#nodes = nodes;
    this.#put = put;
  }

  /** One tick, with a node that runs. */
  tick(node: SimNode): void {
    const { random } = this.#world;
    if (random.chance(LEASES)) this.#grant(node);
    for (const tenancy of this.#tenancies.values()) {
      if (tenancy.renewalsLeft === 0 || !random.chance(tenancy.renewals)) continue;
      tenancy.renewalsLeft--;
      this.#keepAlive(node, tenancy);
    }
  }

  /** The key was deleted, by nobody but the end of its lease. @throws Violation */
  ended(key: string): void {
    const tenancy = this.#tenancies.get(key);
    if (tenancy === undefined) return;
    this.#tenancies.delete(key);
    this.#world.reached("leases that ended");
    const early = tenancy.promised - this.#world.now;
    if (early > 0) throw new Violation("leases", `${key} ended ${early} units of time before its lease`);
  }

  #grant(node: SimNode): void {
    const { random, now } = this.#world;
    const id = ++this.#leases;
    const ttl = random.between(2, 5);
    const key = `${LEASED}${id}`;
    node.request(
      (replica) => replica.requests.proposeV3("leaseGrant", newLeaseGrantRequest({ id, ttl })),
      (outcome) => {
        if (outcome.type !== "responded") return;
        const promised = now + (ttl * 1000) / UNIT_MS;
        const renewalsLeft = random.below(RENEWALS_MAX + 1);
        this.#tenancies.set(key, { id, key, promised, renewalsLeft, renewals: random.pick(RENEWALS) });
        this.#put(node, key, id);
      },
    );
  }

  /** The leader is asked, if it can be reached. */
  #keepAlive(node: SimNode, tenancy: Tenancy): void {
    const { now } = this.#world;
    const { leader } = node.replica;
    const asked = this.#nodes.find(({ id }) => id === leader);
    if (asked?.isUp !== true || (asked !== node && !this.#world.isConnected(node.id, leader))) return;
    if (!asked.isLeading) return;
    asked.request(
      (replica) => replica.requests.readIndex(),
      (outcome) => {
        if (outcome.type === "readable") this.#renew(asked, tenancy, now);
      },
    );
  }

  /** @param askedAt From then on the holder counts. */
  #renew(leader: SimNode, tenancy: Tenancy, askedAt: number): void {
    const { id } = tenancy;
    const renewal = leader.replica.v3.lessor.renew(id, leader.monotonicMs);
    if (renewal.type === "renewed") {
      this.#world.reached("leases renewed");
      tenancy.promised = Math.max(tenancy.promised, askedAt + (renewal.ttl * 1000) / UNIT_MS);
    } else if (renewal.type === "checkpointed") {
      this.#world.reached("checkpoints taken back");
      leader.request(
        (replica) =>
          replica.requests.proposeV3("leaseCheckpoint", { checkpoints: [{ id, remainingTtl: 0 }] }),
        (outcome) => {
          if (outcome.type === "responded") this.#renew(leader, tenancy, askedAt);
        },
      );
    }
  }
}
