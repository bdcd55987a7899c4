/**
 * Everything outside the agent's own logic. real-machine.ts implements it with a real machine, and the simulator with a
 * simulated one.
 */

import type { Logger } from "pino";
import type { InitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { Protection } from "#discovery-api/signed/protection.ts";
import type { ProgramVersion } from "#etcd-core/cluster/check-version.ts";
import type { AutoCompaction } from "#etcd-core/config/v3-config.ts";
import type { FoundedCluster } from "#etcd-core/members/founding.ts";
import type { AgentApi, PieceQuery } from "./rules/agent-api.ts";
import type { AgentState, NonceMark } from "./rules/agent-state.ts";
import type { KeySummary, LeaseSummary, PrefixOrder, PreviewOrder } from "./rules/backups/restored-keys.ts";
import type { Contact } from "./rules/contact.ts";
import type { RevocationGap } from "./rules/etcd-releases.ts";
import type {
  ClusterMembers,
  ListedBackup,
  MachineStatus,
  MemberExit,
  MemberIds,
  MemberStatus,
  StoredData,
} from "./rules/machine-status.ts";
import type { PeerProbeResult } from "./rules/machine-survey.ts";
import type { RunningCluster } from "./rules/membership/survey.ts";
import type { AppliedPieces, BackupOrigin, Carryover } from "./rules/recovery/recovery-request.ts";
import type { MaintenanceWindow } from "./rules/space.ts";

export interface Machine {
  /** Its `agentPort` may change, if the port could only be opened later. */
  readonly contact: Contact;
  readonly policy: JoinPolicy;
  readonly protection: Protection;
  /** 16 random hex digits, which are new for each process. */
  readonly instance: string;
  /** quorate's version. */
  readonly version: string;
  /** See `MachineStatus.settings`. */
  readonly settings: Readonly<Record<string, string>>;
  readonly logger: Logger;
  readonly disk: Disk;
  readonly previews: Previews;
  readonly member: MemberProgram;
  readonly agents: AgentNetwork;
  /** @throws UsageError or EnvironmentError for unusable credentials. */
  openMembers(askAgent: AskAgent, signal: AbortSignal): MemberNetwork;
  clock(signal: AbortSignal): Clock;
}

/** The flags of `quorate join` that decisions depend on. */
export interface JoinPolicy {
  readonly joinOnly: boolean;
  readonly rejoin: boolean;
  /** `--discovery-fallback wait` */
  readonly isSpare: boolean;
  /** etcd's `--proxy` */
  readonly isProxy: boolean;
  readonly replaceAfterMs: number;
  readonly takesBackups: boolean;
  /** `--backup-to none` */
  readonly declinesBackups: boolean;
  readonly managesSpace: boolean;
  /** Undefined if a routine defragmentation may begin at any time. */
  readonly maintenanceWindow?: MaintenanceWindow | undefined;
  /** `--exit-to-restart` */
  readonly exitsToRestart: boolean;
  /** The member's `--quota-backend-bytes`. Without a quota it is huge. */
  readonly quotaBytes: number;
  /** The member's `--auto-compaction-retention`. Undefined if it keeps all of its history. */
  readonly retention: AutoCompaction | undefined;
}

export interface Clock {
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** The time of day, in milliseconds since 1970. It may be wrong. */
  readonly date: () => number;
  /** Rejects with the signal's reason. */
  readonly sleep: (ms: number) => Promise<void>;
}

/** The program that the agent runs as its child: etcd, or `quorate node`. */
export interface MemberProgram {
  /**
   * Makes a trial start without data, so that the program checks its flags, certificates and ports.
   * @returns the program's version, if it reveals it.
   * @throws RefusedError flags, listen_failed
   */
  tryStart(signal: AbortSignal): Promise<ProgramVersion | undefined>;
  /**
   * Asks the installed program for its version, without using the data directory.
   * @returns undefined if the program does not say, or cannot be run.
   */
  readVersion(signal: AbortSignal): Promise<ProgramVersion | undefined>;
  /**
   * Listens on the stopped member's peer ports while `work` runs.
   * @returns undefined, without running `work`, if only the member can open those ports, for example in a container.
   */
  holdPeerPorts<T>(work: () => Promise<T>): Promise<T | undefined>;
  /**
   * Returns the environment variable that would send the program's calls to this peer through an HTTP proxy, if any.
   */
  findProxyVariable(peerUrl: string): string | undefined;
  /** Returns why this version of the program would accept a certificate that is in `--revoked`, if there is a reason. */
  findRevocationGap(version: ProgramVersion | undefined): RevocationGap | undefined;
  /** @throws EnvironmentError if the program cannot be run. */
  start(options: MemberStartOptions): Promise<MemberProcess>;
}

export interface MemberStartOptions {
  /** The values of `--initial-cluster-state` and `--initial-cluster`. Undefined for a member with data. */
  readonly initial?: { readonly type: "new" | "existing"; readonly cluster: InitialCluster } | undefined;
  /** Whether to start the member with `--quota-backend-bytes=-1` instead of its own quota. */
  readonly liftsQuota?: boolean;
}

export interface MemberProcess {
  /** Never rejects. */
  readonly exited: Promise<MemberExit>;
  /** Asks the member on this machine's own addresses, for about a second at most. Never rejects. */
  readStatus(): Promise<MemberStatus>;
  /** Hands over the leadership, and lets the member finish its requests. */
  shutDown(): Promise<MemberExit>;
  /** Stops the member within about a second. @throws EnvironmentError if some process still uses the data. */
  kill(): Promise<void>;
}

/**
 * A machine's data directory and backups. Methods throw EnvironmentError or RefusedError. The asynchronous ones run in
 * a child process, which the signal kills.
 */
export interface Disk {
  /** Returns the agent's stored state, or the empty state if there is none. */
  readState(): AgentState;
  /** Writes the agent's state durably and atomically, with one rename. */
  writeState(state: AgentState): void;
  /** Resolves once a small write has succeeded or failed. The agent keeps running meanwhile, even if the disk hangs. */
  awaitResponse(): Promise<void>;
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
  readIdentity(): (StoredData & MemberIds) | undefined;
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
    pieces?: PieceQuery,
  ): Promise<readonly ListedBackup[] | undefined>;
  /**
   * Downloads and checks a backup for `build`, and applies its pieces up to `reach`. The member may run.
   * @throws RefusedError backup_damaged; backup_missing if the pieces no longer get that far.
   */
  fetchBackup(
    name: string,
    origin: BackupOrigin | undefined,
    signal: AbortSignal,
    reach?: AppliedPieces,
  ): Promise<void>;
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

/** Opens backups beside the member, which may run. `AgentApi` describes the calls. */
export interface Previews {
  previewLeases(backup: PreviewOrder, signal: AbortSignal): Promise<LeaseSummary>;
  restorePrefix(order: PrefixOrder, signal: AbortSignal): Promise<KeySummary>;
  discard(id: string): Promise<void>;
}

export interface BuildOptions {
  /**
   * `data` without `folder` means the stopped member's data. `backup` means the backup that `fetchBackup` has
   * downloaded.
   */
  readonly source:
    | { readonly type: "data"; readonly folder?: string | undefined }
    | { readonly type: "backup" };
  /** Set if a backup is combined with the stopped member's users and leases. */
  readonly carryover?: Carryover | undefined;
  /** The new cluster, whose only member is this machine. */
  readonly cluster: FoundedCluster;
  /** The new cluster's first revision. The build fails unless that is above the source's. */
  readonly revision: number;
}

/** The other machines, as an agent or an operator's command reaches them. */
export interface AgentNetwork {
  /** Returns a client, but does not connect yet. @param address `HOST:PORT`, or the path of the local socket. */
  connect(address: string, signal: AbortSignal): AgentApi;
  /** Finds out what responds at a peer URL. Never rejects. */
  probePeer(url: string, signal: AbortSignal): Promise<PeerProbeResult>;
}

/**
 * Returns the status of the machine that has this member, or undefined if its agent does not respond. Never rejects.
 */
export type AskAgent = (
  member: Pick<ReportedMember, "id" | "peerUrls">,
) => Promise<MachineStatus | undefined>;

/** Calls the members directly, at their peer and client ports. */
export interface MemberNetwork {
  /** Returns the member list of each peer that responds. This needs no quorum and no login, so it is only a hint. */
  readMemberLists(urls: readonly string[]): Promise<readonly ClusterMembers[]>;
  /** Whether a member with this ID is running, according to its agent or its own metrics. */
  isServing(member: ReportedMember): Promise<boolean>;
  /** Connects without a certificate to see how the member's URLs are protected. A side that does not answer is absent. */
  observeProtection(member: ReportedMember): Promise<Partial<Protection>>;
  /** Returns a client, but does not connect yet. */
  openCluster(location: ClusterLocation): OpenCluster;
}

export interface ClusterLocation {
  readonly id: string;
  /** The peer URLs at which to look for the cluster. It is enough if one of them leads to a running member. */
  readonly peerUrls: readonly string[];
  /** Returns the newest peer URLs that this machine has heard of. */
  readonly listed?: () => Promise<readonly string[]>;
}

export interface OpenCluster extends RunningCluster {
  /** Whether `quorate leave` or a shrink has removed the member. */
  hasLeft(id: string): Promise<boolean>;
  close(): void;
}
