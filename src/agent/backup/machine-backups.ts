/** Runs a machine's backup schedule and its chains while its member runs, and keeps the backup status in the agent's state. */
import { RefusedError, toProblem } from "#lib/errors.ts";
import { withScope } from "../abort.ts";
import type { AgentContext, BackupKeeper, BackupOptions, ChainIo, StateStore } from "../agent-context.ts";
import type { BackupRequest } from "../rules/agent-api.ts";
import type { AgentState } from "../rules/agent-state.ts";
import { type BackupIo, BackupSchedule } from "../rules/backups/backup-schedule.ts";
import { updateBackupStatus } from "../rules/backups/backup-status.ts";
import { listHeldBackups, type RetentionFacts } from "../rules/backups/retention.ts";
import type { ListedBackup, MachineStatus } from "../rules/machine-status.ts";
import { ChainKeeper } from "./pieces/chain-keeper.ts";

type Local = Pick<AgentContext, "machine" | "token" | "askAgent" | "lineage" | "setFault"> & {
  readonly store: Pick<StateStore, "current" | "remember">;
};

export class MachineBackups implements BackupKeeper {
  readonly #local: Local;
  #running:
    | {
        readonly schedule: BackupSchedule;
        readonly chains: ChainKeeper | undefined;
        readonly signal: AbortSignal;
      }
    | undefined;

  constructor(local: Local) {
    this.#local = local;
  }

  /** Returns the backup fields of the machine's status. @param clusterId The cluster of the machine's data. */
  describe(
    clusterId: string | undefined,
    now: number,
  ): Pick<MachineStatus, "backup" | "pieces" | "takesBackups" | "declinesBackups" | "heldBackups"> {
    const { machine, store } = this.#local;
    const { takesBackups, declinesBackups } = machine.policy;
    // Without `--backup-to`, use the stored status even if it is for another cluster or secret. The machine must still
    // report that its backups have stopped.
    const known = takesBackups ? this.#recall(clusterId) : store.current.backup;
    const heldBackups = listHeldBackups(store.current, now).map(({ name }) => name);
    return {
      takesBackups,
      declinesBackups,
      backup: declinesBackups ? undefined : known?.status,
      pieces: this.#running?.signal.aborted ? undefined : this.#running?.chains?.status,
      heldBackups: heldBackups.length > 0 ? heldBackups : undefined,
    };
  }

  /**
   * Runs the backup schedule until the signal aborts, and rejects with its reason. Without `--backup-to`, it returns at
   * once.
   */
  async run(io: BackupIo & ChainIo, options: BackupOptions, signal: AbortSignal): Promise<void> {
    // If one of the two loops fails, end the other and its chains, because the caller starts both again.
    await withScope(signal, (scope) => this.#run(io, options, scope));
  }

  async #run(io: BackupIo & ChainIo, options: BackupOptions, signal: AbortSignal): Promise<void> {
    const { clusterId, intervalMs } = options;
    const { machine, store, token, setFault } = this.#local;
    if (machine.policy.declinesBackups) store.remember((state) => ({ ...state, backup: undefined }));
    if (!machine.policy.takesBackups) return;
    const clock = machine.clock(signal);
    const onLastBackup = (lastAt: number | undefined): void => {
      signal.throwIfAborted();
      const status = updateBackupStatus(
        this.#recall(clusterId)?.status,
        { lastAt, intervalMs },
        clock.date(),
      );
      store.remember((state) => ({ ...state, backup: { clusterId, token: token.name, status } }));
    };
    // Store a due time now, so that backups become overdue even if the first listing hangs.
    onLastBackup(this.#recall(clusterId)?.status.lastAt);
    const chains = this.#createChainKeeper(io, options, signal);
    const schedule = new BackupSchedule(io, {
      clusterId,
      intervalMs,
      chains,
      clock,
      onLastBackup,
      onCurrent: () => setFault("backup", undefined),
      onFailure: (error) => {
        // A backup that ends because the member stops does not count as failed.
        signal.throwIfAborted();
        machine.logger.warn("the backup failed; the member keeps running, and quorate keeps trying", {
          error,
        });
        setFault("backup", { code: "backup_failed", ...toProblem(error) });
      },
    });
    this.#running = { schedule, chains, signal };
    await Promise.all([schedule.run(), chains?.run(schedule.wake)]);
  }

  #createChainKeeper(io: ChainIo, options: BackupOptions, signal: AbortSignal): ChainKeeper | undefined {
    const { memberId, intervalMs: backupIntervalMs, pieceIntervalMs: intervalMs } = options;
    // Pieces add nothing if full backups are just as frequent.
    if (intervalMs === 0 || intervalMs >= backupIntervalMs) return undefined;
    const { machine, store, askAgent } = this.#local;
    const listOthers = () => store.current.member?.members.filter(({ id }) => id !== memberId) ?? [];
    return new ChainKeeper(io, {
      intervalMs,
      backupIntervalMs,
      clock: machine.clock(signal),
      logger: machine.logger,
      readMember: async () => (await askAgent({ id: memberId, peerUrls: machine.contact.peerUrls }))?.member,
      askOthers: () => Promise.all(listOthers().map((member) => askAgent(member))),
      signal,
    });
  }

  /** Implements `AgentApi.backUp`. */
  async takeNow(request: BackupRequest): Promise<ListedBackup> {
    const { policy } = this.#local.machine;
    if (!policy.takesBackups)
      throw new RefusedError("backup_failed", "it has no destination for backups", {
        advice: "start `quorate join` with --backup-to",
      });
    const running = this.#running;
    const stopped = new RefusedError("not_running", "its member has stopped, or is still starting", {
      advice: "see `quorate status`, and run the command again",
    });
    if (running === undefined || running.signal.aborted) throw stopped;
    try {
      return await running.schedule.takeNow(request);
    } catch (error) {
      throw running.signal.aborted ? stopped : error;
    }
  }

  /**
   * Returns the facts that backup retention needs. It also asks the other members for their held backups, because at
   * first only the chosen machine knows of a restore.
   */
  async readRetentionFacts(): Promise<RetentionFacts> {
    const { askAgent, lineage, store, machine } = this.#local;
    const members = store.current.member?.members ?? [];
    const statuses = await Promise.all(members.map((member) => askAgent(member)));
    const now = machine.clock(new AbortController().signal).date();
    return {
      endedIds: lineage()?.replaces.flatMap(({ clusterId, isFinal }) => (isFinal ? [clusterId] : [])) ?? [],
      heldNames: [
        ...listHeldBackups(store.current, now).map(({ name }) => name),
        ...statuses.flatMap((status) => status?.heldBackups ?? []),
      ],
    };
  }

  #recall(clusterId: string | undefined): AgentState["backup"] {
    const { store, token } = this.#local;
    const { backup } = store.current;
    return backup?.clusterId === clusterId && backup?.token === token.name ? backup : undefined;
  }
}
