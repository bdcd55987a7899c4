/** Finds the answer to a question among the records of one part of a zone (RFC 1034 §4.3.2, RFC 4592 §2.2.2). Pure. */

import type { Token } from "../rules/cluster.ts";
import type { RRset } from "../rules/dns/dns-records.ts";
import { TYPE } from "./protocol.ts";
import { isBelow } from "./zone.ts";

/** The part of a zone that is relevant to a question. */
export interface ZonePart {
  readonly records: readonly RRset[];
  /** Names that exist even without records, in lower case. */
  readonly names: readonly string[];
  /** Absent for the zone's own records. */
  readonly token?: Token;
  /** When that token expires, in milliseconds since 1970. */
  readonly expiresAt?: number | undefined;
}

/** Returns when the first of the parts expires, or Infinity. */
export function findFirstExpiry(parts: readonly ZonePart[]): number {
  return Math.min(...parts.map(({ expiresAt }) => expiresAt ?? Number.POSITIVE_INFINITY));
}

export type LookupOutcome =
  | { readonly type: "success"; readonly answer: RRset; readonly additional: readonly RRset[] }
  /** The name or a name below it exists, but there is no record of this type. */
  | { readonly type: "noData" }
  | { readonly type: "nameError" };

/**
 * Looks up one name and type.
 * @param name A lower-case name.
 * @param type A `TYPE` number. ANY returns only one record set (RFC 8482 §4.1).
 */
export function lookup(part: ZonePart, name: string, type: number): LookupOutcome {
  const here = part.records.filter(
    (set) => set.name.length === name.length && set.name.toLowerCase() === name,
  );
  const answer = type === TYPE.ANY ? here[0] : here.find((set) => TYPE[set.type] === type);
  if (answer !== undefined) {
    return {
      type: "success",
      answer,
      additional: type === TYPE.ANY ? [] : findTargetAddresses(answer, part.records),
    };
  }
  const exists =
    here.length > 0 ||
    part.names.some((other) => other === name || isBelow(other, name)) ||
    part.records.some((set) => set.name.length > name.length && isBelow(set.name.toLowerCase(), name));
  return { type: exists ? "noData" : "nameError" };
}

/** Returns the known A and AAAA records of an answer's targets (RFC 1035 §3.3.11, RFC 2782). */
function findTargetAddresses(answer: RRset, records: readonly RRset[]): RRset[] {
  const targets = new Set(listTargets(answer));
  if (targets.size === 0) return [];
  return records.filter(
    (set) => (set.type === "A" || set.type === "AAAA") && targets.has(set.name.toLowerCase()),
  );
}

function listTargets(answer: RRset): string[] {
  if (answer.type === "SRV") return answer.data.map((srv) => srv.target.toLowerCase());
  if (answer.type === "NS") return answer.data.map((name) => name.toLowerCase());
  return [];
}
