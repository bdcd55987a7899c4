/** A fake lessor that only knows which leases exist, and which keys are attached to them. */
import type { KeyLeases } from "#etcd-core/state/mvcc/key-store.ts";

export class PlainLeases implements KeyLeases {
  readonly ids: ReadonlySet<bigint>;
  readonly leaseByKey: Map<string, bigint> = new Map();

  constructor(ids: ReadonlySet<bigint>) {
    this.ids = ids;
  }

  exists(lease: bigint): boolean {
    return this.ids.has(lease);
  }

  attach(lease: bigint, key: string): void {
    if (!this.exists(lease)) throw new Error(`there is no lease ${lease}`);
    this.leaseByKey.set(key, lease);
  }

  detach(key: string): void {
    this.leaseByKey.delete(key);
  }
}
