/**
 * Chooses the member for a gateway connection: an active one with the best priority (RFC 2782), by weight or round
 * robin. Unlike in etcd, round robin stays within that priority. Pure. Source: etcd
 * `server/proxy/tcpproxy/userspace.go`.
 */

export interface RemoteTarget {
  readonly host: string;
  readonly port: number;
  /** Lower is better. */
  readonly priority: number;
  /** The relative share of connections. For weight 0, see `WEIGHTLESS_SHARE`. */
  readonly weight: number;
}

export interface Remote extends RemoteTarget {
  /** False while the member is unreachable. */
  isActive: boolean;
}

/** The share of connections for targets with weight 0, if others have a weight. */
const WEIGHTLESS_SHARE = 0.01;

export class Remotes {
  readonly all: readonly Remote[];
  readonly #random: () => number;
  #turn = 0;

  /** @param random Returns a number in [0, 1). */
  constructor(targets: readonly RemoteTarget[], random: () => number) {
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
    if (weighted.length === 0) return this.#roundRobin(weightless);
    if (weightless.length > 0 && this.#random() < WEIGHTLESS_SHARE) return this.#roundRobin(weightless);
    let left = this.#random() * weighted.reduce((sum, { weight }) => sum + weight, 0);
    return weighted.find(({ weight }) => (left -= weight) < 0) ?? weighted.at(-1);
  }

  #roundRobin(remotes: readonly Remote[]): Remote | undefined {
    return remotes.length === 0 ? undefined : remotes[this.#turn++ % remotes.length];
  }
}
