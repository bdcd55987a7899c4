/** Implements `Previews` with jobs. Each preview has a folder of its own, so that two operators do not disturb each other. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { BackupStoreAccess } from "#backup/backup-store.ts";
import { withDiskErrors } from "#etcd-core/data-dir/disk-errors.ts";
import { statData } from "#etcd-core/data-dir/member-files.ts";
import { RefusedError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import {
  estimateFetchMemoryMib,
  estimateMemoryMib,
  PIECES_MEMORY_MIB,
  runBackupJob,
  runJob,
} from "../backup/jobs/run-job.ts";
import type { Previews } from "../machine.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import type {
  KeySummary,
  LeaseSummary,
  PrefixOrder,
  PrefixStep,
  PreviewOrder,
} from "../rules/backups/restored-keys.ts";
import type { BackupOrigin } from "../rules/recovery/recovery-request.ts";

/** A preview is removed after this long without a call, because its command may have been killed. */
const IDLE_MS = 30 * 60_000;
/** Another preview removes the oldest, which limits the disk space and the number of processes. */
const PREVIEWS_MAX = 4;

interface Preview {
  readonly workFolder: string;
  /** Aborts when `end` is called, or when the agent stops. */
  readonly signal: AbortSignal;
  readonly end: () => void;
  idleTimer?: NodeJS.Timeout;
  /** Its jobs run one at a time, even if a command repeats a call. */
  lastJob: Promise<unknown>;
}

interface PreviewDisk {
  /** The folder of a recovery, which the agent empties when it starts. */
  readonly workFolder: string;
  readAccess(origin: BackupOrigin | undefined): BackupStoreAccess;
}

export class BackupPreviews implements Previews {
  readonly #disk: PreviewDisk;
  readonly #settings: AgentSettings;
  /** By ID, the oldest first. */
  readonly #previews = new Map<string, Preview>();

  constructor(disk: PreviewDisk, settings: AgentSettings) {
    this.#disk = disk;
    this.#settings = settings;
  }

  async previewLeases(
    { name, origin, reach, present }: PreviewOrder,
    signal: AbortSignal,
  ): Promise<LeaseSummary> {
    const settings = this.#settings;
    const input = { ...this.#disk.readAccess(origin), name, reach, present, settings };
    const presentMib = present === undefined ? 0 : estimateMemoryMib(statData(settings.member).bytes);
    const limits = { memoryMib: estimateFetchMemoryMib(reach) + presentMib };
    const id = randomBytes(16).toString("hex");
    this.#open(id, signal);
    const summary = await this.#run(id, (preview) =>
      runBackupJob("previewLeases", { ...input, workFolder: preview.workFolder }, preview.signal, limits),
    );
    await this.discard(id);
    return summary;
  }

  restorePrefix({ id, step }: PrefixOrder, signal: AbortSignal): Promise<KeySummary> {
    if (step.type === "fetch" && !this.#previews.has(id)) this.#open(id, signal);
    return this.#run(id, (preview) => this.#takeStep(step, preview));
  }

  async discard(id: string): Promise<void> {
    const preview = this.#previews.get(id);
    if (preview === undefined) return;
    this.#previews.delete(id);
    clearTimeout(preview.idleTimer);
    preview.end();
    await preview.lastJob;
    // Whatever cannot be removed now is removed at the agent's next start.
    await rm(preview.workFolder, { recursive: true, force: true }).catch(() => undefined);
  }

  #takeStep(step: PrefixStep, { workFolder, signal }: Preview): Promise<KeySummary> {
    const tableFile = join(workFolder, "keys.sqlite");
    if (step.type === "fetch") {
      const { name, origin, reach } = step.backup;
      const input = {
        ...this.#disk.readAccess(origin),
        name,
        reach,
        workFolder,
        tableFile,
        prefix: step.prefix,
      };
      return runBackupJob("fetchKeys", input, signal, { memoryMib: estimateFetchMemoryMib(reach) });
    }
    if (!existsSync(tableFile)) throw createGoneError();
    const input = { ...step, settings: this.#settings, tableFile };
    // A batch of small values may meet large ones in the cluster.
    const limits = { memoryMib: PIECES_MEMORY_MIB };
    return runJob(step.type === "compare" ? "compareKeys" : "writeKeys", input, signal, limits);
  }

  #open(id: string, stopping: AbortSignal): void {
    const [oldestId = ""] = this.#previews.keys();
    if (this.#previews.size >= PREVIEWS_MAX) void this.discard(oldestId);
    const workFolder = join(this.#disk.workFolder, `preview-${id}`);
    withDiskErrors("create a folder for the backup", () => makeDirectory(workFolder));
    const ended = new AbortController();
    this.#previews.set(id, {
      workFolder,
      signal: AbortSignal.any([stopping, ended.signal]),
      end: () => ended.abort(createGoneError()),
      lastJob: Promise.resolve(),
    });
  }

  /** Runs a job of the preview. If that fails, the preview is removed, because its files may be incomplete. */
  async #run<T>(id: string, work: (preview: Preview) => Promise<T>): Promise<T> {
    const preview = this.#previews.get(id);
    if (preview === undefined) throw createGoneError();
    const job = preview.lastJob.then(async () => {
      clearTimeout(preview.idleTimer);
      const result = await work(preview);
      preview.idleTimer = setTimeout(() => void this.discard(id), IDLE_MS).unref();
      return result;
    });
    preview.lastJob = job.catch(() => undefined);
    try {
      return await job;
    } catch (error) {
      await this.discard(id);
      throw error;
    }
  }
}

function createGoneError(): RefusedError {
  return new RefusedError(
    "not_restored",
    `the plan is gone, because the agent has restarted, other restores have begun, or ${IDLE_MS / 60_000} minutes have passed`,
  );
}
