/**
 * The members behind a gateway, and which of them a connection goes to: of those that answered lately, the ones of the
 * best priority (RFC 2782), by weight or in turn. Pure. Source: etcd `server/proxy/tcpproxy/userspace.go`. Unlike there,
 * going in turn stays within the priority.
 */

export interface Target {
  readonly host: string;
  readonly port: number;
  /** Lower is better. */
  readonly priority: number;
  /** Of those with one, how much of the connections it gets; 0: hardly any beside those. */
  readonly weight: number;
}

export interface Remote extends Target {
  /** False from when it could not be reached until it can. */
  isActive: boolean;
}

/** Of connections, where others have a weight, that go to one with none. */
const WEIGHTLESS_SHARE = 0.01;

export class Remotes {
  readonly all: readonly Remote[];
  readonly #random: () => number;
  #turn = 0;

  /** @param random From 0 up to 1. */
  constructor(targets: readonly Target[], random: () => number) {
    this.all = targets.map((target) => ({ ...target, isActive: true }));
    this.#random = random;
  }

  /** @returns undefined when none is active. */
  pick(): Remote | undefined {
    const active = this.all.filter(({ isActive }) => isActive);
    const best = Math.min(...active.map(({ priority }) => priority));
    const candidates = active.filter(({ priority }) => priority === best);
    const weighted = candidates.filter(({ weight }) => weight > 0);
    const weightless = candidates.filter(({ weight }) => weight === 0);
    if (weighted.length === 0) return this.#inTurn(weightless);
    if (weightless.length > 0 && this.#random() < WEIGHTLESS_SHARE) return this.#inTurn(weightless);
    let left = this.#random() * weighted.reduce((sum, { weight }) => sum + weight, 0);
    return weighted.find(({ weight }) => (left -= weight) < 0) ?? weighted.at(-1);
  }

  #inTurn(remotes: readonly Remote[]): Remote | undefined {
    return remotes.length === 0 ? undefined : remotes[this.#turn++ % remotes.length];
  }
}
