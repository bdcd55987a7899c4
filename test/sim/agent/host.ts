/** One machine with its service manager, which starts the agent again whenever it ends. Scripts and faults use the same methods. */

import type { AgentState } from "#agent/rules/agent-state.ts";
import type { PieceStatus } from "#agent/rules/backups/pieces.ts";
import { DEFAULT_AGENT_PORT } from "#agent/rules/contact.ts";
import type { Supervisor } from "#agent/supervisor.ts";
import type { Retention } from "#backup/retention-flag.ts";
import type { Protection } from "#discovery-api/signed/protection.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { isExpectedError } from "#lib/errors.ts";
import type { Backup } from "./backups.ts";
import { checkAgentStays } from "./checkers/agent-stays.ts";
import { createSupervisor } from "./create-supervisor.ts";
import type { Cluster, Data } from "./etcd/cluster.ts";
import type { EtcdMember } from "./etcd/etcd-member.ts";
import { type Computer, Process } from "./process.ts";
import { Volume } from "./volume.ts";
import type { World } from "./world.ts";

/**
 * `unreadable`: the agent cannot ask its member. `expired`: the certificate at the agent's port is rejected.
 * `crashesLater`: the member talks to its peers for some seconds, but applies nothing and then crashes.
 * `keepsCrashing`: the member crashes whenever it has served for `crashAfterMs`.
 * `needsSnapshot`: it gets no entries, but a little more of a snapshot in each round in which the leader can dial it.
 * `missesPublish`: as a new member, it lists its client URLs but does not serve, like an etcd that waits for its timeout.
 * `hangs`: it neither sends nor receives, but its ports answer, and it goes on claiming its last role.
 * `onlyVotes`: it votes and stores entries, but applies none, and so serves nothing. If it leads, it keeps leading.
 * `overloaded`: it serves nothing while it leads.
 * `watchFails`: a chain cannot connect to the member. `chainCrashes`: a chain dies before it stores its next piece.
 */
export type Condition =
  | "lagging"
  | "hangs"
  | "onlyVotes"
  | "overloaded"
  | "unreadable"
  | "expired"
  | "crashLoop"
  | "brokenProgram"
  | "hidesVersion"
  | "crashesLater"
  | "keepsCrashing"
  | "needsSnapshot"
  | "missesPublish"
  | "diskFull"
  | "littleSpace"
  | "littleWalSpace"
  | "walIsMountPoint"
  | "stateIsReadOnly"
  | "buildFails"
  | "backupsHidden"
  | "bucketReadOnly"
  | "bucketHangs"
  | "bucketKeepsAll"
  | "backupIsSlow"
  | "piecesDenied"
  | "piecesHang"
  | "watchFails"
  | "chainCrashes"
  | "proxied"
  | "noReporter";

export class Host implements Computer {
  readonly world: World;
  readonly name: string;
  readonly agentPort: number;
  readonly flags: Record<"joinOnly" | "rejoin" | "isSpare" | "declinesBackups" | "exitsToRestart", boolean>;
  readonly conditions = new Set<Condition>();
  /** The agent reads it at its start. The scheme of `url` plays no part. */
  protection: Protection = { peer: "derived", client: "derived" };
  /** The agent reads them at its start, and only reports them. */
  settings: Readonly<Record<string, string>> = {};
  /** The version of the installed etcd, which a running member does not notice. */
  version = "3.5.30";
  /** The agent that answers at the peer port before the member runs. */
  portHolder: Process | undefined;
  address = "";
  url = "";
  agentAddress = "";
  volume = new Volume();
  /** The destination in `--backup-to`. */
  backups: Backup[] | undefined;
  backupKeep: Retention;
  /** Returns what the agent would say about continuous backup, without a call that could disturb the run. */
  readPieceStatus: (() => PieceStatus | undefined) | undefined;
  isOn = false;
  /**
   * Set while the machine has a fault that keeps it from becoming a voter, and that is not repaired when the faults
   * end. Calling it repairs the fault.
   */
  repair: (() => unknown) | undefined;
  pausedUntilMs = 0;
  clockAheadMs = 0;
  agent:
    | {
        readonly process: Process;
        readonly api: Supervisor;
        readonly stop: AbortController;
        readonly backupRequests: Set<object>;
      }
    | undefined;
  member: EtcdMember | undefined;
  crashAfterMs = 20_000;
  /** The crashes that `keepsCrashing` has caused since the agent was started, or was told to restart. */
  crashes: readonly { readonly data: Data; readonly atMs: number }[] = [];
  /** The error with which the agent last exited. */
  rejection: ErrorCode | undefined;
  /** The last advice of the agent, in its log or at its exit, until an operator has followed that advice. */
  advice = "";
  /** When etcd was last replaced beside a running agent. */
  versionChangedAtMs = Number.NEGATIVE_INFINITY;
  /** The cluster that has added this machine, until its new member has data. */
  admittedTo: Cluster | undefined;
  /** When its member last ran, or had a good reason not to. */
  excusedAtMs = 0;
  /** The last state that the agent knows to be on its disk. A write that has failed may have replaced it. */
  syncedState: AgentState | undefined;
  /** Lets a script act at an exact step. */
  onStateWritten: ((state: AgentState) => void) | undefined;

  constructor(world: World, name: string) {
    const { backups, hasOwnPorts, rejoin, isSpare } = world.settings;
    this.world = world;
    this.name = name;
    this.agentPort = DEFAULT_AGENT_PORT + (hasOwnPorts ? world.random.below(3) : 0);
    this.flags = { joinOnly: false, rejoin, isSpare, declinesBackups: false, exitsToRestart: !hasOwnPorts };
    this.backupKeep = world.settings.backupKeep;
    this.backups = { none: undefined, shared: world.bucket, local: [] }[backups];
    this.moveTo(name);
  }

  /** The backups that this machine can see, or undefined without `--backup-to`. */
  get visibleBackups(): readonly Backup[] | undefined {
    return this.has("backupsHidden") ? this.backups?.slice(0, 1) : this.backups;
  }

  has(condition: Condition): boolean {
    return this.conditions.has(condition);
  }

  note(text: string): void {
    this.world.note(`${this.name}: ${text}`);
  }

  powerOn(): this {
    if (this.isOn || !this.world.hosts.includes(this)) return this;
    this.isOn = true;
    this.world.time.after(this.world.random.between(1, 500), () => this.#startAgent());
    return this;
  }

  powerOff(): this {
    if (this.isOn) this.note("is switched off");
    this.isOn = false;
    this.pausedUntilMs = 0;
    this.agent?.process.kill();
    return this;
  }

  destroy(): void {
    this.powerOff().note("is destroyed");
    this.world.hosts = this.world.hosts.filter((each) => each !== this);
  }

  /** Empties the disk. Like `damage` and `moveTo`, it leaves the machine switched off. */
  wipe(): this {
    this.powerOff().note("gets an empty disk");
    this.volume = new Volume();
    this.rejection = undefined;
    return this;
  }

  damage(kind: Data["damage"]): this {
    this.powerOff().note(`gets damage: ${kind}`);
    if (this.volume.data !== undefined) this.volume.data.damage ??= kind;
    return this;
  }

  moveTo(address = `${this.name}-${this.world.createId()}`): this {
    this.powerOff().note(`has the address ${address}`);
    this.address = address;
    this.url = `http://${address}:2380`;
    this.agentAddress = `${address}:${this.agentPort}`;
    this.world.urls.add(this.url);
    return this;
  }

  setData(data: Data | undefined): void {
    this.volume.data = data;
    this.admittedTo = undefined;
    this.rejection = undefined;
    data?.cluster.hosts.add(this);
    if (data !== undefined) this.world.startedIds.add(data.memberId);
  }

  /** Applies a change to the disk, unless the process has already crashed. */
  writeDurably(process: Process, change: () => unknown): void {
    const { attempts, founding } = this.volume.state;
    const permille = attempts.length > 0 || founding !== undefined ? 50 : 15;
    if (process.isAlive && this.world.shouldInject("crashBefore", permille)) process.kill();
    if (process.isAlive) change();
    if (process.isAlive && this.world.shouldInject("crashAfter", permille)) process.kill();
  }

  #startAgent(): void {
    if (!this.isOn || this.agent !== undefined) return;
    const process = new Process(this.world, this);
    const { time, random } = this.world;
    process.onExit.add(() => {
      this.note("the agent ends");
      this.agent = undefined;
      this.member = undefined;
      this.crashes = [];
      time.after(random.between(500, 5000) + (this.rejection === undefined ? 0 : 5000), () =>
        this.#startAgent(),
      );
    });
    void this.#runAgent(process).finally(() => process.kill());
  }

  async #runAgent(process: Process): Promise<void> {
    const { world } = this;
    try {
      const api = createSupervisor(this, process);
      if (!process.isAlive) return;
      const stop = new AbortController();
      this.agent = { process, api, stop, backupRequests: new Set() };
      const { type } = await api.run(stop.signal);
      if (!stop.signal.aborted && type !== "restart") checkAgentStays(this, undefined);
      if (type === "full") world.states.add("cluster full");
    } catch (error) {
      if (!process.isAlive) return;
      if (!isExpectedError(error)) return world.fail(error);
      this.note(`exits: ${error.message}`);
      checkAgentStays(this, error.code);
      this.rejection = error.code;
      this.advice = error.message;
      if (error.code === "less_protection") world.states.add("weaker machine rejected");
      if (error.code === "incompatible") world.states.add("wrong version rejected");
      if (error.code === "id_taken") world.states.add("copy rejected");
    }
  }
}
