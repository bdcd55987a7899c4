/** The program that the agent runs as its child: etcd, or `quorate node`. */
import type { InitialCluster } from "#client/registration/initial-cluster.ts";
import type { MemberExit, MemberStatus } from "./rules/machine-status.ts";
import type { ProgramVersion } from "./rules/membership/check-version.ts";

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
