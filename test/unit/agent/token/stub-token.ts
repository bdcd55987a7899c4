/** A real token reader in front of a service whose responses and clock the test sets. Nothing is signed. */
import { vi } from "vitest";
import { openReportMemory } from "#agent/token/report-memory.ts";
import { type SignedTokenCalls, TokenReader } from "#agent/token/token-reader.ts";
import type { Verified, VerifiedState } from "#discovery-api/client/signed/verify-state.ts";
import type { Announcement, Report } from "#discovery-api/signed/messages.ts";
import { makeContact, makeReport, NOW } from "../rules/builders.ts";

const SIGNED = { token: "t", time: NOW, envelope: { key: "", message: "", signature: "" } };

/** A token for five members, at which machine 1 has registered. */
export const FOUNDING: VerifiedState = {
  descriptor: { ...SIGNED, purpose: "descriptor", size: 5, foundUntil: NOW },
  registrations: [{ ...SIGNED, ...makeContact(1), purpose: "registration", nonce: "" }],
  report: undefined,
};

export function makeVerifiedReport(more: Partial<Report> = {}): Verified<Report> {
  return { ...SIGNED, ...makeReport(), purpose: "report", sequence: 1, ...more };
}

export function makeAnnouncement(n: number, more: Partial<Announcement> = {}): Announcement {
  return {
    ...SIGNED,
    ...makeContact(n),
    purpose: "announcement",
    kind: "waiting",
    reason: "it is a spare",
    ...more,
  };
}

export function stubToken(shown: Partial<VerifiedState> = {}) {
  const state = { ...FOUNDING, ...shown };
  const service = {
    key: { token: "t", sign: () => SIGNED.envelope },
    read: vi.fn<SignedTokenCalls["read"]>().mockResolvedValue(state),
    post: vi.fn<SignedTokenCalls["post"]>().mockResolvedValue(state),
    checkClock: () => undefined,
    retryAfterMs: 0,
  };
  const open = vi.fn<() => SignedTokenCalls>(() => service);
  const time = { nowMs: 0 };
  return { service, open, time, reader: new TokenReader("t", open, openReportMemory("t"), () => time.nowMs) };
}
