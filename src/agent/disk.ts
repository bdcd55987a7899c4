/** A machine's data directory and backups, as the agent uses them. */
import type { FoundedCluster } from "#etcd/members/founding.ts";
import type { AgentState } from "./rules/agent-state.ts";
import type { ListedBackup, StoredData } from "./rules/machine-status.ts";
import type { NonceMark } from "./rules/nonce-mark.ts";
import type { BackupOrigin } from "./rules/recovery/recovery-request.ts";

/** Methods throw EnvironmentError or RefusedError. The asynchronous ones run in a child process, which the signal kills. */
export interface Disk {
  /** Returns the agent's stored state, or the empty state if there is none. */
  readState(): AgentState;
  /** Writes the agent's state durably and atomically, with one rename. */
  writeState(state: AgentState): void;
  /** Returns the free space of the data directory's file system, or 0 if it is unknown. Never throws. */
  getFreeBytes(): number;
  /**
   * Returns the free space for `--wal-dir`, or undefined unless it is on another file system than the data directory.
   * Never throws.
   */
  getFreeWalBytes(): number | undefined;

  /**
   * Reads a stopped member's data. It checks the whole log, but only the head of the database. Returns undefined if
   * there is no data. If a file cannot be read, it returns only the IDs, or else sets `isUnreadable`. Never throws.
   */
  readData(): StoredData | undefined;
  /**
   * Reads only the IDs, which also works while the member runs. Returns undefined until there is a readable log. Never
   * throws.
   */
  readIdentity(): (StoredData & { readonly clusterId: string; readonly memberId: string }) | undefined;
  /**
   * Reads all of the data, and fills in `contents`. The member may be running, as long as it has no leader. Unreadable
   * data counts as damaged, with `isUnreadable`.
   */
  inspectData(signal: AbortSignal): Promise<StoredData | undefined>;
  /**
   * Inspects every `aside-…` folder in the same way. Each folder is read only once, so later calls are cheap.
   */
  inspectAside(signal: AbortSignal): Promise<readonly StoredData[]>;
  /**
   * Makes sure that a machine can store data before it changes the cluster. It forgets that the machine was a proxy,
   * and removes a founder's log that was never used.
   */
  prepareToJoin(): void;
  /**
   * Checks that `moveAside` and `install` would work, and that a new member could create its log. It moves no data, so
   * the member may run.
   */
  tryMoves(signal: AbortSignal): Promise<void>;
  /** Moves the member's data to an `aside-…` folder, and logs where it is now. */
  moveAside(reason: string): void;
  readonly mark: NonceMark;

  /**
   * Lists the backups, newest first, and fails after a few seconds without progress. Returns undefined if there is no
   * backup location.
   */
  listBackups(
    origin: BackupOrigin | undefined,
    signal: AbortSignal,
  ): Promise<readonly ListedBackup[] | undefined>;
  /** Downloads and checks a backup for `build`. The member may run. @throws RefusedError backup_damaged */
  fetchBackup(name: string, origin: BackupOrigin | undefined, signal: AbortSignal): Promise<void>;
  /**
   * Backs up the stopped member's data to `--backup-to`, including every entry of its log. It does not delete older
   * backups.
   * @returns the backup's name.
   */
  backUpStopped(
    committed: Pick<ListedBackup, "generation" | "revision">,
    signal: AbortSignal,
  ): Promise<string>;
  /**
   * Durably stages the data of a new cluster beside the member's, which it does not change. The new data has every
   * entry of the source's log, committed or not. @returns the `leftIds` of the new data.
   */
  build(options: BuildOptions, signal: AbortSignal): Promise<readonly string[]>;
  /**
   * Moves the member's data aside, and puts the staged data in its place. If it is called again after a crash, it
   * finishes whatever is left.
   */
  install(): void;
  /** Removes a fetched backup and staged data. */
  discard(): void;
}

export interface BuildOptions {
  /**
   * `data` without `folder` means the stopped member's data. `backup` means the backup that `fetchBackup` has
   * downloaded.
   */
  readonly source:
    | { readonly type: "data"; readonly folder?: string | undefined }
    | { readonly type: "backup" };
  /** The new cluster, whose only member is this machine. */
  readonly cluster: FoundedCluster;
  /** The new cluster's first revision. The build fails unless that is above the source's. */
  readonly revision: number;
}
