/** The description of an attack, and what it knows about its victim. */

/** The names and numbers of a filled victim's data. */
export type Facts = Readonly<Record<string, string>>;

export interface Victim {
  /** The HTTP port of the service, or the client port of the leader. */
  readonly port: number;
  /** The ports that stand for 443 and 80 of a service with `--public`. */
  readonly tlsPort: number;
  readonly redirectPort: number;
  readonly dnsPort: number;
  readonly peerPort: number;
  readonly metricsPort: number;
  readonly facts: Facts;
  /** A temporary folder. For an attack that `needsCopy`, it holds the package from which the victim runs. */
  readonly installation: string;
}

export interface DelayLimits {
  /** The median may be this multiple of the base line's, plus `extraMedianMs`. */
  readonly medianRatio: number;
  readonly extraMedianMs: number;
  /** By how much the worst time may exceed the base line's. */
  readonly extraWorstMs: number;
}

export interface Attack {
  /**
   * `service` runs with `--public`, and `default-service` without it. At `newcomer-service`, each request of the
   * ordinary client comes from a new network, as a booting member's does.
   */
  readonly target: "service" | "default-service" | "newcomer-service" | "node";
  /** Replaces the usual limit on the peak memory of any process. Say in a comment why that cannot be met. */
  readonly megabytesMax?: number;
  /** Whether the attack changes the victim's installed files. A copy is slow to make, and has no compile cache. */
  readonly needsCopy?: boolean;
  /** Prepares the victim and starts the traffic. */
  readonly start: (victim: Victim) => void | Promise<void>;
}

export type Attacks = Readonly<Record<string, Attack>>;
