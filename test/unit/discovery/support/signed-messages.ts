/** Messages for a signed token, with defaults. */
import { generateKeyPairSync, sign } from "node:crypto";
import type {
  Announcement,
  Descriptor,
  Envelope,
  Health,
  Report,
  ReportedMember,
  SignedRegistration,
} from "#discovery-api/signed/messages.ts";
import type { Unsigned } from "#discovery-api/signed/token-key.ts";
import {
  deriveTokenFromKey,
  PUBLIC_KEY_PREFIX,
  SIGNATURE_CONTEXT,
} from "#discovery-api/signed/verify-message.ts";

export const DAY_MS = 86_400_000;

export function descriptor(time: number, more: Partial<Descriptor> = {}): Unsigned<Descriptor> {
  return { purpose: "descriptor", time, size: 3, foundUntil: time + DAY_MS, ...more };
}

export function registration(
  time: number,
  n: number,
  more: Partial<SignedRegistration> = {},
): Unsigned<SignedRegistration> {
  const { name, peerUrls } = member(n);
  return { purpose: "registration", time, name, peerUrls, nonce: String(n).padStart(32, "0"), ...more };
}

export function report(time: number, sequence: number, more: Partial<Report> = {}): Unsigned<Report> {
  const members = [member(1)];
  return { purpose: "report", time, size: 3, clusterId: "c1", generation: 1, sequence, members, ...more };
}

export function announcement(
  time: number,
  n: number,
  kind: Announcement["kind"] = "waiting",
): Unsigned<Announcement> {
  const { name, peerUrls } = member(n);
  return { purpose: "announcement", time, name, peerUrls, agentPort: 2384, kind, reason: "the <reason>" };
}

export function member(n: number, more: Partial<ReportedMember> = {}): ReportedMember {
  const host = `http://10.0.0.${n}`;
  return {
    id: `a${n}`,
    name: `m${n}`,
    peerUrls: [`${host}:2380`],
    clientUrls: [`${host}:4001`],
    isLearner: false,
    ...more,
  };
}

/** A health check in which members 1 to 3 are healthy. */
export function health(time: number, more: Partial<Health> = {}): Health {
  const members = [1, 2, 3].map(
    (n) => ({ id: `a${n}`, state: "up", version: "3.5.16", dbBytes: 20_480 }) as const,
  );
  return { time, by: "a1", hasQuorum: true, leader: "a1", members, alarms: [], ...more };
}

/** Returns the `members` field of a health check in which these members are unreachable. */
export function withUnreachable(...numbers: number[]): Pick<Health, "members"> {
  return {
    members: health(0).members.map((each, at) =>
      numbers.includes(at + 1) ? { id: each.id, state: "unreachable" } : each,
    ),
  };
}

/** A report of members 1 to 3 that includes a health check. */
export function reportWithHealth(
  time: number,
  sequence: number,
  found: Partial<Health> = {},
): Unsigned<Report> {
  return report(time, sequence, { members: [1, 2, 3].map((n) => member(n)), health: health(time, found) });
}

/** Signs a message for the victim's token with an unrelated key, which `TokenKey` would never do. */
export function signWithForeignKey(
  victim: string,
  unsigned: Unsigned,
): { ownToken: string; envelope: Envelope } {
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const key = publicKey
    .export({ format: "der", type: "spki" })
    .toString("hex")
    .slice(PUBLIC_KEY_PREFIX.length);
  const message = JSON.stringify({ ...unsigned, token: victim });
  const signature = sign(null, Buffer.from(SIGNATURE_CONTEXT + message), privateKey).toString("hex");
  return { ownToken: deriveTokenFromKey(key), envelope: { key, message, signature } };
}
