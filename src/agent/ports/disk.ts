/** A machine's data directory and backups, as the agent uses them. */
import type { FoundedCluster } from "#etcd/members/founding.ts";
import type { AgentState } from "../rules/agent-state.ts";
import type { ListedBackup, StoredData } from "../rules/machine-status.ts";
import type { BackupOrigin } from "../rules/recovery-request.ts";
import type { NonceMark } from "./nonce-mark.ts";

/** Methods throw EnvironmentError or RefusedError. The asynchronous ones run in a child process, which the signal kills. */
export interface Disk {
  /** Returns the empty state if none is stored. */
  readState(): AgentState;
  /** Durable and atomic: one rename. */
  writeState(state: AgentState): void;
  /** Never throws, and returns 0 if the space is unknown. */
  freeBytes(): number;
  /** Never throws, and returns undefined unless `--wal-dir` is on another file system than the data directory. */
  freeWalBytes(): number | undefined;

  /** Checks the whole log of a stopped member, but only the head of its database. @returns undefined without data. */
  readData(): StoredData | undefined;
  /** Reads only the IDs, also while the member runs. Never throws. @returns undefined until there is a readable log. */
  readIdentity(): (StoredData & { readonly clusterId: string; readonly memberId: string }) | undefined;
  /** Reads everything, and fills in `contents`. The member may run, as long as it has no leader. */
  inspectData(signal: AbortSignal): Promise<StoredData | undefined>;
  /** The same for every `aside-…` folder. Each is read only once, so later calls are cheap. Unreadable data counts as damaged. */
  inspectAside(signal: AbortSignal): Promise<readonly StoredData[]>;
  /** Makes sure that a machine can store data before it changes the cluster, and forgets that it was a proxy. */
  prepareToJoin(): void;
  /** Leaves the machine without data, and logs where the data is now. */
  moveAside(reason: string): void;
  readonly mark: NonceMark;

  /** Gives up after some seconds. @returns the newest first, or undefined without a location. */
  listBackups(
    origin: BackupOrigin | undefined,
    signal: AbortSignal,
  ): Promise<readonly ListedBackup[] | undefined>;
  /** Downloads and checks a backup for `build`. The member may run. @throws RefusedError backup_damaged */
  fetchBackup(name: string, origin: BackupOrigin | undefined, signal: AbortSignal): Promise<void>;
  /** Stores the stopped member's data in `--backup-to`, with every entry of its log. It removes no older backup. @returns the name. */
  backUpStopped(
    committed: Pick<ListedBackup, "generation" | "revision">,
    signal: AbortSignal,
  ): Promise<string>;
  /**
   * Durably stages the data of a new cluster beside the member's, which it does not change. The new data has every
   * entry of the source's log, committed or not. @returns the `leftIds` of the new data.
   */
  build(options: BuildOptions, signal: AbortSignal): Promise<readonly string[]>;
  /** Moves the member's data aside, and puts the staged data in its place. After a crash it continues, or does nothing. */
  install(): void;
  /** Removes a fetched backup and staged data. */
  discard(): void;
}

export interface BuildOptions {
  /** Without `folder`, `data` means the stopped member's. `backup` means the one that was fetched. */
  readonly source:
    | { readonly type: "data"; readonly folder?: string | undefined }
    | { readonly type: "backup" };
  /** It has one member, which is this machine. */
  readonly cluster: FoundedCluster;
  /** The new cluster's first revision. The build fails unless that is above the source's. */
  readonly revision: number;
}
