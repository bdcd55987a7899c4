/** Runs a machine's backup schedule and its chains while its member runs, and keeps the backup status in the agent's state. */

import { BackupError } from "#backup/backup-error.ts";
import type { BackupInfo } from "#backup/backup-info.ts";
import type { RetentionFacts } from "#backup/retention.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import { EnvironmentError, hasCode, RefusedError, toProblem } from "#lib/errors.ts";
import type { BackupSettings } from "../member/settings/agent-settings.ts";
import type { BackupRequest, PieceQuery } from "../rules/agent-api.ts";
import type { AgentState } from "../rules/agent-state.ts";
import { type BackupIo, BackupSchedule, type BackupTurn } from "../rules/backups/backup-schedule.ts";
import { updateBackupStatus } from "../rules/backups/backup-status.ts";
import { listHeldBackups } from "../rules/backups/held-backups.ts";
import type { ListedBackup, MachineStatus, MemberIds } from "../rules/machine-status.ts";
import type { AgentContext, BackupKeeper, BackupWorker, StateStore } from "../state/agent-context.ts";
import { withScope } from "../system/abort.ts";
import { ChainKeeper, ChainMemory } from "./pieces/chain-keeper.ts";
import { explainSnapshotError } from "./save-snapshot.ts";

/**
 * A member that waits for its turn or for a quorum reuses its listing for this long, because each listing starts a
 * process.
 */
const LISTING_KEPT_MS = 60_000;
/** The schedule looks only at the newest backups. */
const LISTED_MAX = 1000;

type Local = Omit<AgentContext, "backups"> & {
  readonly store: Pick<StateStore, "current" | "rememberInBackground">;
};
type BackupOptions = BackupSettings & MemberIds;

export class MachineBackups implements BackupKeeper {
  /** Resolves once the chains of the member's last run have ended, which takes a few seconds at most. */
  finished: Promise<void> = Promise.resolve();
  readonly #local: Local;
  #memory: { readonly clusterId: string; readonly chains: ChainMemory } | undefined;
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
  async run(worker: BackupWorker, options: BackupOptions, signal: AbortSignal): Promise<void> {
    // If one of the two loops fails, end the other and its chains, because the caller starts both again.
    await withScope(signal, (scope) => this.#run(worker, options, scope));
  }

  async #run(worker: BackupWorker, options: BackupOptions, signal: AbortSignal): Promise<void> {
    const { clusterId, intervalMs } = options;
    const { machine, store, token, setFault } = this.#local;
    if (machine.policy.declinesBackups)
      store.rememberInBackground((state) => ({ ...state, backup: undefined }));
    if (!machine.policy.takesBackups) return;
    const clock = machine.clock(signal);
    const onLastBackup = (lastAt: number | undefined): void => {
      signal.throwIfAborted();
      const status = updateBackupStatus(
        this.#recall(clusterId)?.status,
        { lastAt, intervalMs },
        clock.date(),
      );
      store.rememberInBackground((state) => ({ ...state, backup: { clusterId, token: token.name, status } }));
    };
    // Store a due time now, so that backups become overdue even if the first listing hangs.
    onLastBackup(this.#recall(clusterId)?.status.lastAt);
    const chains = this.#createChainKeeper(worker, options, signal);
    signal.addEventListener("abort", () => {
      this.finished = Promise.all([this.finished, chains?.finish()]).then(() => undefined);
    });
    const io = new ScheduleIo(this.#local, worker, options, chains);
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
        machine.logger.warn(
          { error },
          "the backup failed; the member keeps running, and quorate keeps trying",
        );
        setFault("backup", { code: "backup_failed", ...toProblem(error) });
      },
    });
    this.#running = { schedule, chains, signal };
    await Promise.all([schedule.run(), chains?.run(schedule.wake)]);
  }

  #createChainKeeper(
    worker: BackupWorker,
    options: BackupOptions,
    signal: AbortSignal,
  ): ChainKeeper | undefined {
    const { clusterId, memberId, intervalMs: backupIntervalMs, pieceIntervalMs: intervalMs } = options;
    // Pieces add nothing if full backups are just as frequent.
    if (intervalMs === 0 || intervalMs >= backupIntervalMs) return undefined;
    const { machine, store, askAgent } = this.#local;
    const listOthers = () => store.current.member?.members.filter(({ id }) => id !== memberId) ?? [];
    const clock = machine.clock(signal);
    if (this.#memory?.clusterId !== clusterId)
      this.#memory = { clusterId, chains: new ChainMemory(clock.now()) };
    return new ChainKeeper(worker, {
      memory: this.#memory.chains,
      intervalMs,
      backupIntervalMs,
      clock,
      createClock: (scope) => machine.clock(scope),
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

  #recall(clusterId: string | undefined): AgentState["backup"] {
    const { store, token } = this.#local;
    const { backup } = store.current;
    return backup?.clusterId === clusterId && backup?.token === token.name ? backup : undefined;
  }
}

/** Carries out the schedule's steps with a worker. */
class ScheduleIo implements BackupIo {
  readonly #local: Local;
  readonly #worker: BackupWorker;
  readonly #options: BackupOptions;
  readonly #chains: ChainKeeper | undefined;
  #listing: { readonly backups: readonly ListedBackup[]; readonly untilMs: number } | undefined;

  constructor(local: Local, worker: BackupWorker, options: BackupOptions, chains: ChainKeeper | undefined) {
    this.#local = local;
    this.#chains = chains;
    this.#worker = worker;
    this.#options = options;
  }

  async list(): Promise<readonly ListedBackup[]> {
    if (this.#listing !== undefined && performance.now() < this.#listing.untilMs)
      return this.#listing.backups;
    // Every backup begins with a listing. Failing here also keeps misplaced backups from counting as current.
    const { mistake } = this.#options;
    if (mistake !== undefined)
      throw new BackupError("store a backup", mistake, { advice: "correct it, and run `quorate restart`" });
    const list = (pieces?: PieceQuery) =>
      this.#worker.list({ clusterId: this.#options.clusterId, limit: LISTED_MAX, pieces });
    const backups = await (this.#chains?.checkListing(list) ?? list());
    this.#listing = { backups, untilMs: performance.now() + LISTING_KEPT_MS };
    return backups;
  }

  async inTurn<T>(work: (turn: BackupTurn) => Promise<T>, isLate: boolean): Promise<T | undefined> {
    const { clusterId } = this.#options;
    try {
      const generation = this.#local.generation();
      // The generation is unknown until the cluster has a report. A new cluster gets one soon, so throw an error that
      // makes the schedule wait.
      if (generation === undefined)
        throw new EnvironmentError(
          "cluster_unavailable",
          "this member has not yet seen a report of its cluster at the discovery service",
        );
      return await this.#worker.withMember(async (member) => {
        const release = await member.takeTurn();
        if (release === undefined && !isLate) return undefined;
        // The member that had the turn before may have added a backup.
        this.#listing = undefined;
        const turn: BackupTurn = {
          async position() {
            const { revision, term } = await member.readHead();
            return { clusterId, generation, revision, lastEntry: { term, index: 0 } };
          },
          save: (info, onSnapshot) => this.#save(info, onSnapshot),
        };
        try {
          return await work(turn);
        } finally {
          await release?.();
        }
      });
    } catch (error) {
      throw explain(error);
    }
  }

  async prune(saved: ListedBackup): Promise<void> {
    const { keep } = this.#options;
    if (keep === "all") return;
    await this.#worker.prune({ saved: saved.name, keep, facts: await readRetentionFacts(this.#local) });
  }

  async #save(info: BackupInfo, onSnapshot: (time: number) => void): Promise<ListedBackup> {
    const local = this.#local;
    // A backup and a defragmentation must not overlap, because each checks the free space only for its own needs.
    if (local.isDefragmenting)
      throw new EnvironmentError("cluster_unavailable", "this member is being defragmented");
    local.isSavingBackup = true;
    try {
      const saved = await this.#worker.save(info, onSnapshot);
      // The listing from before the backup would make it look as if the backup had been deleted.
      this.#listing &&= { ...this.#listing, backups: [saved, ...this.#listing.backups] };
      local.machine.logger.info({ to: this.#options.to, name: saved.name }, "saved a backup");
      return saved;
    } finally {
      local.isSavingBackup = false;
    }
  }
}

/**
 * Returns the facts that backup retention needs. It also asks the other members for their held backups, because at
 * first only the chosen machine knows of a restore.
 */
async function readRetentionFacts({ askAgent, lineage, store, machine }: Local): Promise<RetentionFacts> {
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

/** Converts a failure to the errors of BackupIo. */
function explain(cause: unknown): unknown {
  if (hasCode(cause, "backup_failed") || hasCode(cause, "other_cluster")) return cause;
  const isTemporary =
    hasCode(cause, "cluster_unavailable") ||
    hasCode(cause, "learner_not_ready") ||
    (cause instanceof EtcdError && cause.outcome !== "rejected" && !cause.is("corrupt"));
  const error = explainSnapshotError(cause);
  return isTemporary
    ? new EnvironmentError("cluster_unavailable", error.problem, { advice: error.advice, cause })
    : error;
}
