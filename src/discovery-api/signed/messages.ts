/** The messages that the holders of a token's secret sign. Their types are inferred from their schemas. Pure. */
import * as v from "valibot";
import { defineInteger, defineObject, type InferReadonly, type Schema } from "#lib/schema.ts";
import { MEMBER_HEALTHS } from "../health/member-health.ts";
import { REPLACED_MAX, SIGNED_TOKEN } from "../messages/protocol.ts";
import { PROTECTION_LEVELS, type Protection } from "./protection.ts";

/** The response header that holds the value for the `challenge` of a message's recipient. */
export const CHALLENGE_HEADER = "x-quorate-challenge";

/** A public service accepts this many peer URLs for a member, and as many client URLs. */
export const REPORTED_URLS_MAX = 4;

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

/** A message with more members, URLs per member, or characters in a name or URL is rejected. */
const MEMBERS_MAX = 256;
const URLS_MAX = 16;
export const TEXT_LENGTH_MAX = 300;
/** The last time that a Date can hold. */
const TIME_MAX = 8.64e15;

const ID = defineText(/^[0-9a-f]{1,16}$/, "1 to 16 lower-case hex digits");
const PRINTABLE = defineText(/^\P{C}*$/u, `at most ${TEXT_LENGTH_MAX} printable characters`);
const URL_TEXT = defineText(/^https?:\/\/[^\p{C}\s,/?#@]+:\d{1,5}$/u, "a URL such as http://10.0.1.10:2380");
const TIME = defineNumber(0, TIME_MAX);
const PORT = defineNumber(1, 65_535);
const NONCE = defineText(/^[0-9a-f]{32}$/, "32 lower-case hex digits");
const BOOLEAN = v.boolean("true or false");

const LEVELS = { peer: defineChoice(PROTECTION_LEVELS), client: defineChoice(PROTECTION_LEVELS) };
const PROTECTION = defineObject<Protection>({
  ...LEVELS,
  remote: v.optional(v.object(LEVELS)),
  allowsLess: v.optional(BOOLEAN),
});

const MEMBER = v.object({
  /** Lower-case hex, as etcd prints it. */
  id: ID,
  /** Empty for a member that was added and has not started. */
  name: PRINTABLE,
  peerUrls: defineList(URL_TEXT, 1, URLS_MAX),
  /** Empty until the member has started. A report only has the first `REPORTED_URLS_MAX`. */
  clientUrls: defineList(URL_TEXT, 0, URLS_MAX),
  isLearner: BOOLEAN,
  /** The port of the member's agent, on the hosts of its peer URLs. Absent until that agent has answered. */
  agentPort: v.optional(PORT),
});

const MEMBERS = v.pipe(
  defineList(MEMBER, 1, MEMBERS_MAX),
  v.check(
    (members) => new Set(members.map(({ id }) => id)).size === members.length,
    "a different id for each member",
  ),
  v.check((members) => members.some(({ isLearner }) => !isLearner), "at least one voting member"),
);

/** The optional fields are absent if the member does not reveal them. */
const MEMBER_HEALTH = v.object({
  id: ID,
  /** A coarser form of `condition`, which decides whether the member stays in DNS. */
  state: defineChoice(["up", "no-leader", "unreachable"]),
  /** Absent if nothing is known except that the member's peer port answers. */
  condition: v.optional(defineChoice(MEMBER_HEALTHS)),
  /** The last error of a failed member. Anybody with the token's URL can read it. */
  error: v.optional(PRINTABLE),
  /** The member keeps crashing, although it may serve at this moment. */
  isCrashing: v.optional(BOOLEAN),
  /** The member answers, but its agent does not. */
  isAgentSilent: v.optional(BOOLEAN),
  /** As reported by the member's agent. */
  protection: v.optional(PROTECTION),
  version: v.optional(defineText(/^[\w.+-]{1,32}$/, "a version such as 3.5.16")),
  dbBytes: v.optional(defineNumber(0)),
  /** The validity of the member's certificate that expires first, in milliseconds since 1970. */
  certificate: v.optional(v.object({ from: TIME, until: TIME })),
});

/** An alarm that a member has raised. That member may have been removed since. */
const ALARM = v.object({
  member: ID,
  /** `NOSPACE` or `CORRUPT`. */
  type: defineText(/^[A-Z]{1,16}$/, "a word such as NOSPACE"),
});

/** `on`: a member has a `--backup-to`. `declined`: none has, and one says `none`. `unset`: none has that flag at all. */
const BACKUP_SETTINGS = ["on", "declined", "unset"] as const;

/** One member's check of all members. A report from an operator's command repeats the last one unchanged. */
const HEALTH = v.object({
  /** The time of the check, in milliseconds since 1970. */
  time: TIME,
  /** The ID of the member that made the check. */
  by: ID,
  /** If false, the report repeats the member list of the previous report. */
  hasQuorum: BOOLEAN,
  leader: v.optional(ID),
  /** A member that has not started is absent. */
  members: defineList(MEMBER_HEALTH, 0, MEMBERS_MAX),
  alarms: defineList(ALARM, 0, MEMBERS_MAX),
  /** Why a new machine with this member's settings could not replace a member. */
  healingFault: v.optional(PRINTABLE),
  /** Says on which members the backups have failed, are overdue or have been switched off. */
  backupFault: v.optional(PRINTABLE),
  /** Absent if the agents that have answered do not tell. */
  backups: v.optional(defineChoice(BACKUP_SETTINGS)),
});

/**
 * Binds a message to one service and to the token's current incarnation there, so that it cannot be replayed at another
 * service, or after the token has been created again.
 */
const RECIPIENT = v.object({
  /** The origin that the signer sent the message to. No service can influence it. */
  origin: PRINTABLE,
  /** A value that the service chose, which is the same under all of its host names. Empty if the service gave none. */
  challenge: PRINTABLE,
});

const SIGNED = {
  token: defineText(SIGNED_TOKEN, "48 lower-case hex digits"),
  /** Milliseconds since 1970, by the service's clock for a report or an announcement, and otherwise by the signer's. */
  time: TIME,
  /** The service rejects a new message without it, but a stored one may lack it. */
  to: v.optional(RECIPIENT),
};

/** A token's settings. Every report repeats them, so that the token can be created again from a report. */
const SETTINGS = v.object({
  /** The wanted number of voting members. */
  size: defineNumber(1),
  label: v.optional(PRINTABLE),
  /** A custom DNS domain for the cluster. */
  domain: v.optional(PRINTABLE),
  clientPort: v.optional(PORT),
  srvName: v.optional(PRINTABLE),
});

/** Creates a token, and allows `size` machines to found its cluster from `time` until `foundUntil`. */
const DESCRIPTOR = v.object({
  ...SIGNED,
  ...SETTINGS.entries,
  /** The end of the founding window, in milliseconds since 1970. */
  foundUntil: TIME,
});

/** A machine's request to be a founder. */
const REGISTRATION = v.object({
  ...SIGNED,
  name: defineText(/^[^\p{C}=,]+$/u, 'a name without "=" or ","'),
  peerUrls: defineList(URL_TEXT, 1, URLS_MAX),
  agentPort: v.optional(PORT),
  protection: v.optional(PROTECTION),
  /**
   * 32 random hex digits that the machine keeps on its disk. They distinguish it from an earlier machine with the same
   * address.
   */
  nonce: NONCE,
  /** The nonces of the earlier disks that have held this founder's slot, up to `REPLACED_MAX`. */
  replaces: v.optional(defineList(NONCE, 0, REPLACED_MAX)),
  /** How many of the other founders this machine has just reached. Without it, the service assumes all of them. */
  reached: v.optional(defineNumber(0, MEMBERS_MAX)),
});

/** The state of a running cluster. A resize is a report with another size. */
const REPORT = v.object({
  ...SIGNED,
  ...SETTINGS.entries,
  /** Lower-case hex. */
  clusterId: ID,
  /** Starts at 1, and rises when the token moves to another cluster, as after a restore. */
  generation: defineNumber(1),
  /** Starts at 1, and rises with every report of a generation. */
  sequence: defineNumber(1),
  /** The time of the last resize, which every later report repeats. */
  resizedAt: v.optional(TIME),
  /** The IDs of the clusters that recoveries have replaced. It is only a hint, which a later recovery inherits. */
  replaces: v.optional(defineList(ID, 0, REPLACED_MAX)),
  /**
   * If this token was created to replace another token's secret, the `abbreviateToken` form of that token. Every later
   * report repeats it.
   */
  succeeds: v.optional(ID),
  members: MEMBERS,
  /** Absent until a member of this cluster has reported. */
  health: v.optional(HEALTH),
  /** When the newest good backup was taken, in milliseconds since 1970. */
  lastBackup: v.optional(TIME),
});

/**
 * Tells others a machine's address and its problem, because the report may not list that machine. An announcement never
 * makes another machine stop.
 */
const ANNOUNCEMENT = v.object({
  ...SIGNED,
  name: PRINTABLE,
  peerUrls: defineList(URL_TEXT, 1, URLS_MAX),
  agentPort: v.optional(PORT),
  /**
   * `other-cluster` means that the token's report describes a different cluster than this member's. `split` means the
   * same, and that this member's cluster also has a leader.
   */
  kind: defineChoice(ANNOUNCEMENT_KINDS),
  /** Anybody with the token's URL can read it. */
  reason: PRINTABLE,
});

/** The fields of a message, by its `purpose`. */
export const MESSAGE_FIELDS = {
  descriptor: DESCRIPTOR,
  registration: REGISTRATION,
  report: REPORT,
  /** Deletes the token. */
  deletion: v.object(SIGNED),
  announcement: ANNOUNCEMENT,
};

export type Purpose = keyof typeof MESSAGE_FIELDS;
type Message<P extends Purpose> = { readonly purpose: P } & InferReadonly<(typeof MESSAGE_FIELDS)[P]>;

export type Descriptor = Message<"descriptor">;
export type SignedRegistration = Message<"registration">;
export type Report = Message<"report">;
export type Deletion = Message<"deletion">;
export type Announcement = Message<"announcement">;
export type SignedMessage = Descriptor | SignedRegistration | Report | Deletion | Announcement;
export type MessageByPurpose<P extends Purpose> = Extract<SignedMessage, { purpose: P }>;

export type SignedTokenSettings = InferReadonly<typeof SETTINGS>;
export type ReportedMember = InferReadonly<typeof MEMBER>;
export type ReportedAlarm = InferReadonly<typeof ALARM>;
export type MemberHealth = InferReadonly<typeof MEMBER_HEALTH>;
export type Health = InferReadonly<typeof HEALTH>;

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
 * Whether an announcement is neither resolved nor expired.
 * @param now The service's clock, in milliseconds since 1970.
 */
export function isLive({ kind, time }: Announcement, now: number): boolean {
  return kind !== "resolved" && now < time + ANNOUNCEMENT_TTL_MS;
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

export function defineChoice<const T extends string>(allowed: readonly T[]): Schema<T> {
  return v.picklist(allowed, allowed.join(" or "));
}

function defineText(form: RegExp, expected: string): Schema<string> {
  return v.message(v.pipe(v.string(), v.maxLength(TEXT_LENGTH_MAX), v.regex(form)), expected);
}

function defineNumber(min: number, max = Number.MAX_SAFE_INTEGER): Schema<number> {
  return v.message(defineInteger(min, max), `a whole number from ${min} to ${max}`);
}

function defineList<T>(item: Schema<T>, min: number, max: number): Schema<T[]> {
  const expected = `a list of ${min} to ${max}`;
  return v.pipe(v.array(item, expected), v.minLength(min, expected), v.maxLength(max, expected));
}
