/**
 * Checks the shape of a message. Unknown fields are dropped, so that the machines and the service can be upgraded
 * independently. Pure.
 */
import { RefusedError } from "#lib/errors.ts";
import { isJsonObject, parseJsonObject } from "#lib/json-object.ts";
import { truncate } from "#lib/truncate.ts";
import {
  ANNOUNCEMENT_KINDS,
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

/** @param field The value's path for the error, such as `health.time`. */
type Parser<T> = (value: unknown, field: string) => T;
type Parsers<T> = { readonly [K in keyof Required<T>]: Parser<T[K]> };

const id = text(/^[0-9a-f]{1,16}$/, "1 to 16 lower-case hex digits");
const printable = text(/^\P{C}*$/u, `at most ${TEXT_LENGTH_MAX} printable characters`);
const url = text(/^https?:\/\/[^\p{C}\s,/?#@]+:\d{1,5}$/u, "a URL such as http://10.0.1.10:2380");
const time = integer(0, TIME_MAX);
const port = integer(1, 65_535);
const nonce = text(/^[0-9a-f]{32}$/, "32 lower-case hex digits");

const LEVELS = { peer: oneOf(PROTECTION_LEVELS), client: oneOf(PROTECTION_LEVELS) };
const protection = object<Protection>({
  ...LEVELS,
  remote: optional(object(LEVELS)),
  allowsLess: optional(oneOf([true, false])),
});

const member = object<ReportedMember>({
  id,
  name: printable,
  peerUrls: list(url, 1, URLS_MAX),
  clientUrls: list(url, 0, URLS_MAX),
  isLearner: oneOf([true, false]),
  agentPort: optional(port),
});

const memberHealth = object<MemberHealth>({
  id,
  state: oneOf(MEMBER_STATES),
  isAgentSilent: optional(oneOf([true, false])),
  protection: optional(protection),
  version: optional(text(/^[\w.+-]{1,32}$/, "a version such as 3.5.16")),
  dbBytes: optional(integer(0)),
  certificate: optional(object({ from: time, until: time })),
});

const health = object<Health>({
  time,
  by: id,
  hasQuorum: oneOf([true, false]),
  leader: optional(id),
  members: list(memberHealth, 0, MEMBERS_MAX),
  alarms: list(object({ member: id, type: text(/^[A-Z]{1,16}$/, "a word such as NOSPACE") }), 0, MEMBERS_MAX),
  healingFault: optional(printable),
  backupFault: optional(printable),
});

const SIGNED = {
  token: text(SIGNED_TOKEN, "48 lower-case hex digits"),
  time,
  to: optional(object({ origin: printable, challenge: printable })),
};
const SETTINGS = {
  ...SIGNED,
  size: integer(1),
  label: optional(printable),
  domain: optional(printable),
  clientPort: optional(port),
  srvName: optional(printable),
};

const FIELDS: { readonly [P in Purpose]: Parsers<Omit<MessageByPurpose<P>, "purpose">> } = {
  descriptor: { ...SETTINGS, foundUntil: time },
  registration: {
    ...SIGNED,
    name: text(/^[^\p{C}=,]+$/u, 'a name without "=" or ","'),
    peerUrls: list(url, 1, URLS_MAX),
    agentPort: optional(port),
    protection: optional(protection),
    nonce,
    replaces: optional(list(nonce, 0, REPLACED_MAX)),
  },
  report: {
    ...SETTINGS,
    clusterId: id,
    generation: integer(1),
    sequence: integer(1),
    resizedAt: optional(time),
    replaces: optional(list(id, 0, REPLACED_MAX)),
    succeeds: optional(id),
    members: parseReportedMembers,
    health: optional(health),
    lastBackup: optional(time),
  },
  deletion: SIGNED,
  announcement: {
    ...SIGNED,
    name: printable,
    peerUrls: list(url, 1, URLS_MAX),
    agentPort: optional(port),
    kind: oneOf(ANNOUNCEMENT_KINDS),
    reason: printable,
  },
};

/** Parses the JSON of a signed message. It does not check the signature. @throws RefusedError value_malformed */
export function parseMessage(message: string): SignedMessage {
  const json = parseJsonObject(message) ?? throwMalformed("text", message, "a JSON object");
  const purpose = oneOf(Object.keys(FIELDS) as Purpose[])(json["purpose"], "purpose");
  return { purpose, ...object<object>(FIELDS[purpose])(json, "") } as SignedMessage;
}

/** Makes any text acceptable as a reason in a report or an announcement. */
export function toReportedText(reason: string): string {
  return truncate(reason.replaceAll(/\p{C}+/gu, " "), TEXT_LENGTH_MAX - 1).toWellFormed();
}

function parseReportedMembers(value: unknown, field: string): ReportedMember[] {
  const members = list(member, 1, MEMBERS_MAX)(value, field);
  const duplicate = members.find((each, at) => members.findIndex((other) => other.id === each.id) < at);
  if (duplicate !== undefined) throwMalformed(`${field}.id`, duplicate.id, "a different one for each member");
  if (members.every(({ isLearner }) => isLearner))
    throwMalformed(field, members, "at least one voting member");
  return members;
}

/** Leaves out the optional fields that are absent. */
function object<T>(fields: Parsers<T>): Parser<T> {
  return (value, field) => {
    const json = isJsonObject(value) ? value : throwMalformed(field, value, "an object");
    const entries = Object.entries<Parser<unknown>>(fields).map(([name, parse]) => [
      name,
      parse(json[name], field === "" ? name : `${field}.${name}`),
    ]);
    return Object.fromEntries(entries.filter(([, parsed]) => parsed !== undefined)) as T;
  };
}

function optional<T>(parse: Parser<T>): Parser<T | undefined> {
  return (value, field) => (value === undefined ? undefined : parse(value, field));
}

function oneOf<T>(allowed: readonly T[]): Parser<T> {
  return (value, field) =>
    allowed.find((each) => each === value) ?? throwMalformed(field, value, allowed.join(" or "));
}

function text(form: RegExp, expected: string): Parser<string> {
  return (value, field) => {
    const isValid = typeof value === "string" && value.length <= TEXT_LENGTH_MAX && form.test(value);
    return isValid ? value : throwMalformed(field, value, expected);
  };
}

function integer(least: number, most = Number.MAX_SAFE_INTEGER): Parser<number> {
  return (value, field) => {
    const isValid = typeof value === "number" && Number.isInteger(value) && value >= least && value <= most;
    return isValid ? value : throwMalformed(field, value, `a whole number from ${least} to ${most}`);
  };
}

function list<T>(parse: Parser<T>, least: number, most: number): Parser<T[]> {
  return (value, field) =>
    Array.isArray(value) && value.length >= least && value.length <= most
      ? value.map((item) => parse(item, field))
      : throwMalformed(field, value, `a list of ${least} to ${most}`);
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
  return value === undefined ? "missing" : truncate(JSON.stringify(value), QUOTED_LENGTH_MAX);
}
