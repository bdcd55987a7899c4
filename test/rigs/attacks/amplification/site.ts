/** A public service whose CPU time, heap and writes can be measured while it gets one flood of the catalogue. Linux only. */
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { type Member, startSingleMember } from "#test/support/lab/etcd.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { Helper } from "#test/support/lab/rig/helper.ts";
import { sumTally } from "#test/support/lab/rig/measure.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { getFreePort } from "#test/support/ports.ts";
import type { Facts, Victim } from "../attack.ts";
import type { Flood } from "../floods/flood.ts";
import { type Intensity, sendFlood } from "../floods/send-flood.ts";
import { ADMIN_KEY } from "../floods/service-floods.ts";
import { HOST, postV3, sendOk, stopTraffic } from "../traffic.ts";
import type { Probe } from "./probe.ts";

export interface SiteOptions {
  readonly store: "sqlite" | "etcd";
  /** The checkout to attack. The default is this one. */
  readonly checkout?: string | undefined;
}

/** What one request costs the service, in milliseconds. */
export interface Cost {
  readonly cpuMs: number;
  /** The part that the scheduler has charged to clients. */
  readonly chargedMs: number;
}

const ZONE = "d.discovery.test";
const MIB = 1024 * 1024;
/**
 * A measurement of CPU time goes on for up to this many steps, as long as answers keep coming. If it ended earlier, the few
 * answered requests would be charged for the work on all the others.
 */
const COST_STEPS = { max: 5, ms: 400 };
/** A request that waits for an event is never answered. */
const ANSWERS_MS_MAX = 3000;
/** The heap or the writes have levelled off once they grow by less than `bytes` in one step. */
const HEAP_STEP = { ms: 250, bytes: 2 * MIB };
const WRITES_STEP = { requests: 40, bytes: MIB / 2 };
const IDLE = { stepMs: 10, cpuMs: 2, stepsMax: 1000 };

export class Site {
  readonly port: number;
  readonly #dnsPort: number;
  readonly #service: Helper<Probe>;
  /** The store, unless that is SQLite. */
  readonly #etcd: Member | undefined;

  private constructor(port: number, dnsPort: number, service: Helper<Probe>, etcd: Member | undefined) {
    this.port = port;
    this.#dnsPort = dnsPort;
    this.#service = service;
    this.#etcd = etcd;
  }

  static async open(lab: Lab, options: SiteOptions): Promise<Site> {
    const { store, checkout = join(import.meta.dirname, "../../../..") } = options;
    const [port, dnsPort] = [await getFreePort(), await getFreePort()];
    writeFileSync(join(lab.dir, "keys"), `admin ${ADMIN_KEY}\n`, { mode: 0o600 });
    const args = [
      "--expose-gc",
      "--max-old-space-size=256",
      // bin/quorate sets this too. Without it, we would measure a service that takes more memory than a real one.
      "--max-semi-space-size=16",
      "--import",
      join(import.meta.dirname, "probe.ts"),
      resolve(checkout, "src/main.ts"),
      "serve",
      "--public=discovery.test",
      "--memory-limit=512",
      `--listen-http=http://${HOST}:${port}`,
      `--listen-dns=${HOST}:${dnsPort}`,
      `--data-dir=${join(lab.dir, "data")}`,
      `--admin-key=${join(lab.dir, "keys")}`,
    ];
    if (store === "etcd" && etcd35.type === "missing") throw new Error(etcd35.reason);
    const etcd =
      store === "etcd" && etcd35.type === "found"
        ? await startSingleMember(lab, etcd35.value, "store")
        : undefined;
    if (etcd !== undefined) args.push("--store=etcd", `--store-endpoints=${etcd.clientUrl}`);
    const service = new Helper<Probe>(lab, "service", args);
    await service.program.waitForOutput(/ready to serve discovery requests/);
    return new Site(port, dnsPort, service, etcd);
  }

  /**
   * Compacts the etcd store. The service never does that itself, and a whole run can fill the store with history.
   * Automatic compaction would add its own writes to those that we measure.
   */
  async compactStore(): Promise<void> {
    if (this.#etcd === undefined) return;
    const { clientPort } = this.#etcd;
    const { header } = JSON.parse(await postV3(clientPort, "maintenance/status", {})) as {
      header: { revision: string };
    };
    await postV3(clientPort, "kv/compaction", { revision: header.revision, physical: true });
  }

  /** Returns a flood that goes to each of these tokens in turn, whichever kind of token its route asks for. */
  aim(flood: Flood, tokens: readonly Facts[]): Flood {
    const victims = tokens.map((facts) => this.#toVictim(facts));
    return { ...flood, request: (victim, n) => flood.request(victims[n % victims.length] ?? victim, n) };
  }

  #toVictim(own: Facts): Victim {
    const { token = "" } = own;
    const roles = {
      signed: token,
      listed: token,
      open: token,
      forHttp: token,
      forGrpc: token,
      waiting: token,
    };
    const facts = { zone: ZONE, secret: "0".repeat(64), founderIndex: "1", ...roles, ...own };
    const unused = { tlsPort: 0, redirectPort: 0, peerPort: 0, metricsPort: 0, installation: "" };
    return { ...unused, port: this.port, dnsPort: this.#dnsPort, facts };
  }

  /** Sends a flood for as long as `during` runs, and then waits until the service has caught up. */
  async #run<T>(
    flood: Flood,
    intensity: Intensity,
    during: (answered: () => number) => Promise<T>,
  ): Promise<T> {
    const tally = sendFlood(flood, this.#toVictim({}), intensity);
    try {
      return await during(() => sumTally(tally));
    } finally {
      stopTraffic();
      await this.#waitUntilIdle();
    }
  }

  async #waitUntilIdle(): Promise<void> {
    for (let step = 0; step < IDLE.stepsMax; step++) {
      const before = await this.#service.call("readCpuMs");
      await pause(IDLE.stepMs);
      if ((await this.#service.call("readCpuMs")) - before < IDLE.cpuMs) return;
    }
  }

  /** Sends a number of requests, and returns the average cost of one. */
  async measureCost(flood: Flood, intensity: Intensity): Promise<Cost> {
    const chargedBefore = await this.#readChargedMs();
    const cpuBefore = await this.#service.call("readCpuMs");
    const [count, cpuMs, chargedMs] = await this.#run(flood, intensity, async (answered) => {
      for (let step = 0, before = 0; step < COST_STEPS.max; step++, before = answered()) {
        await waitForAnswers(answered, intensity.requests, COST_STEPS.ms);
        if (answered() === before) break;
      }
      const [seen, cpuAfter] = [answered(), await this.#service.call("readCpuMs")];
      return [Math.max(1, seen), cpuAfter - cpuBefore, (await this.#readChargedMs()) - chargedBefore];
    });
    return { cpuMs: cpuMs / count, chargedMs: chargedMs / count };
  }

  async #readChargedMs(): Promise<number> {
    const metrics = await sendOk({ port: this.port, localAddress: HOST, path: "/metrics" });
    return 1000 * Number(/^\w+_used_seconds_total (\S+)/m.exec(metrics)?.[1]);
  }

  /** Keeps as many requests queued as the service lets in. Returns the bytes by which the heap grows, up to about `bytesMax`. */
  async measureHeapGrowth(flood: Flood, bytesMax: number): Promise<number> {
    const depth = { http: 16, grpc: 8, tcp: 64, udp: 1 }[flood.protocol];
    const before = await this.#service.call("measureHeap");
    return this.#run(flood, { connections: 190, depth, requests: Number.POSITIVE_INFINITY }, () =>
      growUntilLevel(HEAP_STEP.bytes, bytesMax, async () => {
        await pause(HEAP_STEP.ms);
        return (await this.#service.call("measureHeap")) - before;
      }),
    );
  }

  /** Sends one request after another from one network. Returns the bytes written until they level off, up to about `bytesMax`. */
  measureWrites(flood: Flood, bytesMax: number): Promise<number> {
    const before = this.readWrittenBytes();
    return this.#run(flood, { connections: 1, depth: 1, requests: Number.POSITIVE_INFINITY }, (answered) =>
      growUntilLevel(WRITES_STEP.bytes, bytesMax, async () => {
        await waitForAnswers(answered, answered() + WRITES_STEP.requests, ANSWERS_MS_MAX);
        return this.readWrittenBytes() - before;
      }),
    );
  }

  /** Sends one request, and returns whether the store has written anything for it. */
  async checkWrites(flood: Flood): Promise<boolean> {
    const before = this.readWrittenBytes();
    await this.#run(flood, { connections: 1, depth: 1, requests: 1 }, (answered) =>
      waitForAnswers(answered, 1, ANSWERS_MS_MAX),
    );
    return this.readWrittenBytes() > before;
  }

  /** This stays 0 on a file system in memory. */
  readWrittenBytes(): number {
    const { pid } = (this.#etcd ?? this.#service).program;
    return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
  }
}

async function growUntilLevel(
  stepBytes: number,
  bytesMax: number,
  step: () => Promise<number>,
): Promise<number> {
  for (let grown = 0; ;) {
    const now = await step();
    if (now > bytesMax || now - grown < stepBytes) return Math.max(now, grown);
    grown = now;
  }
}

async function waitForAnswers(answered: () => number, count: number, msMax: number): Promise<void> {
  const deadline = performance.now() + msMax;
  while (answered() < count && performance.now() < deadline) await pause(2);
}
