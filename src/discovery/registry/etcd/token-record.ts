/**
 * The value of a token's key, as JSON. Unknown fields survive a change, because the rules copy objects by spreading them.
 * A new optional field therefore needs no new format, and front ends can be upgraded one at a time.
 */

import type { Cluster, Token, Tombstone } from "#discovery/rules/cluster.ts";
import { isCluster } from "#discovery/rules/cluster-rules.ts";
import { anyMessageIn } from "#discovery/rules/signed/stored-messages.ts";
import { isJsonObject, parseJsonObject } from "#lib/json-object.ts";
import type { Envelope, Purpose } from "#wire/signed/messages.ts";

/** Raise this only for a change that older front ends would misread. They then refuse the value. */
export const FORMAT = 1;
/** The index of a token without a record. Every event has a higher one. */
export const BASE_INDEX = 1;

export interface TokenRecord {
  readonly format: typeof FORMAT;
  /** The index of the token's last event. */
  readonly index: number;
  /** The last write of each recent front end, as `ID.NUMBER`. It tells a front end whether an unanswered write was applied. */
  readonly writes: readonly string[];
  /** Absent for a token from before DNS labels were hashed. Such a token is its own key and its own label. */
  readonly isHashed?: true;
  readonly state: Cluster | Tombstone;
}

type Check = (value: unknown) => boolean;

const text: Check = (value) => typeof value === "string";
const integer: Check = Number.isSafeInteger;
const isTime: Check = (value) => typeof value === "number" && !Number.isNaN(new Date(value).getTime());

function optional(check: Check): Check {
  return (value) => value === undefined || check(value);
}

function listOf(check: Check): Check {
  return (value) => Array.isArray(value) && value.every(check);
}

function oneOf(...allowed: readonly unknown[]): Check {
  return (value) => allowed.includes(value);
}

function shape(fields: Readonly<Record<string, Check>>): Check {
  const checks = Object.entries(fields);
  return (value) => isJsonObject(value) && checks.every(([name, check]) => check(value[name]));
}

const member = shape({
  id: text,
  protocol: oneOf("v2", "v3"),
  value: text,
  name: text,
  peerUrls: listOf(text),
  createdIndex: integer,
  registeredAt: isTime,
  from: text,
  discoveryUrl: optional(text),
  answered: oneOf(true, false),
  connection: optional(text),
});

function envelope(...purposes: Purpose[]): Check {
  const isEnvelope = shape({ key: text, message: text, signature: text });
  return (value) => {
    try {
      return isEnvelope(value) && purposes.includes(anyMessageIn(value as Envelope).purpose);
    } catch {
      return false;
    }
  };
}

const signed = shape({
  descriptor: optional(envelope("descriptor")),
  registrations: listOf(envelope("registration")),
  report: optional(envelope("report")),
  recovery: optional(listOf(envelope("rollCall", "offer", "order"))),
  reportedAt: optional(isTime),
  reportedFrom: optional(text),
  busyUntil: optional(isTime),
});

const cluster = shape({
  // An older front end refuses the kind `signed`. It would let anybody change a custom token.
  kind: oneOf("minted", "signed", "custom"),
  size: integer,
  createdIndex: integer,
  createdAt: isTime,
  expiresAt: optional(isTime),
  domain: optional(text),
  clientPort: optional(integer),
  srvName: optional(text),
  label: optional(text),
  createdBy: optional(text),
  createdFrom: optional(text),
  ownerKeyHash: optional((value) => typeof value === "string" && /^[0-9a-f]{64}$/.test(value)),
  idempotencyHash: optional(text),
  parametersHash: optional(text),
  refusals: optional(listOf(shape({ time: isTime, name: text, address: text, reason: text }))),
  members: listOf(member),
  removed: listOf(shape({ id: text, createdIndex: integer, removedIndex: integer, from: optional(text) })),
  sealedIndex: optional(integer),
  signed: optional(signed),
});

const tombstone = shape({
  reason: oneOf("expired", "deleted"),
  at: isTime,
  forgetAt: isTime,
  createdFrom: optional(text),
  idempotencyHash: optional(text),
  members: oneOf(undefined),
});

const isRecord = shape({
  format: oneOf(FORMAT),
  index: integer,
  writes: listOf(text),
  state: (state) => cluster(state) || tombstone(state),
}) as (value: unknown) => value is TokenRecord;

/** @returns undefined if the value is damaged or has another format. */
export function parseRecord(token: Token, value: string): TokenRecord | undefined {
  const record = parseJsonObject(value);
  if (!isRecord(record) || record.state.token !== token) return undefined;
  const { isHashed, state } = record;
  const isOld = isHashed !== true && isCluster(state) && state.kind === "minted";
  return isOld ? { ...record, state: { ...state, isTokenLabel: true } } : record;
}

export function clusterIn(record: TokenRecord | undefined): Cluster | undefined {
  return isCluster(record?.state) ? record.state : undefined;
}
