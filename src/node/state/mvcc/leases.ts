/** What the keyspace has to do with leases: the room that keeps them stands beside this one. Pure. */

/** Keys are latin1 strings; 0n is no lease. */
export interface KeyLeases {
  exists(lease: bigint): boolean;
  /** @param lease One that exists. The key leaves the lease that it had. */
  attach(lease: bigint, key: string): void;
  /** The key leaves the lease that it has, if any. */
  detach(key: string): void;
}
