/**
 * The simulator's record of one recovery attempt: what the operator accepted, which disks took part, and how it ended.
 */
import type { AgentState } from "#agent/rules/agent-state.ts";
import type { Lineage } from "#agent/rules/lineage.ts";
import type { RecoveryOrder } from "#agent/rules/recovery/recovery-request.ts";
import type { ShownPlan } from "./checkers/rollbacks-are-noticed.ts";
import type { AgentState as Counter } from "./coverage.ts";
import type { Cluster, Data } from "./etcd/cluster.ts";
import type { Entry } from "./etcd/log.ts";
import type { Volume } from "./volume.ts";

interface FrozenDisk {
  readonly state: AgentState;
  readonly data: Data | undefined;
  readonly allData: readonly Data[];
  /** The attempts that it had recorded earlier. */
  readonly recorded: readonly Recovery[];
}

export interface Recovery {
  readonly order: RecoveryOrder;
  /** Whether the text that the operator has accepted warns of a loss. */
  readonly announcesLoss: boolean;
  /** The revision that this text promises for a backup. */
  readonly printedRevision: number | undefined;
  readonly shown: ShownPlan;
  /** The disks that have recorded the attempt, with their state before that. */
  readonly frozen: Map<Volume, FrozenDisk>;
  source?: { readonly cluster: Cluster; readonly last: Entry };
  /** Set by the commit. */
  lineage?: Lineage;
  /** For each earlier cluster that this recovery had no means to stop, the reason. */
  readonly excuses: Map<Cluster, Counter>;
}

/**
 * Returns the frozen disks as the chosen machine could see them. If another recovery has since thawed a disk and given
 * it other data, its earlier state is used.
 */
export function listFrozenDisks({ order, frozen }: Recovery): readonly FrozenDisk[] {
  return [...frozen].map(([{ state, data, allData }, before]) => {
    const isFrozen = state.attempts.some(({ id }) => id === order.id);
    return isFrozen ? { ...before, data, allData } : before;
  });
}
