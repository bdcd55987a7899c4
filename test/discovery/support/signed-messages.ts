/** Messages for a signed token, with defaults. */
import type { Descriptor, Report, ReportedMember, SignedRegistration } from "#wire/signed/messages.ts";
import type { Unsigned } from "#wire/signed/token-key.ts";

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
  return { purpose: "registration", time, name, peerUrls, nonce: "0".repeat(32), ...more };
}

export function report(time: number, sequence: number, more: Partial<Report> = {}): Unsigned<Report> {
  const members = [member(1)];
  return { purpose: "report", time, size: 3, clusterId: "c1", generation: 1, sequence, members, ...more };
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
