/** The state that the supervisor shares with the background tasks that run alongside its member. */

import type { PruneOrder } from "#backup/retention.ts";
import { sharesUrl } from "#discovery-api/signed/members.ts";
import { isExpectedError } from "#lib/errors.ts";
import type { AskAgent, Machine } from "../machine.ts";
import type { BackupSettings } from "../member/settings/agent-settings.ts";
import type { PieceQuery } from "../rules/agent-api.ts";
import type { AgentState } from "../rules/agent-state.ts";
import type { BackupTurn } from "../rules/backups/backup-schedule.ts";
import type { ChainProgress, ChainStart } from "../rules/backups/pieces.ts";
import { type Contact, toContact } from "../rules/contact.ts";
import type { Lineage } from "../rules/lineage.ts";
import type { ListedBackup, MachineFault, MachineStatus, MemberIds } from "../rules/machine-status.ts";
import type { TokenReader } from "../token/token-reader.ts";

/** A connection to this machine's member. */
export interface BackupMember {
  /** Returns a function that ends the turn, or undefined if another member holds it. */
  takeTurn(): Promise<(() => Promise<void>) | undefined>;
  /** A linearizable read. */
  readHead(): Promise<{ readonly revision: number; readonly term: number }>;
}

/** The I/O of a running member's backups. Apart from `withMember`, each method runs one of the backup jobs. */
export interface BackupWorker extends Pick<BackupTurn, "save"> {
  withMember<T>(work: (member: BackupMember) => Promise<T>): Promise<T>;
  list(query: {
    readonly clusterId: string;
    readonly limit: number;
    readonly pieces?: PieceQuery | undefined;
  }): Promise<readonly ListedBackup[]>;
  prune(order: PruneOrder): Promise<void>;
  /** Stores pieces until the chain cannot go on. After `finish` it stores what it has, and after `kill` it does not. */
  record(
    start: ChainStart,
    onProgress: (progress: ChainProgress) => void,
    signals: { readonly finish: AbortSignal; readonly kill: AbortSignal },
  ): Promise<never>;
}

/** `MachineBackups` implements and explains this method. */
export interface BackupKeeper {
  run(worker: BackupWorker, options: BackupSettings & MemberIds, signal: AbortSignal): Promise<void>;
}

export interface AgentContext {
  readonly machine: Machine;
  readonly token: TokenReader;
  /** Undefined until the machine's first member has created its data. */
  readonly data: MachineStatus["data"];
  readonly addresses: Pick<AddressBook, "withPort">;
  readonly backups: BackupKeeper;
  /** Queries the agent of a member. For this machine's own member, it does not use the network. */
  readonly askAgent: AskAgent;
  /** The lineage of the member's cluster, if a recovery has founded that cluster. */
  readonly lineage: () => Lineage | undefined;
  /** The generation of the member's cluster. Undefined until a lineage or a report has named it. */
  readonly generation: () => number | undefined;
  /** How many learners this machine has started in that cluster since it last had a vote. */
  readonly countUnpromoted: (clusterId: string | undefined) => number;
  /**
   * The other members' current peer URLs. Set once the cluster has called this machine and lists its member at another
   * address.
   */
  readonly introducedUrls: readonly string[] | undefined;
  /** The upkeep keeps this current for the machine's status. */
  alarms: MachineStatus["alarms"];
  /**
   * The upkeep sets this before its last check of the other agents, so that two members cannot be defragmented at once.
   */
  isDefragmenting: boolean;
  /** Stops the member gracefully, which ends the upkeep, and starts it again with its quota. */
  readonly restartWithQuota: () => void;
  /** Set while this machine takes a snapshot and stores it. */
  isSavingBackup: boolean;
  /** The checks before a join keep this current, so that founders can compare their versions. */
  programVersion: MachineStatus["programVersion"];
  readonly getFault: (kind: MachineFault["kind"]) => MachineFault | undefined;
  /**
   * Shows a lasting failure in the machine's status, or clears it. A fault of the kind `report` is also announced at
   * the discovery service.
   */
  readonly setFault: (kind: MachineFault["kind"], fault: Omit<MachineFault, "kind"> | undefined) => void;
}

/** Promotes the member, reports and backs up, from the member's start until the signal aborts. Never rejects. */
export type Upkeep = (context: AgentContext, signal: AbortSignal) => Promise<void>;

/** Beyond this number, the machine that was heard least recently is forgotten. */
const ENTRIES_MAX = 64;
/** How long a caller is remembered. A running agent calls more often than this. */
const CALLER_TTL_MS = 45_000;

/** Knows the ports of the other machines' agents, because etcd's member list has no room for them. */
export class AddressBook {
  readonly #machine: Pick<Machine, "contact">;
  readonly #store: StateStore;
  readonly #token: TokenReader;
  #entries: readonly { readonly contact: Contact; readonly calledAtMs: number }[] = [];

  constructor(machine: Pick<Machine, "contact">, store: StateStore, token: TokenReader) {
    this.#machine = machine;
    this.#store = store;
    this.#token = token;
  }

  /**
   * Records the port that an agent has reported for itself.
   * @param calledAtMs Set if it has called this machine, as opposed to answering a call.
   */
  add(contact: Contact, calledAtMs?: number): void {
    const earlier = this.#entries.find((entry) => sharesUrl(entry.contact, contact));
    const entry = {
      contact: toContact(contact),
      calledAtMs: calledAtMs ?? earlier?.calledAtMs ?? Number.NEGATIVE_INFINITY,
    };
    this.#entries = [entry, ...this.#entries.filter((each) => each !== earlier)].slice(0, ENTRIES_MAX);
  }

  /** The machines that have lately reached this agent's port. */
  listCallers(nowMs: number): readonly Contact[] {
    return this.#entries
      .filter(({ calledAtMs }) => nowMs - calledAtMs < CALLER_TTL_MS)
      .map(({ contact }) => contact);
  }

  /**
   * Returns the member with its agent's port, if that is known. The token is the last resort, because its messages can
   * be outdated or forged.
   */
  withPort<M extends Pick<Contact, "peerUrls">>(member: M): M & Pick<Contact, "agentPort"> {
    const { member: remembered, lineage } = this.#store.current;
    const hasPort = (each: Contact): boolean => each.agentPort !== undefined && sharesUrl(each, member);
    const found =
      [this.#machine.contact].find(hasPort) ??
      this.#entries.find(({ contact }) => hasPort(contact))?.contact ??
      remembered?.members.find(hasPort) ??
      lineage?.members.find(hasPort) ??
      this.#token.announcements.find(hasPort) ??
      this.#token.members.find(hasPort);
    return { ...member, agentPort: found?.agentPort };
  }
}

type Change = (state: AgentState) => AgentState;

/** The only writer of an agent's durable state. Its changes are synchronous, so two of them never interleave. */
export class StateStore {
  /** Called after each change. */
  onChange: () => void = () => undefined;
  readonly #machine: Pick<Machine, "disk" | "logger">;
  #current: AgentState;
  /** The JSON that is on the disk. It is undefined after a write that failed, whose effect is unknown. */
  #stored: string | undefined;
  #isAwaitingDisk = false;

  /** @throws the errors of `Disk.readState`. */
  constructor(machine: Pick<Machine, "disk" | "logger">) {
    this.#machine = machine;
    this.#current = machine.disk.readState();
    this.#stored = JSON.stringify(this.#current);
  }

  get current(): AgentState {
    return this.#current;
  }

  /**
   * Applies a change only if it can be stored durably. Use this for promises to other machines, such as a freeze.
   * @throws the errors of `change` or of the disk.
   */
  update(change: Change): void {
    const next = change(this.#current);
    if (this.#write(next)) this.#publish(next);
  }

  /**
   * Applies a change even if it cannot be stored, for example on a full disk. The change then stays in memory, and a
   * later call stores it. Use this for facts that the machine has learnt.
   */
  remember(change: Change): void {
    const next = change(this.#current);
    // Leave the changes from `rememberInBackground` to that method, because the disk may hang.
    if (this.#isAwaitingDisk && this.#isCurrent(next)) return;
    const hasFailed = this.#stored === undefined;
    try {
      if (!this.#write(next)) return;
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      if (!hasFailed)
        this.#machine.logger.warn({ error }, "cannot store the agent's state; quorate keeps trying");
    }
    this.#publish(next);
  }

  /**
   * Like `remember`, but it only stores the change once the disk has responded. Use this beside a running member,
   * because a write to a disk that hangs would block the agent, which could then not hand over the leadership.
   */
  rememberInBackground(change: Change): void {
    const next = change(this.#current);
    if (!this.#isCurrent(next)) this.#publish(next);
    if (this.#isAwaitingDisk || JSON.stringify(this.#current) === this.#stored) return;
    void this.#storeAfterResponse();
  }

  async #storeAfterResponse(): Promise<void> {
    this.#isAwaitingDisk = true;
    await this.#machine.disk.awaitResponse();
    this.#isAwaitingDisk = false;
    this.remember((state) => state);
  }

  #isCurrent(state: AgentState): boolean {
    return JSON.stringify(state) === JSON.stringify(this.#current);
  }

  /** Writes the state if it differs from what is on the disk, and returns whether it did. */
  #write(next: AgentState): boolean {
    const text = JSON.stringify(next);
    if (text === this.#stored) return false;
    this.#stored = undefined;
    this.#machine.disk.writeState(next);
    this.#stored = text;
    return true;
  }

  #publish(next: AgentState): void {
    this.#current = next;
    this.onChange();
  }
}
