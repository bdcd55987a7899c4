/**
 * Everything outside the agent's own logic. real-machine.ts implements it with a real machine, and the simulator with a
 * simulated one.
 */

import type { AutoCompaction } from "#etcd/config/v3-config.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { Protection } from "#wire/signed/protection.ts";
import type { Disk } from "./disk.ts";
import type { MemberProgram } from "./member-program.ts";
import type { AgentNetwork, AskAgent, MemberNetwork } from "./network.ts";
import type { Contact } from "./rules/contact.ts";

export interface Machine {
  /** Its `agentPort` may change, if the port could only be opened later. */
  readonly contact: Contact;
  readonly policy: JoinPolicy;
  readonly protection: Protection;
  /** 16 random hex digits, which are new for each process. */
  readonly instance: string;
  /** quorate's version. */
  readonly version: string;
  readonly logger: Logger;
  readonly disk: Disk;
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
