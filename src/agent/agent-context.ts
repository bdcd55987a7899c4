/** The state that the supervisor shares with the background tasks that run alongside its member. */

import type { AddressBook } from "./address-book.ts";
import type { Machine } from "./machine.ts";
import type { AskAgent } from "./network.ts";
import type { BackupPort, ScheduleOptions } from "./rules/backups/backup-schedule.ts";
import type { RetentionFacts } from "./rules/backups/retention.ts";
import type { Lineage } from "./rules/lineage.ts";
import type { MachineFault, MachineStatus } from "./rules/machine-status.ts";
import type { TokenReader } from "./token/token-reader.ts";

/** `MachineBackups` implements and explains these methods. */
export interface BackupKeeper {
  run(
    port: BackupPort,
    options: Pick<ScheduleOptions, "clusterId" | "intervalMs">,
    signal: AbortSignal,
  ): Promise<void>;
  readRetentionFacts(): Promise<RetentionFacts>;
}

export interface AgentContext {
  readonly machine: Machine;
  readonly token: TokenReader;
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
