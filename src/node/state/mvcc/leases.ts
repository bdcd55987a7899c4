/** The keyspace's interface to the lessor, which it may not import. Pure. */

/** Keys are latin1 strings. */
export interface KeyLeases {
  exists(lease: bigint): boolean;
  /** Moves the key to `lease`, which must exist. */
  attach(lease: bigint, key: string): void;
  /** Removes the key from its lease, if it has one. */
  detach(key: string): void;
}
