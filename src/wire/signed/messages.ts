/** The messages that the holders of a token's secret sign. Pure. */

/** A signed token has 48 hex digits, so nobody can create an open token of the same name. */
export const SIGNED_TOKEN = /^[0-9a-f]{48}$/;

/** Two clocks that differ by more than this are not both right. */
export const CLOCK_SKEW_MAX_MS = 600_000;

interface Signed {
  readonly token: string;
  /** The signer's clock, in milliseconds since 1970. */
  readonly time: number;
}

/** A report repeats these settings, so that it can create the token again. */
export interface TokenSettings {
  /** The wanted number of voting members. */
  readonly size: number;
  readonly label?: string | undefined;
  /** A DNS domain of the cluster's own. */
  readonly domain?: string | undefined;
  readonly clientPort?: number | undefined;
  readonly srvName?: string | undefined;
}

/** Creates a token, and allows `size` machines to found its cluster from `time` until `foundUntil`. */
export interface Descriptor extends Signed, TokenSettings {
  readonly purpose: "descriptor";
  /** The end of the founding window, in milliseconds since 1970. */
  readonly foundUntil: number;
}

/** A machine's offer to be a founder. */
export interface SignedRegistration extends Signed {
  readonly purpose: "registration";
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** 32 random hex digits that the machine keeps on its disk. They tell it from an earlier machine at its address. */
  readonly nonce: string;
}

export interface ReportedMember {
  /** Lower-case hex, as etcd prints it. */
  readonly id: string;
  /** Empty for a member that was added and has not started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** Empty until the member has started. */
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export const MEMBER_STATES = ["up", "no-leader", "unreachable"] as const;

/** The optional fields are absent if the member does not reveal them. */
export interface MemberHealth {
  readonly id: string;
  readonly state: (typeof MEMBER_STATES)[number];
  readonly version?: string | undefined;
  readonly dbBytes?: number | undefined;
  /** The validity of the member's certificate that expires first, in milliseconds since 1970. */
  readonly certificate?: { readonly from: number; readonly until: number } | undefined;
}

/** `member` may have been removed since it raised the alarm. */
export interface ReportedAlarm {
  readonly member: string;
  /** `NOSPACE` or `CORRUPT`. */
  readonly type: string;
}

/** One member's check of all members. A report from an operator's command repeats the last one unchanged. */
export interface Health {
  /** The time of the check, in milliseconds since 1970. */
  readonly time: number;
  /** The ID of the member that made the check. */
  readonly by: string;
  /** If false, the report's members are those of the report before. */
  readonly hasQuorum: boolean;
  readonly leader?: string | undefined;
  /** A member that has not started is absent. */
  readonly members: readonly MemberHealth[];
  readonly alarms: readonly ReportedAlarm[];
  /** Why a new machine with this member's settings could not replace a member. */
  readonly healingFault?: string | undefined;
}

/** The times are in milliseconds since 1970. */
export interface BackupState {
  /** When the newest good backup was taken. */
  readonly lastBackup?: number | undefined;
  /** Absent once a later backup has succeeded. */
  readonly backupFailure?: { readonly time: number; readonly reason: string } | undefined;
}

/** The state of a running cluster. A resize is a report with another size. */
export interface Report extends Signed, TokenSettings, BackupState {
  readonly purpose: "report";
  /** Lower-case hex. */
  readonly clusterId: string;
  /** Starts at 1, and rises when the token moves to another cluster, as after a restore. */
  readonly generation: number;
  /** Starts at 1, and rises with every report of a generation. */
  readonly sequence: number;
  /** The time of the last resize, which every later report repeats. */
  readonly resizedAt?: number | undefined;
  /** The IDs of the clusters that recoveries have replaced, which every later report repeats. Their members must stop. */
  readonly replaces?: readonly string[] | undefined;
  readonly members: readonly ReportedMember[];
  /** Absent until a member of this cluster has reported. */
  readonly health?: Health | undefined;
}

/** `quorate recover` asks every machine for an offer (docs/internals/recovery.md). */
export interface RollCall extends Signed {
  readonly purpose: "rollCall";
}

/** Data that a new cluster could start from. */
export interface RecoverySource {
  readonly revision: number;
  /** The last applied log entry of a member's data, or 0 for a backup. Users and leases change without a revision. */
  readonly index: number;
  /** When the backup was taken, in milliseconds since 1970. Undefined for a member's data. */
  readonly backupAt?: number | undefined;
}

/** A machine's answer to a roll call. */
export interface Offer extends Signed {
  readonly purpose: "offer";
  /** The time of the roll call. */
  readonly call: number;
  /** The member's ID, or a random one that lasts as long as the process of a machine without data. */
  readonly machine: string;
  readonly name: string;
  /** The cluster of the machine's data. */
  readonly clusterId?: string | undefined;
  /** The IDs of the voters, as the machine's running member lists them. The last report may be older than that list. */
  readonly voters?: readonly string[] | undefined;
  /** The newest generation that the machine knows, or 0. */
  readonly generation: number;
  /** `quorum`: it reaches a majority. `searching`: it checks its backups. `failed`: it has given up an order. */
  readonly state: (typeof OFFER_STATES)[number];
  readonly source?: RecoverySource | undefined;
  readonly problem?: string | undefined;
}

export const OFFER_STATES = ["quorum", "searching", "ready", "restoring", "failed"] as const;

/** Allows one machine to start a new cluster from its source. Nothing changes until it has reported that cluster. */
export interface RecoveryOrder extends Signed {
  readonly purpose: "order";
  /** The time of the roll call that the operator has seen the answers to. */
  readonly call: number;
  readonly machine: string;
  readonly generation: number;
  /** The revision that the operator has accepted. The source must not be older. */
  readonly revision: number;
  /** The clusters whose members have answered. */
  readonly replaces: readonly string[];
}

export type RecoveryMessage = RollCall | Offer | RecoveryOrder;

/** The service keeps at most this many messages of a recovery, and refuses further offers. */
export const RECOVERY_MESSAGES_MAX = 32;
/** A report names at most this many replaced clusters, and drops the oldest. */
export const REPLACED_MAX = 16;
/** A service that holds back a roll call or an order cannot use it after this long. */
export const RECOVERY_VALID_MS = 1_800_000;

/** @param date The time of day, in milliseconds since 1970. */
export function isValidAt({ time }: RecoveryMessage, date: number): boolean {
  return date >= time - CLOCK_SKEW_MAX_MS && date <= time + RECOVERY_VALID_MS;
}

/** Deletes the token. */
export interface Deletion extends Signed {
  readonly purpose: "deletion";
}

export type Message = Descriptor | SignedRegistration | Report | Deletion | RecoveryMessage;
export type Purpose = Message["purpose"];
export type MessageOf<P extends Purpose> = Extract<Message, { purpose: P }>;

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
  /** The newest roll call, the newest order, and each machine's newest offer. */
  readonly recovery?: readonly Envelope[] | undefined;
  /** Asks for a report although nothing has changed, because the token would otherwise expire. */
  readonly reportDue?: boolean | undefined;
}

/** Orders reports without a clock. */
export function isNewer(report: Report, other: Report | undefined): boolean {
  return (
    other === undefined || (report.generation - other.generation || report.sequence - other.sequence) > 0
  );
}

/** Ignores the order of the members. */
export function sameMembers(a: readonly ReportedMember[], b: readonly ReportedMember[]): boolean {
  const others = new Set(b.map(fingerprint));
  return a.length === b.length && a.every((member) => others.has(fingerprint(member)));
}

function fingerprint({ id, name, peerUrls, clientUrls, isLearner }: ReportedMember): string {
  return JSON.stringify([id, name, peerUrls, clientUrls, isLearner]);
}
