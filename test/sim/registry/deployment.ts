/** Front ends with the real service and the real etcd registry, over a simulated etcd. */

import { EtcdRegistry } from "#discovery/registry/etcd/etcd-registry.ts";
import { Layout } from "#discovery/registry/etcd/layout.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import type { DiscoveryOptions } from "#discovery/service/discovery-options.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { createLogger } from "#lib/log/logger.ts";
import { VirtualTime } from "../virtual-time.ts";
import { Machine } from "./machine.ts";
import { MemoryEtcd } from "./memory-etcd.ts";

export const LAYOUT = new Layout("/quorate/");

export interface FrontEnd {
  readonly machine: Machine;
  readonly registry: EtcdRegistry;
  readonly discovery: Discovery;
  /** The messages of its log, without the events of tokens. */
  readonly logged: readonly string[];
}

export class Deployment {
  readonly time = new VirtualTime();
  readonly etcd = new MemoryEtcd();
  readonly started: FrontEnd[] = [];
  /** Set it to give the next front ends a journal. */
  zoneSettings: string | undefined;
  #minted = 0;

  async start(prepare?: (machine: Machine) => void, options?: Partial<DiscoveryOptions>): Promise<FrontEnd> {
    const machine = new Machine(this.time, this.etcd);
    prepare?.(machine);
    const logged: string[] = [];
    const logger = createLogger("info", (line) => {
      const { msg, caller } = JSON.parse(line) as { msg: string; caller: string };
      if (caller !== "discovery/service/event-log") logged.push(msg);
    });
    const registry = await EtcdRegistry.open({
      keyspace: machine,
      timers: machine,
      prefix: LAYOUT.prefix,
      zoneSettings: this.zoneSettings,
      logger,
    });
    const discovery = await createDiscovery({
      registry,
      now: () => this.time.now,
      monotonicNow: () => this.time.now,
      mintToken: () => String(++this.#minted).padStart(32, "0") as Token,
      allowedDomains: ["example.com"],
      gcIntervalMs: 0,
      logger,
      ...options,
    });
    const frontEnd = { machine, registry, discovery, logged };
    this.started.push(frontEnd);
    return frontEnd;
  }

  /** Clears the real timers. Simulated work never continues. */
  stop(): void {
    for (const { machine, discovery } of this.started) {
      machine.lifetime.abort();
      void discovery.close();
    }
  }
}
