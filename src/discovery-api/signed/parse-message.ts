/**
 * Checks the shape of a message. Unknown fields are dropped, so that the machines and the service can be upgraded
 * independently. Pure.
 */
import * as v from "valibot";
import { RefusedError } from "#lib/errors.ts";
import { isJsonObject, parseJsonObject } from "#lib/json-object.ts";
import { defineInteger, defineObject, type Schema } from "#lib/schema.ts";
import { truncate } from "#lib/truncate.ts";
import { MEMBER_HEALTHS } from "../health/member-health.ts";
import {
  ANNOUNCEMENT_KINDS,
  BACKUP_SETTINGS,
  type Health,
  MEMBER_STATES,
  type MemberHealth,
  type MessageByPurpose,
  type Purpose,
  REPLACED_MAX,
  type ReportedMember,
  SIGNED_TOKEN,
  type SignedMessage,
} from "./messages.ts";
import { PROTECTION_LEVELS, type Protection } from "./protection.ts";

/** A message with more members, URLs per member, or characters in a name or URL is rejected. */
const MEMBERS_MAX = 256;
const URLS_MAX = 16;
const TEXT_LENGTH_MAX = 300;
/** The last time that a Date can hold. */
const TIME_MAX = 8.64e15;
const QUOTED_LENGTH_MAX = 80;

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

const MEMBER = defineObject<ReportedMember>({
  id: ID,
  name: PRINTABLE,
  peerUrls: defineList(URL_TEXT, 1, URLS_MAX),
  clientUrls: defineList(URL_TEXT, 0, URLS_MAX),
  isLearner: BOOLEAN,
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

const MEMBER_HEALTH = defineObject<MemberHealth>({
  id: ID,
  state: defineChoice(MEMBER_STATES),
  condition: v.optional(defineChoice(MEMBER_HEALTHS)),
  error: v.optional(PRINTABLE),
  isCrashing: v.optional(BOOLEAN),
  isAgentSilent: v.optional(BOOLEAN),
  protection: v.optional(PROTECTION),
  version: v.optional(defineText(/^[\w.+-]{1,32}$/, "a version such as 3.5.16")),
  dbBytes: v.optional(defineNumber(0)),
  certificate: v.optional(v.object({ from: TIME, until: TIME })),
});

const HEALTH = defineObject<Health>({
  time: TIME,
  by: ID,
  hasQuorum: BOOLEAN,
  leader: v.optional(ID),
  members: defineList(MEMBER_HEALTH, 0, MEMBERS_MAX),
  alarms: defineList(
    v.object({ member: ID, type: defineText(/^[A-Z]{1,16}$/, "a word such as NOSPACE") }),
    0,
    MEMBERS_MAX,
  ),
  healingFault: v.optional(PRINTABLE),
  backupFault: v.optional(PRINTABLE),
  backups: v.optional(defineChoice(BACKUP_SETTINGS)),
});

const SIGNED = {
  token: defineText(SIGNED_TOKEN, "48 lower-case hex digits"),
  time: TIME,
  to: v.optional(v.object({ origin: PRINTABLE, challenge: PRINTABLE })),
};
const SETTINGS = {
  ...SIGNED,
  size: defineNumber(1),
  label: v.optional(PRINTABLE),
  domain: v.optional(PRINTABLE),
  clientPort: v.optional(PORT),
  srvName: v.optional(PRINTABLE),
};

type Fields<P extends Purpose> = Omit<MessageByPurpose<P>, "purpose">;

export const MESSAGE_FIELDS = {
  descriptor: defineObject<Fields<"descriptor">>({ ...SETTINGS, foundUntil: TIME }),
  registration: defineObject<Fields<"registration">>({
    ...SIGNED,
    name: defineText(/^[^\p{C}=,]+$/u, 'a name without "=" or ","'),
    peerUrls: defineList(URL_TEXT, 1, URLS_MAX),
    agentPort: v.optional(PORT),
    protection: v.optional(PROTECTION),
    nonce: NONCE,
    replaces: v.optional(defineList(NONCE, 0, REPLACED_MAX)),
    reached: v.optional(defineNumber(0, MEMBERS_MAX)),
  }),
  report: defineObject<Fields<"report">>({
    ...SETTINGS,
    clusterId: ID,
    generation: defineNumber(1),
    sequence: defineNumber(1),
    resizedAt: v.optional(TIME),
    replaces: v.optional(defineList(ID, 0, REPLACED_MAX)),
    succeeds: v.optional(ID),
    members: MEMBERS,
    health: v.optional(HEALTH),
    lastBackup: v.optional(TIME),
  }),
  deletion: defineObject<Fields<"deletion">>(SIGNED),
  announcement: defineObject<Fields<"announcement">>({
    ...SIGNED,
    name: PRINTABLE,
    peerUrls: defineList(URL_TEXT, 1, URLS_MAX),
    agentPort: v.optional(PORT),
    kind: defineChoice(ANNOUNCEMENT_KINDS),
    reason: PRINTABLE,
  }),
} satisfies Record<Purpose, unknown>;

const PURPOSE = v.object({ purpose: defineChoice(Object.keys(MESSAGE_FIELDS) as Purpose[]) });

/** Parses the JSON of a signed message. It does not check the signature. @throws RefusedError value_malformed */
export function parseMessage(message: string): SignedMessage {
  const json = parseJsonObject(message) ?? throwMalformed("text", message, "a JSON object");
  const { purpose } = parseFields(PURPOSE, json);
  return { purpose, ...parseFields<object>(MESSAGE_FIELDS[purpose], json) } as SignedMessage;
}

/** Makes any text acceptable as a reason in a report or an announcement. */
export function toReportedText(reason: string): string {
  return truncate(reason.replaceAll(/\p{C}+/gu, " "), TEXT_LENGTH_MAX - 1).toWellFormed();
}

/** Stops at the first invalid field, so that a large and wholly invalid message costs no more than a valid one. */
function parseFields<T>(schema: Schema<T>, json: unknown): T {
  // Each schema's message is the text that follows "expected". Only the objects have no message of their own.
  const result = v.safeParse(schema, json, { abortEarly: true, message: "an object" });
  if (result.success) return result.output;
  const [issue] = result.issues;
  const field = v.getDotPath(issue) ?? "text";
  const value = issue.path?.at(-1)?.value;
  if (value === undefined) throw new RefusedError("value_malformed", `the message's ${field} is missing`);
  return throwMalformed(field, value, issue.message);
}

function defineChoice<T extends string>(allowed: readonly T[]): Schema<T> {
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

function throwMalformed(field: string, value: unknown, expected: string): never {
  throw new RefusedError(
    "value_malformed",
    `the message's ${field} is ${describe(value)}: expected ${expected}`,
  );
}

/**
 * Describes a value for an error message. Lists and objects are not serialized, because deep nesting could overflow the
 * stack.
 */
function describe(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (isJsonObject(value)) return "an object";
  return truncate(JSON.stringify(value), QUOTED_LENGTH_MAX);
}
