/** The value of a token's key, as JSON: the token's record, and what the front ends need to agree on it. */

import * as v from "valibot";
import { isTokenRecord, type Token, type TokenCluster, type TokenRecord } from "#discovery/rules/cluster.ts";
import { getCluster, isCluster } from "#discovery/rules/cluster-rules.ts";
import { isMintedToken } from "#discovery/rules/domain-name.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { upgradeRecord } from "../upgrade-record.ts";

/** Raise this only for a change that older front ends would misread. A new optional field is no such change. */
export const FORMAT = 2;
/** The format of quorate 0.6. Such an entry is converted whenever it is read, and replaced when its token changes. */
export const PREVIOUS_FORMAT = 1;
/** The index of a token without a record. Every event has a higher one. */
export const BASE_INDEX = 1;

export interface TokenEntry {
  readonly format: typeof FORMAT;
  /** The index of the token's last event. */
  readonly index: number;
  /**
   * The last write of each recent front end, as `ID.NUMBER`. After a lost response, it tells a front end whether its
   * write was applied.
   */
  readonly writes: readonly string[];
  readonly state: TokenRecord;
}

const ENTRY = v.looseObject({
  format: v.picklist([PREVIOUS_FORMAT, FORMAT]),
  index: v.pipe(v.number(), v.safeInteger()),
  writes: v.array(v.string()),
});

/** Parses a token's value. Returns undefined if the value is damaged or has a newer format. */
export function parseEntry(token: Token, value: string): TokenEntry | undefined {
  const entry = parseJsonObject(value);
  if (!v.is(ENTRY, entry)) return undefined;
  const { format, index, writes, state, isHashed, hasRightExpiry } = entry;
  if (format === FORMAT) return isTokenRecord(token, state) ? { ...entry, format, state } : undefined;
  const record = upgradeRecord(token, state, hasRightExpiry === true);
  // Without this mark, a minted token was its own DNS name and is no secret. Version 0.6 did not serve it either.
  if (isHashed !== true && isMintedToken(token) && isCluster(record)) return undefined;
  return record && { format: FORMAT, index, writes, state: record };
}

/** Returns the cluster in an entry, or undefined for a tombstone or a missing entry. */
export function getEntryCluster(entry: TokenEntry | undefined): TokenCluster | undefined {
  return getCluster(entry?.state);
}
