/**
 * The value of a token's key, as JSON. Unknown fields survive a change, because the rules copy objects by spreading them.
 * A new optional field therefore needs no new format, and front ends can be upgraded one at a time.
 */

import * as v from "valibot";
import type { Token, TokenCluster, Tombstone } from "#discovery/rules/cluster.ts";
import { isCluster } from "#discovery/rules/cluster-rules.ts";
import { readAnyMessage } from "#discovery/rules/signed/stored-messages.ts";
import type { Envelope, Purpose } from "#discovery-api/signed/messages.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { matchesSchema, type Schema } from "#lib/schema.ts";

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
  /** Says that a minted token's key and DNS label are its hash. Only the tokens of version 0.2 lack it. */
  readonly isHashed?: true;
  /** Absent for a token from before declared members made a token permanent. `parseRecord` then corrects its expiry. */
  readonly hasRightExpiry?: true;
  readonly state: TokenCluster | Tombstone;
}

const TEXT = v.string();
const INTEGER = v.pipe(v.number(), v.safeInteger());
const TIME = v.pipe(
  v.number(),
  v.check((ms) => !Number.isNaN(new Date(ms).getTime())),
);

const MEMBER = v.object({
  id: TEXT,
  protocol: v.picklist(["v2", "v3"]),
  value: TEXT,
  name: TEXT,
  peerUrls: v.array(TEXT),
  createdIndex: INTEGER,
  registeredAt: TIME,
  from: TEXT,
  discoveryUrl: v.optional(TEXT),
  answered: v.boolean(),
  connection: v.optional(TEXT),
});

function hasPurpose(envelope: Envelope, purpose: Purpose): boolean {
  try {
    return readAnyMessage(envelope).purpose === purpose;
  } catch {
    return false;
  }
}

function defineEnvelope(purpose: Purpose): Schema<Envelope> {
  return v.pipe(
    v.object({ key: TEXT, message: TEXT, signature: TEXT }),
    v.check((envelope) => hasPurpose(envelope, purpose)),
  );
}

const SIGNED = v.object({
  descriptor: v.optional(defineEnvelope("descriptor")),
  registrations: v.array(defineEnvelope("registration")),
  report: v.optional(defineEnvelope("report")),
  announcements: v.optional(v.array(defineEnvelope("announcement"))),
  reportedAt: v.optional(TIME),
});

const CLUSTER = v.object({
  kind: v.picklist(["minted", "signed", "custom"]),
  size: INTEGER,
  createdIndex: INTEGER,
  createdAt: TIME,
  expiresAt: v.optional(TIME),
  domain: v.optional(TEXT),
  clientPort: v.optional(INTEGER),
  srvName: v.optional(TEXT),
  label: v.optional(TEXT),
  createdBy: v.optional(TEXT),
  createdFrom: v.optional(TEXT),
  ownerKeyHash: v.optional(v.pipe(TEXT, v.regex(/^[0-9a-f]{64}$/))),
  idempotencyHash: v.optional(TEXT),
  parametersHash: v.optional(TEXT),
  refusals: v.optional(
    v.array(
      v.object({
        time: TIME,
        name: TEXT,
        address: TEXT,
        reason: TEXT,
        advice: v.optional(TEXT),
        code: v.optional(TEXT),
      }),
    ),
  ),
  members: v.array(MEMBER),
  removed: v.array(
    v.object({
      id: TEXT,
      createdIndex: INTEGER,
      removedIndex: INTEGER,
      from: v.optional(TEXT),
    }),
  ),
  sealedIndex: v.optional(INTEGER),
  signed: v.optional(SIGNED),
});

const TOMBSTONE = v.object({
  reason: v.picklist(["expired", "deleted"]),
  at: TIME,
  forgetAt: TIME,
  isEvicted: v.optional(v.literal(true)),
  createdBy: v.optional(TEXT),
  createdFrom: v.optional(TEXT),
  idempotencyHash: v.optional(TEXT),
  members: v.optional(v.never()),
});

const RECORD = v.object({
  format: v.literal(FORMAT),
  index: INTEGER,
  writes: v.array(TEXT),
  state: v.union([CLUSTER, TOMBSTONE]),
}) as Schema<unknown> as Schema<TokenRecord>;

/** Parses a token's value. Returns undefined if the value is damaged or has another format. */
export function parseRecord(token: Token, value: string): TokenRecord | undefined {
  const record = parseJsonObject(value);
  if (!matchesSchema(RECORD, record) || record.state.token !== token) return undefined;
  return hasUnhashedLabel(record) ? undefined : correctExpiry(record);
}

/** Whether `parseRecord` rejects the value because it is a token of version 0.2 that has not been deleted. */
export function isOlderToken(value: string): boolean {
  const record = parseJsonObject(value);
  return matchesSchema(RECORD, record) && hasUnhashedLabel(record);
}

function hasUnhashedLabel(record: TokenRecord): boolean {
  return record.isHashed !== true && getRecordCluster(record)?.kind === "minted";
}

/**
 * Version 0.5 made the existing tokens with declared members permanent, but did not rewrite their records. Without this
 * correction, they would expire and their clusters would lose their DNS names.
 */
function correctExpiry(record: TokenRecord): TokenRecord {
  const cluster = getRecordCluster(record);
  if (record.hasRightExpiry === true || cluster?.kind !== "minted") return record;
  // In such a record, a declared member has the token's creation time as its own, even after it has registered.
  const hasDeclaredMember = cluster.members.some(({ registeredAt }) => registeredAt === cluster.createdAt);
  return hasDeclaredMember ? { ...record, state: { ...cluster, expiresAt: undefined } } : record;
}

/** Returns the cluster in a record, or undefined for a tombstone or a missing record. */
export function getRecordCluster(record: TokenRecord | undefined): TokenCluster | undefined {
  return isCluster(record?.state) ? record.state : undefined;
}
