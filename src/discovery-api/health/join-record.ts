/** The key in which a joining machine records its progress, and from which doctor learns of an unfinished join. Pure. */
import { parseJsonObject } from "#lib/json-object.ts";

/** Holds a JoinRecord as JSON. */
export const JOIN_RECORD_KEY = "/_quorate/join/record";

const STEPS = ["remove", "add", "promote", "done"] as const;

/** Written before each step. It has no lease, so that another machine can continue after a crash. */
export interface JoinRecord {
  readonly step: (typeof STEPS)[number];
  /** The name and the peer URLs of the joining machine. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** The number of voting members to restore, if the cluster was larger than its token. Otherwise 0. */
  readonly voters: number;
}

/** Parses the value of JOIN_RECORD_KEY. Returns undefined for a malformed value, which the next step overwrites. */
export function parseJoinRecord(text: string): JoinRecord | undefined {
  const { step: given, name, peerUrls, voters } = parseJsonObject(text) ?? {};
  const step = STEPS.find((each) => each === given);
  if (step === undefined || typeof name !== "string" || typeof voters !== "number") return undefined;
  if (!Array.isArray(peerUrls) || !peerUrls.every((url) => typeof url === "string")) return undefined;
  return { step, name, peerUrls, voters };
}
