/** The program that the agent runs as its child: etcd, or `quorate node`. */
import type { InitialCluster } from "#client/registration/initial-cluster.ts";
import type { MemberStatus } from "../rules/machine-status.ts";
import type { ProgramVersion } from "../rules/turnover/check-version.ts";

export interface MemberProgram {
  /**
   * Lets the program check its flags, certificates and ports, without data.
   * @returns its version, if it tells it. @throws RefusedError flags, listen_failed
   */
  tryStart(signal: AbortSignal): Promise<ProgramVersion | undefined>;
  /**
   * Answers at the stopped member's peer ports while `work` runs.
   * @returns undefined, without running it, if only the member can open them, as in a container.
   */
  holdPeerPorts<T>(work: () => Promise<T>): Promise<T | undefined>;
  /** The variable that would send the program's calls to this peer through an HTTP proxy. */
  findProxyVariable(peerUrl: string): string | undefined;
  /** @throws EnvironmentError if the program cannot be run. */
  start(options: StartOptions): Promise<MemberProcess>;
}

export interface StartOptions {
  /** The values of `--initial-cluster-state` and `--initial-cluster`. Undefined for a member with data. */
  readonly initial?: { readonly type: "new" | "existing"; readonly cluster: InitialCluster } | undefined;
  /** Keeps the end of the member's log for `MemberExit.log`, and still passes all of it on. */
  readonly keepsLog?: boolean;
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

export interface MemberExit {
  /** The code for the agent to exit with: 0 after a clean shutdown, and 128 plus the number of any other signal. */
  readonly code: number;
  readonly log: string;
}
