/** A keyspace in memory with its watch hub. */
import { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import type { WatchOptions } from "#etcd-core/state/mvcc/watch-group.ts";
import { type Watch, WatchHub } from "#etcd-core/state/mvcc/watch-hub.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import { PlainLeases } from "./leases.ts";
import { buildPut } from "./requests.ts";
import { Watcher } from "./watcher.ts";

export class WatchLab {
  readonly backend = new MemoryBackend();
  readonly space = runToEnd(KeySpace.openInSteps(this.backend, new PlainLeases(new Set())));
  readonly hub = new WatchHub(this.space);

  watch(watcher: Watcher, key: string, more: Partial<WatchOptions> = {}): Watch {
    const options = { rangeEnd: "", startRevision: 0, noPut: false, noDelete: false, prevKv: false, ...more };
    return this.hub.watch({ ...options, key }, watcher);
  }

  put(key: string, value = ""): void {
    this.space.put(buildPut(key, value));
  }

  /** Catches all watches up, and returns the number of slices that this took. */
  catchUp(): number {
    let slices = 1;
    while (runToEnd(this.hub.catchUp())) slices += 1;
    return slices;
  }
}
