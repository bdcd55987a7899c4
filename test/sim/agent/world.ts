/** One signed token with its machines, in virtual time. A seed's faults and a test's script both act on it. */

import { isReplaced } from "#agent/rules/lineage.ts";
import type { MaintenanceWindow } from "#agent/rules/space.ts";
import type { Retention } from "#backup/retention-flag.ts";
import { must } from "#lib/assert.ts";
import { TERMINAL_ESCAPE } from "#test/support/hostile/hostile-service.ts";
import { EventCounts } from "../event-counts.ts";
import type { Random } from "../random.ts";
import { Trace } from "../trace.ts";
import { Violation } from "../violation.ts";
import { VirtualTime } from "../virtual-time.ts";
import { Attacker } from "./attacker.ts";
import type { Backup } from "./backups.ts";
import { checkNotHeldBack } from "./checkers/no-report-stops.ts";
import { checkFence } from "./checkers/replaced-stops.ts";
import { AGENT_FAULTS, AGENT_STATES, type AgentState, type Fault } from "./coverage.ts";
import type { Cluster } from "./etcd/cluster.ts";
import type { EtcdMember } from "./etcd/etcd-member.ts";
import type { Entry } from "./etcd/log.ts";
import { Host } from "./host.ts";
import { Network } from "./network.ts";
import { PieceFolder } from "./pieces.ts";
import type { Chain } from "./record-chain.ts";
import type { Recovery } from "./recovery.ts";
import { Service } from "./service.ts";

const START = Date.UTC(2026, 0);
const TICK_MS = 500;

export interface Settings {
  readonly size: number;
  readonly foundingWindowMs: number;
  readonly replaceAfterMs: number;
  /** How long a call to an agent takes to fail if there is no route. */
  readonly timeoutMs: number;
  readonly backups: "none" | "shared" | "local";
  readonly backupIntervalMs: number;
  /** 0 switches continuous backup off. */
  readonly pieceIntervalMs: number;
  readonly backupKeep: Retention;
  /** With a quota, the agents manage the space. A member writes 2,000 bytes a second, and never compacts by itself. */
  readonly quotaBytes?: number | undefined;
  readonly maintenanceWindow?: MaintenanceWindow;
  readonly rejoin: boolean;
  readonly isSpare: boolean;
  /** Whether the agents' ports differ. */
  readonly hasOwnPorts: boolean;
  /** Whether etcd adds a member only while all voters are connected, and allows only one learner, as 3.4 does. */
  readonly isStrict: boolean;
  /** Whether the real client checks real signatures, which is slow. */
  readonly hasSignatures: boolean;
}

export class World {
  // `process.nextTick`, called from a promise's callback, runs after all other promise callbacks and needs no system
  // call.
  readonly time = new VirtualTime(() => new Promise((resolve) => process.nextTick(resolve)));
  readonly faults = new EventCounts(AGENT_FAULTS);
  readonly states = new EventCounts(AGENT_STATES);
  readonly random: Random;
  readonly settings: Settings;
  readonly trace: Trace;
  readonly service: Service;
  readonly network = new Network(this);
  readonly attacker = new Attacker(this);
  hosts: readonly Host[] = [];
  /** Every cluster so far, in the order in which they were founded or committed by a recovery. */
  readonly clusters: Cluster[] = [];
  /** Every recovery attempt, by its ID. */
  readonly recoveries = new Map<string, Recovery>();
  readonly bucket: Backup[] = [];
  /** The last entry of every backup that was ever stored, by its name. */
  readonly storedBackups = new Map<string, Entry>();
  /** Every peer URL that a machine has had, and every member that has had a disk. */
  readonly urls = new Set<string>();
  readonly startedIds = new Set<string>();
  /** The size that the operator wants, and the largest that was ever asked for. */
  size: number;
  sizeMax: number;
  /** The entry of every write that a leader has appended. The first one has the number 1. */
  readonly writes: Entry[] = [];
  /** While this is set, no client writes. */
  isIdle = false;
  hasHadWrongClock = false;
  /** The faults that may be injected now. */
  enabled: ReadonlySet<Fault> = new Set();
  readonly #end = Promise.withResolvers<void>();
  readonly #pieces = new Map<readonly Backup[], PieceFolder>();
  #chains: readonly Chain[] = [];
  #ids = 0x100;
  #names = 0;

  /** @param keptLines How many of the last events to keep as text. */
  constructor(random: Random, settings: Settings, keptLines: number) {
    this.random = random;
    this.settings = settings;
    this.size = settings.size;
    this.sizeMax = settings.size;
    this.trace = new Trace(keptLines);
    this.service = new Service(this);
  }

  /** The true time of day, in milliseconds since 1970. */
  get date(): number {
    return START + this.time.now;
  }

  /** The members that lead a cluster which has just committed. */
  get leaders(): readonly EtcdMember[] {
    return this.hosts.flatMap(({ member }) =>
      member?.isLeader && this.time.now - member.data.cluster.quorumAtMs <= TICK_MS ? member : [],
    );
  }

  get runningChains(): readonly Chain[] {
    return this.#chains.filter(({ isRunning }) => isRunning);
  }

  /** Returns a cluster's running chains in one destination. */
  listChains(destination: readonly Backup[] | undefined, cluster: Cluster): readonly Chain[] {
    return this.runningChains.filter(
      ({ upload, member }) => upload.destination === destination && member.data.cluster === cluster,
    );
  }

  addChain(chain: Chain): void {
    this.#chains = [...this.runningChains, chain];
  }

  /** Returns the pieces that are stored beside these backups. */
  getPieces(destination: readonly Backup[]): PieceFolder {
    const folder = this.#pieces.get(destination) ?? new PieceFolder();
    this.#pieces.set(destination, folder);
    return folder;
  }

  /**
   * Creates the token and its founders, and runs the script alongside them.
   * @throws the first violation.
   */
  async run(script: () => Promise<void>): Promise<void> {
    const { now } = Date;
    const { size, foundingWindowMs } = this.settings;
    // The token's client and the operator's commands read these clocks directly.
    Date.now = () => this.date;
    performance.now = () => this.time.now;
    try {
      this.service.publish({
        purpose: "descriptor",
        size,
        time: START,
        foundUntil: START + foundingWindowMs,
      });
      for (let count = 0; count < size; count++) this.addHost().powerOn();
      this.#tick();
      await this.time.run(Promise.race([this.#end.promise, script()]), 4 * 3_600_000);
    } finally {
      Date.now = now;
      Reflect.deleteProperty(performance, "now");
    }
  }

  /** Adds a machine, which is still switched off. */
  addHost(): Host {
    const host = new Host(this, `m${++this.#names}`);
    this.hosts = [...this.hosts, host];
    return host;
  }

  host(name: string): Host {
    return must(
      this.hosts.find((each) => each.name === name),
      () => `there is no machine ${name}`,
    );
  }

  /** Whether a committed recovery has replaced this cluster. */
  isReplaced({ id }: Cluster): boolean {
    return this.clusters.some(({ recovery }) => isReplaced(recovery?.lineage, id));
  }

  /** Waits up to `limitMs` for the condition, and returns whether it came true. */
  async waitFor(condition: () => boolean, limitMs: number): Promise<boolean> {
    for (const untilMs = this.time.now + limitMs; !condition(); await this.time.sleep(TICK_MS))
      if (this.time.now >= untilMs) return false;
    return true;
  }

  createId(): string {
    return (this.#ids++).toString(16);
  }

  shouldInject(fault: Fault, permille: number): boolean {
    if (!this.enabled.has(fault) || !this.random.chance(permille)) return false;
    this.faults.add(fault);
    this.note(`fault: ${fault}`);
    return true;
  }

  note(text: string): void {
    this.check(
      !text.includes(TERMINAL_ESCAPE),
      "plain-text",
      "a machine prints the service's terminal escape",
    );
    this.trace.event(this.time.now, 0, text.length, 0, () => text);
  }

  /** Fails the run unless `holds` is true. It does not throw, because the code under test could catch the exception. */
  check(holds: boolean, checker: string, message: string): void {
    if (!holds) this.fail(new Violation(checker, message));
  }

  fail(error: unknown): void {
    this.#end.reject(error);
  }

  /** Counts a state at most once in a run. */
  reach(state: AgentState): void {
    if (this.states.counts[state] > 0) return;
    this.states.add(state);
    this.note(state);
  }

  /** Ends the run early, in a state for which the agents make no guarantees. */
  abandon(state: AgentState): void {
    this.reach(state);
    this.#end.resolve();
  }

  #tick(): void {
    for (const host of this.hosts) {
      this.hasHadWrongClock ||= host.clockAheadMs !== 0;
      host.member?.tick();
      host.member?.handOver.observe();
      checkNotHeldBack(host);
      if (host.member !== undefined) checkFence(host.member);
    }
    this.time.after(TICK_MS, () => this.#tick());
  }
}
