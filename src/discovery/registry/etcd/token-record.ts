/**
 * The value of a token's key, as JSON. Unknown fields survive a change, because the rules copy objects by spreading them.
 * A new optional field therefore needs no new format, and front ends can be upgraded one at a time.
 */

import type { Token, TokenCluster, Tombstone } from "#discovery/rules/cluster.ts";
import { isCluster } from "#discovery/rules/cluster-rules.ts";
import { readAnyMessage } from "#discovery/rules/signed/stored-messages.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { isText, listWith, objectWith, oneOf, optionalField, type ShapeCheck } from "#lib/json-shape.ts";
import type { Envelope, Purpose } from "#wire/signed/messages.ts";

/** Raise this only for a change that older front ends would misread. They then reject the value. */
export const FORMAT = 1;
/** The index of a token without a record. Every event has a higher one. */
export const BASE_INDEX = 1;

export interface TokenRecord {
  readonly format: typeof FORMAT;
  /** The index of the token's last event. */
  readonly index: number;
  /**
   * The last write of each recent front end, as `ID.NUMBER`. After a lost response, it tells a front end whether its
   * write was applied.
   */
  readonly writes: readonly string[];
  /** Absent for a token from before DNS labels were hashed. Such a token is its own key and its own label. */
  readonly isHashed?: true;
  readonly state: TokenCluster | Tombstone;
}

const isTime: ShapeCheck = (value) => typeof value === "number" && !Number.isNaN(new Date(value).getTime());

const member = objectWith({
  id: isText,
  protocol: oneOf("v2", "v3"),
  value: isText,
  name: isText,
  peerUrls: listWith(isText),
  createdIndex: Number.isSafeInteger,
  registeredAt: isTime,
  from: isText,
  discoveryUrl: optionalField(isText),
  answered: oneOf(true, false),
  connection: optionalField(isText),
});

function envelope(purpose: Purpose): ShapeCheck {
  const isEnvelope = objectWith({ key: isText, message: isText, signature: isText });
  return (value) => {
    try {
      return isEnvelope(value) && readAnyMessage(value as Envelope).purpose === purpose;
    } catch {
      return false;
    }
  };
}

const signed = objectWith({
  descriptor: optionalField(envelope("descriptor")),
  registrations: listWith(envelope("registration")),
  report: optionalField(envelope("report")),
  announcements: optionalField(listWith(envelope("announcement"))),
  reportedAt: optionalField(isTime),
  reportedFrom: optionalField(isText),
  announcingUntil: optionalField(isTime),
  busyUntil: optionalField(isTime),
});

const cluster = objectWith({
  // Signed tokens have their own kind so that an older front end rejects them. If they were `custom`, it would let
  // anybody change them.
  kind: oneOf("minted", "signed", "custom"),
  size: Number.isSafeInteger,
  createdIndex: Number.isSafeInteger,
  createdAt: isTime,
  expiresAt: optionalField(isTime),
  domain: optionalField(isText),
  clientPort: optionalField(Number.isSafeInteger),
  srvName: optionalField(isText),
  label: optionalField(isText),
  createdBy: optionalField(isText),
  createdFrom: optionalField(isText),
  ownerKeyHash: optionalField((value) => typeof value === "string" && /^[0-9a-f]{64}$/.test(value)),
  idempotencyHash: optionalField(isText),
  parametersHash: optionalField(isText),
  refusals: optionalField(
    listWith(
      objectWith({
        time: isTime,
        name: isText,
        address: isText,
        reason: isText,
        advice: optionalField(isText),
        code: optionalField(isText),
      }),
    ),
  ),
  members: listWith(member),
  removed: listWith(
    objectWith({
      id: isText,
      createdIndex: Number.isSafeInteger,
      removedIndex: Number.isSafeInteger,
      from: optionalField(isText),
    }),
  ),
  sealedIndex: optionalField(Number.isSafeInteger),
  signed: optionalField(signed),
});

const tombstone = objectWith({
  reason: oneOf("expired", "deleted"),
  at: isTime,
  forgetAt: isTime,
  isEvicted: optionalField(oneOf(true)),
  createdBy: optionalField(isText),
  createdFrom: optionalField(isText),
  idempotencyHash: optionalField(isText),
  members: oneOf(undefined),
});

const isRecord = objectWith({
  format: oneOf(FORMAT),
  index: Number.isSafeInteger,
  writes: listWith(isText),
  state: (state) => cluster(state) || tombstone(state),
}) as (value: unknown) => value is TokenRecord;

/** Parses a token's value. Returns undefined if the value is damaged or has another format. */
export function parseRecord(token: Token, value: string): TokenRecord | undefined {
  const record = parseJsonObject(value);
  if (!isRecord(record) || record.state.token !== token) return undefined;
  const { isHashed, state } = record;
  const isOld = isHashed !== true && isCluster(state) && state.kind === "minted";
  return isOld ? { ...record, state: { ...state, isTokenLabel: true } } : record;
}

/** Returns the cluster in a record, or undefined for a tombstone or a missing record. */
export function getRecordCluster(record: TokenRecord | undefined): TokenCluster | undefined {
  return isCluster(record?.state) ? record.state : undefined;
}
