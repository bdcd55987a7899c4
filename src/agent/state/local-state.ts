/** Everything that an agent knows about its own machine, and the status that it gives to others. */

import { sharesUrl } from "#discovery-api/signed/members.ts";
import {
  formatProblem,
  hasCode,
  isExpectedError,
  type Problem,
  RefusedError,
  toProblem,
} from "#lib/errors.ts";
import { MachineBackups } from "../backup/machine-backups.ts";
import type { AskAgent, Machine, MemberProcess } from "../machine.ts";
import type { InspectionQuery } from "../rules/agent-api.ts";
import {
  abortAfterRestart,
  countUnpromoted,
  EMPTY_STATE,
  rememberMember,
  toDataStatus,
} from "../rules/agent-state.ts";
import { rewindPastDamaged } from "../rules/backups/restore-target.ts";
import type { BackupState } from "../rules/backups/restored-keys.ts";
import { listAgentAddresses, toContact } from "../rules/contact.ts";
import type { RevocationGap } from "../rules/etcd-releases.ts";
import { isReplaced } from "../rules/lineage.ts";
import {
  type BackupListing,
  type ClusterMembers,
  type DataStatus,
  describeSecret,
  hasLeader,
  isKeepingUp,
  isServing,
  type MachineActivity,
  type MachineFault,
  type MachineStatus,
  type MemberStatus,
  type StartWarning,
  type StoredData,
} from "../rules/machine-status.ts";
import { MemberFailures } from "../rules/member-failures.ts";
import type { BackupOrigin } from "../rules/recovery/recovery-request.ts";
import type { TokenReader } from "../token/token-reader.ts";
import { AddressBook, type AgentContext, StateStore } from "./agent-context.ts";

/** How many damaged backups are remembered. Beyond this number, the earliest are forgotten and can be chosen again. */
const DAMAGED_MAX = 64;
/** A defragmentation only explains a member that neither serves nor advances for this long. After that, it is stuck. */
const DEFRAGMENTATION_IDLE_MS = 120_000;

export class LocalState implements AgentContext {
  readonly machine: Machine;
  readonly token: TokenReader;
  readonly store: StateStore;
  readonly addresses: AddressBook;
  readonly backups = new MachineBackups(this);
  readonly failures: MemberFailures;
  activity: MachineActivity = { type: "starting" };
  driving: MachineStatus["driving"];
  alarms: MachineStatus["alarms"];
  isDefragmenting = false;
  /** Whether the member was started without its quota. */
  isQuotaLifted = false;
  /** The supervisor sets this for each start of the member. */
  restartMember: () => void = () => undefined;
  /** The other machines see both values as "stopping". While it is `checking`, this machine may still back off. */
  restart: "checking" | "stopping" | undefined;
  isSavingBackup = false;
  programVersion: MachineStatus["programVersion"];
  introducedUrls: AgentContext["introducedUrls"];
  readonly #signal: AbortSignal;
  readonly #faults = new Map<MachineFault["kind"], MachineFault>();
  #restarts = 0;
  #warnings: readonly (StartWarning & RevocationGap)[] = [];
  #stored: StoredData | undefined;
  #aside: readonly StoredData[] = [];
  #process: MemberProcess | undefined;
  #member: MemberStatus | undefined;
  #reading: Promise<void> | undefined;
  /** Since when the member has been paused for a defragmentation without a sign of progress. */
  #idleSinceMs: number | undefined;
  #listing:
    | { readonly origin: string; readonly backups: Omit<BackupListing, "damaged"> | undefined }
    | undefined;
  #damagedBackups: readonly { readonly name: string; readonly origin: string }[] = [];

  /** Reads the disk, and writes nothing. @throws the errors of `Disk`. */
  constructor(machine: Machine, token: TokenReader, signal: AbortSignal) {
    this.machine = machine;
    this.token = token;
    this.store = new StateStore(machine);
    this.addresses = new AddressBook(machine, this.store, token);
    this.failures = new MemberFailures(machine.clock(signal).now);
    this.#signal = signal;
    // Do not read the data during an interrupted installation, which leaves parts of two data directories.
    if (this.store.current.founding !== "install") this.readData();
  }

  /** See `MachineStatus.run`. */
  get run(): string {
    return `${this.machine.instance}.${this.#restarts}`;
  }

  get data(): DataStatus | undefined {
    return this.#stored && toDataStatus(this.#stored, this.store.current);
  }

  /** The member's cluster, if the member kept up with it when it was last asked. */
  get serving(): ClusterMembers | undefined {
    return isKeepingUp({ data: this.#stored, member: this.#member }) ? this.#member?.cluster : undefined;
  }

  readonly lineage: AgentContext["lineage"] = () => {
    const { lineage } = this.store.current;
    return lineage?.clusterId === this.#identify()?.clusterId ? lineage : undefined;
  };

  readonly generation: AgentContext["generation"] = () => {
    const { member } = this.store.current;
    return (
      this.lineage()?.generation ??
      (member?.memberId === this.#identify()?.memberId ? member?.generation : undefined)
    );
  };

  readonly countUnpromoted: AgentContext["countUnpromoted"] = (clusterId) =>
    countUnpromoted(this.store.current, clusterId);

  readonly restartWithQuota: AgentContext["restartWithQuota"] = () => {
    this.machine.logger.info("restarting this new member to apply its quota, because it has caught up");
    this.store.remember((state) => ({ ...state, liftsQuotaIn: undefined }));
    this.restartMember();
  };

  readonly getFault: AgentContext["getFault"] = (kind) => this.#faults.get(kind);

  readonly setFault: AgentContext["setFault"] = (kind, fault) => {
    if (fault === undefined) this.#faults.delete(kind);
    else this.#faults.set(kind, { kind, code: fault.code, problem: fault.problem, advice: fault.advice });
  };

  readonly askAgent: AskAgent = (member) => {
    // Answer locally only while this machine's member runs. While it is down, this disk may be a copy, and a member
    // with the same ID at another address would be the original.
    if (this.#process !== undefined && this.#identify()?.memberId === member.id) return this.readStatus();
    return this.askOtherAgent(member);
  };

  /** Asks at the member's own addresses, even if this machine runs a member with the same ID. */
  readonly askOtherAgent: AskAgent = async (member) => {
    const { agents, contact } = this.machine;
    if (sharesUrl(member, contact)) return undefined;
    const queryAgent = async (address: string): Promise<MachineStatus> => {
      const status = await agents.connect(address, this.#signal).status();
      if (status.data?.memberId !== member.id) throw new Error(`${address} has another member`);
      return status;
    };
    const addresses = listAgentAddresses(this.addresses.withPort({ name: "", peerUrls: member.peerUrls }));
    return Promise.any(addresses.map(queryAgent)).catch(() => undefined);
  };

  /** Cleans up whatever the previous agent process has left behind. */
  resume(): void {
    const { store, data, token } = this;
    const { contact, disk, logger } = this.machine;
    if (store.current.founding === "install") return;
    // A machine without data that now has another join URL can forget its former cluster.
    const isReused =
      data === undefined && store.current.token !== undefined && !token.matchesLastStart(store.current);
    store.remember((state) => (isReused ? EMPTY_STATE : abortAfterRestart(state, contact)));
    try {
      disk.discard();
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      logger.warn({ error }, "cannot remove the data that a recovery has staged");
    }
  }

  /** Reads the data again. Call it whenever the data has changed while no member runs. */
  readData(): void {
    this.#stored = this.machine.disk.readData();
  }

  /** Reads all of the stopped member's data, which finds damage that `readData` misses. */
  async inspectData(signal: AbortSignal): Promise<void> {
    const before = this.#stored;
    const found = await this.machine.disk.inspectData(signal);
    if (this.#stored === before && !found?.isUnreadable) this.#stored = found;
  }

  /**
   * Inspects data that was moved aside or replaced, to find writes that a recovery has missed. This costs nothing on a
   * machine without such data.
   */
  async inspectOldData(): Promise<void> {
    this.#aside = await this.machine.disk.inspectAside(this.#signal);
    const { clusterId, contents, damage } = this.#stored ?? {};
    const isUnread = this.#process === undefined && contents === undefined && damage === undefined;
    if (isUnread && isReplaced(this.store.current.lineage, clusterId)) await this.inspectData(this.#signal);
  }

  /** Forgets whatever a new agent process would not know, after `quorate restart` has only stopped the member. */
  beginRun(): void {
    this.#restarts++;
    this.restart = undefined;
    this.activity = { type: "starting" };
    this.programVersion = undefined;
    this.#warnings = [];
    this.failures.clear();
  }

  /** Logs the problems that do not prevent the member's start, and shows them in the status. */
  setWarnings(problems: readonly Problem[]): void {
    const { member, logger } = this.machine;
    const gap = member.findRevocationGap(this.programVersion);
    this.#warnings = gap === undefined ? problems : [...problems, { ...gap, ignoresRevoked: true }];
    for (const warning of this.#warnings)
      logger.warn({ reason: formatProblem(warning) }, "starting the member in spite of a problem");
  }

  setProcess(process: MemberProcess | undefined): void {
    this.#process = process;
    this.alarms = undefined;
    this.isDefragmenting = false;
    this.introducedUrls = undefined;
    this.#member = process && { role: "starting" };
    this.#stored &&= { ...this.#stored, contents: undefined };
    for (const kind of ["report", "healing", "backup", "space"] as const) this.#faults.delete(kind);
  }

  /** Waits for work that reads a backup. If that finds it damaged, later plans skip the backup in that location. */
  async noteDamage<T>({ name, origin }: BackupState, work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (cause) {
      if (!hasCode(cause, "backup_damaged")) throw cause;
      this.#damagedBackups = [...this.#damagedBackups, { name, origin: identifyOrigin(origin) }].slice(
        -DAMAGED_MAX,
      );
      throw new RefusedError("backup_damaged", toProblem(cause).problem, {
        advice: "run the command again to skip that backup",
        cause,
      });
    }
  }

  /** Queries the member, and returns the machine's status. Concurrent callers share one query. */
  async readStatus(): Promise<MachineStatus> {
    this.#reading ??= this.#readMember().finally(() => (this.#reading = undefined));
    await this.#reading;
    return this.#describe(this.#stored);
  }

  /** Implements `AgentApi.inspect`. */
  async inspect(query: InspectionQuery): Promise<MachineStatus> {
    const { disk } = this.machine;
    const listing = this.#listBackups(query);
    const [backups, aside, { member, found }] = await Promise.all([
      listing,
      disk.inspectAside(this.#signal),
      this.#inspectUnlessServing(listing),
    ]);
    this.#aside = aside;
    // The data may have been replaced during the inspection.
    const isCurrent =
      found !== undefined && (found.memberId ?? this.#stored?.memberId) === this.#stored?.memberId;
    return { ...this.#describe(isCurrent ? found : this.#stored), member, backups };
  }

  /** Inspects the data unless the member keeps up with a leader, in which case its files change too quickly to be read. */
  async #inspectUnlessServing(listing: Promise<unknown>): Promise<{
    member: MemberStatus | undefined;
    found?: StoredData | undefined;
  }> {
    // A plan takes a member that is behind the backups for a rollback, so its revision must not be older than the listing.
    if (isServing(this.#member)) await listing;
    const { data, member } = await this.readStatus();
    if (isKeepingUp({ data, member })) return { member };
    const found = await this.machine.disk.inspectData(this.#signal);
    return { member: this.#member, found };
  }

  async #listBackups({ origin, reusesListing, pieces }: InspectionQuery): Promise<BackupListing | undefined> {
    const key = identifyOrigin(origin);
    const damaged = this.#damagedBackups.filter((each) => each.origin === key).map(({ name }) => name);
    if (!reusesListing || this.#listing?.origin !== key) {
      const backups = await this.machine.disk.listBackups(origin, this.#signal, pieces).then(
        (found) => found && { found: rewindPastDamaged(found, damaged, pieces?.target) },
        (error: unknown) => {
          if (!isExpectedError(error)) throw error;
          return { found: [], problem: error.message };
        },
      );
      this.#listing = { origin: key, backups };
    }
    const { backups } = this.#listing;
    return backups && { ...backups, damaged };
  }

  async #readMember(): Promise<void> {
    const process = this.#process;
    const status = await process?.readStatus();
    if (status === undefined || process !== this.#process) return;
    if (isServing(status)) this.failures.noteServing();
    const stored = this.#identify();
    const members = status.cluster?.members.map((member) => this.addresses.withPort(member)) ?? [];
    this.#member = {
      ...status,
      cluster: status.cluster && { ...status.cluster, members },
      ...(this.isQuotaLifted && { isQuotaLifted: true, quotaBytes: this.machine.policy.quotaBytes }),
    };
    if (stored?.clusterId === undefined || stored.memberId === undefined || members.length === 0) return;
    // Prefer the list of a member that has a leader. One that is still replaying its log lists the members of an
    // earlier time.
    if (hasLeader(status) || stored.members.length === 0) this.#stored = { ...stored, members };
    const seen = { clusterId: stored.clusterId, memberId: stored.memberId, members };
    if (hasLeader(status))
      this.store.rememberInBackground((state) => rememberMember(state, seen, this.token.report));
  }

  /**
   * Returns the stored data. A new member only creates its data some time after its start, so this keeps looking for
   * the IDs until they exist.
   */
  #identify(): StoredData | undefined {
    const { disk } = this.machine;
    if (this.#process === undefined || this.#stored !== undefined) return this.#stored;
    this.#stored = disk.readIdentity();
    if (this.#stored !== undefined) disk.mark.remove();
    return this.#stored;
  }

  /** Returns the value of `MachineStatus.isDefragmenting`. */
  #checkDefragmentation(nowMs: number): boolean {
    const member = this.#member;
    const isPaused = this.isDefragmenting || member?.isDefragmenting === true;
    const isIdle = isPaused && !isServing(member) && !member?.isAdvancing;
    this.#idleSinceMs = isIdle ? (this.#idleSinceMs ?? nowMs) : undefined;
    return isPaused && nowMs - (this.#idleSinceMs ?? nowMs) < DEFRAGMENTATION_IDLE_MS;
  }

  #describe(stored: StoredData | undefined): MachineStatus {
    const { contact, instance, version, disk, policy } = this.machine;
    const clock = this.machine.clock(this.#signal);
    const state = this.store.current;
    const { lineage, attempts, aborted, attemptedGeneration } = state;
    const data = stored && toDataStatus(stored, state);
    const isTokenBehind = isReplaced(lineage, this.token.report?.clusterId);
    return {
      ...toContact(contact),
      instance,
      run: this.run,
      exitsToRestart: policy.exitsToRestart,
      rejoins: policy.rejoin,
      settings: this.machine.settings,
      activity: this.restart === undefined ? this.activity : { type: "stopping" },
      failure: this.failures.current,
      crashes: this.failures.crashes,
      warnings: this.#warnings.filter(({ closesWithUsers }) => !(closesWithUsers && this.#member?.hasUsers)),
      protection: this.machine.protection,
      data: data && { ...data, members: data.members.map((member) => this.addresses.withPort(member)) },
      aside: this.#aside.map((each) => toDataStatus(each, state)),
      member: this.#member,
      isUnpromoted: this.countUnpromoted(data?.clusterId) > 0 || undefined,
      isDefragmenting: this.#checkDefragmentation(clock.now()),
      faults: [...this.#faults.values()],
      alarms: hasLeader(this.#member) ? this.alarms : undefined,
      contacts: this.addresses.listCallers(clock.now()),
      size: (isTokenBehind ? undefined : this.token.size) ?? lineage?.size,
      lineage,
      attemptedGeneration,
      attempts,
      aborted,
      driving: this.driving,
      ...this.backups.describe(data?.clusterId, clock.date()),
      managesSpace: policy.managesSpace,
      secrets: [this.token, this.token.previous].flatMap((each) =>
        each ? describeSecret(each.name, each.report) : [],
      ),
      version,
      programVersion: this.programVersion,
      freeBytes: disk.getFreeBytes(),
      freeWalBytes: disk.getFreeWalBytes(),
      time: clock.date(),
    };
  }
}

function identifyOrigin(origin: BackupOrigin | undefined): string {
  return `${origin?.location} ${origin?.keys?.token}`;
}
