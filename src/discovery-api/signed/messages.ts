/** The messages that the holders of a token's secret sign. Pure. */
import type { MemberHealthWord } from "../health/member-health.ts";
import type { Protection } from "./protection.ts";

/** A signed token has 48 hex digits, so nobody can create an open token of the same name. */
export const SIGNED_TOKEN = /^[0-9a-f]{48}$/;

/**
 * Shortens a token. The result is enough to tell two clusters or two secrets apart, but not to find the token's page.
 */
export function abbreviateToken(token: string): string {
  return token.slice(0, 12);
}

/** If two clocks differ by more than this, one of them is considered wrong. */
export const CLOCK_SKEW_MAX_MS = 600_000;

/** The response header that holds the value for `Recipient.challenge`. */
export const CHALLENGE_HEADER = "x-quorate-challenge";

/**
 * Binds a message to one service and to the token's current incarnation there, so that it cannot be replayed at another
 * service, or after the token has been created again.
 */
export interface Recipient {
  /** The origin that the signer sent the message to. No service can influence it. */
  readonly origin: string;
  /** A value that the service chose, which is the same under all of its host names. Empty if the service gave none. */
  readonly challenge: string;
}

interface Signed {
  readonly token: string;
  /** Milliseconds since 1970, by the service's clock for a report or an announcement, and otherwise by the signer's. */
  readonly time: number;
  /** The service rejects a new message without it, but a stored one may lack it. */
  readonly to?: Recipient | undefined;
}

/** A token's settings. Every report repeats them, so that the token can be created again from a report. */
export interface SignedTokenSettings {
  /** The wanted number of voting members. */
  readonly size: number;
  readonly label?: string | undefined;
  /** A custom DNS domain for the cluster. */
  readonly domain?: string | undefined;
  readonly clientPort?: number | undefined;
  readonly srvName?: string | undefined;
}

/** Creates a token, and allows `size` machines to found its cluster from `time` until `foundUntil`. */
export interface Descriptor extends Signed, SignedTokenSettings {
  readonly purpose: "descriptor";
  /** The end of the founding window, in milliseconds since 1970. */
  readonly foundUntil: number;
}

/** A machine's request to be a founder. */
export interface SignedRegistration extends Signed {
  readonly purpose: "registration";
  readonly name: string;
  readonly peerUrls: readonly string[];
  /**
   * 32 random hex digits that the machine keeps on its disk. They distinguish it from an earlier machine with the same
   * address.
   */
  readonly nonce: string;
  /** The nonces of the earlier disks that have held this founder's slot, up to `REPLACED_MAX`. */
  readonly replaces?: readonly string[] | undefined;
  /** How many of the other founders this machine has just reached. Without it, the service assumes all of them. */
  readonly reached?: number | undefined;
  readonly agentPort?: number | undefined;
  readonly protection?: Protection | undefined;
}

export interface ReportedMember {
  /** Lower-case hex, as etcd prints it. */
  readonly id: string;
  /** Empty for a member that was added and has not started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** Empty until the member has started. A report only has the first `REPORTED_URLS_MAX`. */
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
  /** The port of the member's agent, on the hosts of its peer URLs. Absent until that agent has answered. */
  readonly agentPort?: number | undefined;
}

/** A public service accepts this many peer URLs for a member, and as many client URLs. */
export const REPORTED_URLS_MAX = 4;

export const MEMBER_STATES = ["up", "no-leader", "unreachable"] as const;

/** The optional fields are absent if the member does not reveal them. */
export interface MemberHealth {
  readonly id: string;
  /** A coarser form of `condition`, which decides whether the member stays in DNS. */
  readonly state: (typeof MEMBER_STATES)[number];
  /** Absent if nothing is known except that the member's peer port answers. */
  readonly condition?: MemberHealthWord | undefined;
  /** The last error of a failed member. Anybody with the token's URL can read it. */
  readonly error?: string | undefined;
  /** The member keeps crashing, although it may serve at this moment. */
  readonly isCrashing?: boolean | undefined;
  /** The member answers, but its agent does not. */
  readonly isAgentSilent?: boolean | undefined;
  /** As reported by the member's agent. */
  readonly protection?: Protection | undefined;
  readonly version?: string | undefined;
  readonly dbBytes?: number | undefined;
  /** The validity of the member's certificate that expires first, in milliseconds since 1970. */
  readonly certificate?: { readonly from: number; readonly until: number } | undefined;
}

/** An alarm that a member has raised. That member may have been removed since. */
export interface ReportedAlarm {
  readonly member: string;
  /** `NOSPACE` or `CORRUPT`. */
  readonly type: string;
}

/** `on`: a member has a `--backup-to`. `declined`: none has, and one says `none`. `unset`: none has that flag at all. */
export const BACKUP_SETTINGS = ["on", "declined", "unset"] as const;

/** One member's check of all members. A report from an operator's command repeats the last one unchanged. */
export interface Health {
  /** The time of the check, in milliseconds since 1970. */
  readonly time: number;
  /** The ID of the member that made the check. */
  readonly by: string;
  /** If false, the report repeats the member list of the previous report. */
  readonly hasQuorum: boolean;
  readonly leader?: string | undefined;
  /** A member that has not started is absent. */
  readonly members: readonly MemberHealth[];
  readonly alarms: readonly ReportedAlarm[];
  /** Why a new machine with this member's settings could not replace a member. */
  readonly healingFault?: string | undefined;
  /** Says on which members the backups have failed, are overdue or have been switched off. */
  readonly backupFault?: string | undefined;
  /** Absent if the agents that have answered do not tell. */
  readonly backups?: (typeof BACKUP_SETTINGS)[number] | undefined;
}

/** The state of a running cluster. A resize is a report with another size. */
export interface Report extends Signed, SignedTokenSettings {
  readonly purpose: "report";
  /** Lower-case hex. */
  readonly clusterId: string;
  /** Starts at 1, and rises when the token moves to another cluster, as after a restore. */
  readonly generation: number;
  /** Starts at 1, and rises with every report of a generation. */
  readonly sequence: number;
  /** The time of the last resize, which every later report repeats. */
  readonly resizedAt?: number | undefined;
  /** The IDs of the clusters that recoveries have replaced. It is only a hint, which a later recovery inherits. */
  readonly replaces?: readonly string[] | undefined;
  /**
   * If this token was created to replace another token's secret, the `abbreviateToken` form of that token. Every later
   * report repeats it.
   */
  readonly succeeds?: string | undefined;
  readonly members: readonly ReportedMember[];
  /** When the newest good backup was taken, in milliseconds since 1970. */
  readonly lastBackup?: number | undefined;
  /** Absent until a member of this cluster has reported. */
  readonly health?: Health | undefined;
}

/** A report names at most this many replaced clusters, and drops the oldest. */
export const REPLACED_MAX = 16;

/** `resolved` withdraws the machine's announcement. */
export const ANNOUNCEMENT_KINDS = [
  "waiting",
  "no-quorum",
  "other-cluster",
  "split",
  "cannot-report",
  "lost-writes",
  "resolved",
] as const;

/** The service drops an announcement after this long, so a machine has to repeat it for as long as it applies. */
export const ANNOUNCEMENT_TTL_MS = 300_000;

/** The most announcements that any token can have. A small cluster's token has room for fewer. */
export const ANNOUNCEMENTS_MAX = 34;

/**
 * Tells others a machine's address and its problem, because the report may not list that machine. An announcement never
 * makes another machine stop.
 */
export interface Announcement extends Signed {
  readonly purpose: "announcement";
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly agentPort?: number | undefined;
  /**
   * `other-cluster` means that the token's report describes a different cluster than this member's. `split` means the
   * same, and that this member's cluster also has a leader.
   */
  readonly kind: (typeof ANNOUNCEMENT_KINDS)[number];
  /** Anybody with the token's URL can read it. */
  readonly reason: string;
}

/**
 * Whether an announcement is neither resolved nor expired.
 * @param now The service's clock, in milliseconds since 1970.
 */
export function isLive({ kind, time }: Announcement, now: number): boolean {
  return kind !== "resolved" && now < time + ANNOUNCEMENT_TTL_MS;
}

/** Deletes the token. */
export interface Deletion extends Signed {
  readonly purpose: "deletion";
}

export type SignedMessage = Descriptor | SignedRegistration | Report | Deletion | Announcement;
export type Purpose = SignedMessage["purpose"];
export type MessageByPurpose<P extends Purpose> = Extract<SignedMessage, { purpose: P }>;

/** A message as it is sent and stored. */
export interface Envelope {
  /** The Ed25519 public key, as 64 hex digits. */
  readonly key: string;
  /** The message as JSON. The signature covers this exact text. */
  readonly message: string;
  /** 128 hex digits. */
  readonly signature: string;
}

/** The response to `GET` and `POST /TOKEN?signed`. A token that a report has created has no descriptor. */
export interface SignedState {
  readonly descriptor?: Envelope | undefined;
  /** At most the descriptor's size, in the order of their arrival. */
  readonly registrations: readonly Envelope[];
  readonly report?: Envelope | undefined;
  /** Each machine's newest announcement. */
  readonly announcements?: readonly Envelope[] | undefined;
  /** Asks for a report although nothing has changed, because the token would otherwise expire. */
  readonly reportDue?: boolean | undefined;
}

/**
 * Whether `report` is newer than `other`. It compares generations and sequence numbers, so it does not depend on any
 * clock.
 */
export function isNewerReport(report: Report, other: Report | undefined): boolean {
  return (
    other === undefined || (report.generation - other.generation || report.sequence - other.sequence) > 0
  );
}

/** Whether two member lists are equal, regardless of their order. */
export function hasSameMembers(a: readonly ReportedMember[], b: readonly ReportedMember[]): boolean {
  const others = new Set(b.map(toFingerprint));
  return a.length === b.length && a.every((member) => others.has(toFingerprint(member)));
}

function toFingerprint({ id, name, peerUrls, clientUrls, isLearner, agentPort }: ReportedMember): string {
  return JSON.stringify([id, name, peerUrls, clientUrls, isLearner, agentPort]);
}

/** The prefix of the DNS label that is derived from a token's hash. */
export const HASHED_LABEL_PREFIX = "dns";
