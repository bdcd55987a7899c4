/** Checks the shape of a message. Unknown fields are dropped, so that machines and service can be upgraded apart. Pure. */
import { RefusedError } from "#lib/errors.ts";
import { isJsonObject, type JsonObject, parseJsonObject } from "#lib/json-object.ts";
import { truncate } from "#lib/truncate.ts";
import {
  type BackupState,
  type Health,
  MEMBER_STATES,
  type MemberHealth,
  type Message,
  OFFER_STATES,
  type Offer,
  REPLACED_MAX,
  type RecoverySource,
  type ReportedMember,
  SIGNED_TOKEN,
  type TokenSettings,
} from "./messages.ts";

/** A message with more members, URLs per member, or characters in a name or URL is refused. */
const [MEMBERS_MAX, URLS_MAX, TEXT_LENGTH_MAX] = [256, 16, 300];
/** The last time that a Date can hold. */
const TIME_MAX = 8.64e15;
const QUOTED_LENGTH_MAX = 80;

const ID = [/^[0-9a-f]{1,16}$/, "1 to 16 lower-case hex digits"] as const;
const PRINTABLE = [/^\P{C}*$/u, `at most ${TEXT_LENGTH_MAX} printable characters`] as const;
const URL = [/^https?:\/\/[^\p{C}\s,/?#@]+:\d{1,5}$/u, "a URL such as http://10.0.1.10:2380"] as const;

/** @throws RefusedError value_malformed */
export function parseMessage(text: string): Message {
  const json = parseJsonObject(text) ?? malformed("text", text, "a JSON object");
  const { purpose } = json;
  const signed = {
    token: textOf("token", json["token"], SIGNED_TOKEN, "48 lower-case hex digits"),
    time: integerOf("time", json["time"], 0, TIME_MAX),
  };
  if (purpose === "deletion" || purpose === "rollCall") return { purpose, ...signed };
  if (purpose === "offer") return { purpose, ...signed, ...recoveryOf(json), ...offerOf(json) };
  if (purpose === "order") {
    const revision = integerOf("revision", json["revision"], 0);
    return { purpose, ...signed, ...recoveryOf(json), revision, replaces: replacedOf(json["replaces"]) };
  }
  if (purpose === "descriptor") {
    const foundUntil = integerOf("foundUntil", json["foundUntil"], 0, TIME_MAX);
    return { purpose, ...signed, ...settingsOf(json), foundUntil };
  }
  if (purpose === "registration") {
    return {
      purpose,
      ...signed,
      name: textOf("name", json["name"], /^[^\p{C}=,]+$/u, 'a name without "=" or ","'),
      peerUrls: urlsOf("peerUrls", json["peerUrls"], 1),
      nonce: textOf("nonce", json["nonce"], /^[0-9a-f]{32}$/, "32 lower-case hex digits"),
    };
  }
  if (purpose !== "report")
    return malformed(
      "purpose",
      purpose,
      "descriptor, registration, report, deletion, rollCall, offer or order",
    );
  const members = listOf("members", json["members"], 1, MEMBERS_MAX).map(memberOf);
  const twin = members.find((member, at) => members.findIndex(({ id }) => id === member.id) < at);
  if (twin !== undefined) malformed("id", twin.id, "a different one for each member");
  if (members.every(({ isLearner }) => isLearner))
    malformed("members", members, "at least one voting member");
  return {
    purpose,
    ...signed,
    ...settingsOf(json),
    clusterId: textOf("clusterId", json["clusterId"], ...ID),
    generation: integerOf("generation", json["generation"], 1),
    sequence: integerOf("sequence", json["sequence"], 1),
    ...(json["resizedAt"] !== undefined && {
      resizedAt: integerOf("resizedAt", json["resizedAt"], 0, TIME_MAX),
    }),
    ...(json["replaces"] !== undefined && { replaces: replacedOf(json["replaces"]) }),
    members,
    ...(json["health"] !== undefined && { health: healthOf(objectOf("health", json["health"])) }),
    ...backupOf(json),
  };
}

/** Makes any text acceptable as a reason in a report. */
export function reportedText(text: string): string {
  return truncate(text.replaceAll(/\p{C}+/gu, " "), TEXT_LENGTH_MAX - 1).toWellFormed();
}

function healthOf({ time, by, hasQuorum, leader, members, alarms, healingFault }: JsonObject): Health {
  return {
    time: integerOf("health.time", time, 0, TIME_MAX),
    by: textOf("health.by", by, ...ID),
    hasQuorum: booleanOf("hasQuorum", hasQuorum),
    ...(leader !== undefined && { leader: textOf("leader", leader, ...ID) }),
    members: listOf("health.members", members, 0, MEMBERS_MAX).map(memberHealthOf),
    alarms: listOf("alarms", alarms, 0, MEMBERS_MAX).map((alarm) => {
      const { member, type } = objectOf("alarm", alarm);
      return {
        member: textOf("alarm.member", member, ...ID),
        type: textOf("alarm.type", type, /^[A-Z]{1,16}$/, "a word such as NOSPACE"),
      };
    }),
    ...(healingFault !== undefined && { healingFault: textOf("healingFault", healingFault, ...PRINTABLE) }),
  };
}

function memberHealthOf(member: unknown): MemberHealth {
  const { id, state, version, dbBytes, certificate } = objectOf("member", member);
  const timeOf = (field: string): number =>
    integerOf(`certificate.${field}`, objectOf("certificate", certificate)[field], 0, TIME_MAX);
  return {
    id: textOf("id", id, ...ID),
    state:
      MEMBER_STATES.find((each) => each === state) ?? malformed("state", state, MEMBER_STATES.join(" or ")),
    ...(version !== undefined && {
      version: textOf("version", version, /^[\w.+-]{1,32}$/, "a version such as 3.5.16"),
    }),
    ...(dbBytes !== undefined && { dbBytes: integerOf("dbBytes", dbBytes, 0) }),
    ...(certificate !== undefined && { certificate: { from: timeOf("from"), until: timeOf("until") } }),
  };
}

function backupOf({ lastBackup, backupFailure }: JsonObject): BackupState {
  const failure = backupFailure === undefined ? undefined : objectOf("backupFailure", backupFailure);
  return {
    ...(lastBackup !== undefined && { lastBackup: integerOf("lastBackup", lastBackup, 0, TIME_MAX) }),
    ...(failure !== undefined && {
      backupFailure: {
        time: integerOf("backupFailure.time", failure["time"], 0, TIME_MAX),
        reason: textOf("backupFailure.reason", failure["reason"], ...PRINTABLE),
      },
    }),
  };
}

function recoveryOf({
  call,
  machine,
  generation,
}: JsonObject): Pick<Offer, "call" | "machine" | "generation"> {
  return {
    call: integerOf("call", call, 0, TIME_MAX),
    machine: textOf("machine", machine, ...ID),
    generation: integerOf("generation", generation, 0),
  };
}

function offerOf({ name, clusterId, state, source, problem }: JsonObject): Pick<Offer, "name" | "state"> {
  return {
    name: textOf("name", name, ...PRINTABLE),
    state: OFFER_STATES.find((each) => each === state) ?? malformed("state", state, OFFER_STATES.join(", ")),
    ...(clusterId !== undefined && { clusterId: textOf("clusterId", clusterId, ...ID) }),
    ...(source !== undefined && { source: sourceOf(source) }),
    ...(problem !== undefined && { problem: textOf("problem", problem, ...PRINTABLE) }),
  };
}

function sourceOf(source: unknown): RecoverySource {
  const { revision, index, backupAt } = objectOf("source", source);
  return {
    revision: integerOf("revision", revision, 0),
    index: integerOf("index", index, 0),
    ...(backupAt !== undefined && { backupAt: integerOf("backupAt", backupAt, 0, TIME_MAX) }),
  };
}

function replacedOf(ids: unknown): string[] {
  return listOf("replaces", ids, 0, REPLACED_MAX).map((id) => textOf("replaces", id, ...ID));
}

function settingsOf({ size, label, domain, clientPort, srvName }: JsonObject): TokenSettings {
  return {
    size: integerOf("size", size, 1),
    ...(label !== undefined && { label: textOf("label", label, ...PRINTABLE) }),
    ...(domain !== undefined && { domain: textOf("domain", domain, ...PRINTABLE) }),
    ...(clientPort !== undefined && { clientPort: integerOf("clientPort", clientPort, 1, 65_535) }),
    ...(srvName !== undefined && { srvName: textOf("srvName", srvName, ...PRINTABLE) }),
  };
}

function memberOf(member: unknown): ReportedMember {
  const { id, name, peerUrls, clientUrls, isLearner } = objectOf("member", member);
  return {
    id: textOf("id", id, ...ID),
    name: textOf("name", name, ...PRINTABLE),
    peerUrls: urlsOf("peerUrls", peerUrls, 1),
    clientUrls: urlsOf("clientUrls", clientUrls, 0),
    isLearner: booleanOf("isLearner", isLearner),
  };
}

function objectOf(field: string, value: unknown): JsonObject {
  return isJsonObject(value) ? value : malformed(field, value, "an object");
}

function booleanOf(field: string, value: unknown): boolean {
  return typeof value === "boolean" ? value : malformed(field, value, "true or false");
}

function urlsOf(field: string, urls: unknown, least: number): string[] {
  return listOf(field, urls, least, URLS_MAX).map((url) => textOf(field, url, ...URL));
}

function textOf(field: string, value: unknown, form: RegExp, expected: string): string {
  const isValid = typeof value === "string" && value.length <= TEXT_LENGTH_MAX && form.test(value);
  return isValid ? value : malformed(field, value, expected);
}

function integerOf(field: string, value: unknown, least: number, most = Number.MAX_SAFE_INTEGER): number {
  const isValid = typeof value === "number" && Number.isInteger(value) && value >= least && value <= most;
  return isValid ? value : malformed(field, value, `a whole number from ${least} to ${most}`);
}

function listOf(field: string, list: unknown, least: number, most: number): readonly unknown[] {
  if (Array.isArray(list) && list.length >= least && list.length <= most) return list;
  return malformed(field, list, `a list of ${least} to ${most}`);
}

function malformed(field: string, value: unknown, expected: string): never {
  throw new RefusedError(
    "value_malformed",
    `the message's ${field} is ${describe(value)}: expected ${expected}`,
  );
}

/** Does not serialize lists and objects, whose depth could overflow the stack. */
function describe(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (isJsonObject(value)) return "an object";
  return value === undefined ? "missing" : truncate(JSON.stringify(value), QUOTED_LENGTH_MAX);
}
