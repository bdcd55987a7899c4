/**
 * On a public service, a signed message may only be as large as its cluster needs, because a small request can make the
 * service parse and render all of it. The parser cannot check this, because it also reads the stored messages. Pure.
 */
import { type Envelope, REPORTED_URLS_MAX } from "#discovery-api/signed/messages.ts";
import type { TokenRecord } from "../cluster.ts";
import { rejectRequest } from "../rejection.ts";
import type { Rules } from "../rule-inputs.ts";
import { readAnyMessage } from "./envelope.ts";

/** A report may exceed `--max-size` by this many members, because a replacement can join before the old member leaves. */
export const SPARE_MEMBERS = 2;

/** An ordinary machine needs 400 characters, and one with long names 1,100. */
const LENGTH_PER_MACHINE_MAX = 2048;
/** This leaves room for the fields of a newer version. Unknown fields can be built to take far longer to parse than ours. */
const UNKNOWN_LENGTH_PER_MACHINE_MAX = 256;

/**
 * Accepts whatever is no larger than a message that the token already has, so that a running cluster keeps reporting after
 * an upgrade, or after the operator has set `--public`.
 * @throws RefusedError value_malformed.
 */
export function checkMessageSize(
  { isPublic, maxSize }: Rules,
  state: TokenRecord | undefined,
  envelope: Envelope,
): void {
  if (isPublic !== true) return;
  const { report, registrations = [], announcements = [] } = state?.kind === "signed" ? state.signed : {};
  const stored = [report ?? [], registrations, announcements].flat();
  const check = (what: string, measure: (each: Envelope) => number, limit: number): void => {
    const size = measure(envelope);
    if (size <= limit || stored.some((each) => measure(each) >= size)) return;
    const problem = `the ${readAnyMessage(envelope).purpose} has ${size} ${what}, and a public service accepts ${limit}`;
    rejectRequest("value_malformed", problem, {
      advice: "give the machines fewer or shorter URLs, and the same version of quorate as the service",
    });
  };
  check("peer or client URLs for one machine", countUrls, REPORTED_URLS_MAX);
  check("characters for each machine", measureLengthPerMachine, LENGTH_PER_MACHINE_MAX);
  check(
    "characters of unknown fields for each machine",
    measureUnknownLength,
    UNKNOWN_LENGTH_PER_MACHINE_MAX,
  );
  check("checked members or alarms", countHealthEntries, 2 * (maxSize + SPARE_MEMBERS));
}

function countUrls(envelope: Envelope): number {
  const message = readAnyMessage(envelope);
  if (message.purpose !== "report") return "peerUrls" in message ? message.peerUrls.length : 0;
  return Math.max(
    ...message.members.flatMap(({ peerUrls, clientUrls }) => [peerUrls.length, clientUrls.length]),
  );
}

function measureLengthPerMachine(envelope: Envelope): number {
  return Math.ceil(envelope.message.length / countMachines(envelope));
}

function measureUnknownLength(envelope: Envelope): number {
  const knownLength = JSON.stringify(readAnyMessage(envelope)).length;
  return Math.ceil((envelope.message.length - knownLength) / countMachines(envelope));
}

/** A report also has room for its settings and its health. */
function countMachines(envelope: Envelope): number {
  const message = readAnyMessage(envelope);
  return message.purpose === "report" ? message.members.length + SPARE_MEMBERS : 1;
}

function countHealthEntries(envelope: Envelope): number {
  const message = readAnyMessage(envelope);
  const { members = [], alarms = [] } = (message.purpose === "report" && message.health) || {};
  return Math.max(members.length, alarms.length);
}
