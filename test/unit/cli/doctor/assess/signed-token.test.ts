/** States of a signed token, and differences from its cluster, that are slow to produce with real processes. */
import { expect, test } from "vitest";
import { assessListing, type TokenListing } from "#cli/doctor/assess/listing.ts";
import { assessSignedToken, type SignedFacts } from "#cli/doctor/assess/signed-token.ts";
import { addVerdict } from "#cli/doctor/assess/verdict.ts";
import { diagnosePeers, diagnoseToken } from "#cli/doctor/diagnose-cluster.ts";
import type { ReportSection } from "#cli/doctor/finding.ts";
import { verifyState } from "#discovery-api/client/signed/verify-state.ts";
import type { Health } from "#discovery-api/signed/messages.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { RefusedError } from "#lib/errors.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { NO_TLS } from "#net/pki/tls.ts";
import { getFreePort } from "#test/support/ports.ts";
import {
  announcement,
  DAY_MS,
  reportWithHealth,
  withUnreachable,
} from "#test/unit/discovery/support/signed-messages.ts";

const key = new TokenKey();
const A = { name: "a", peerUrls: ["http://a:1"], clientUrls: ["http://a:2"], isLearner: false };

function founded(foundUntil: number, ...names: string[]): SignedFacts["state"] {
  const nonce = "0".repeat(32);
  return verifyState(key.token, {
    descriptor: key.sign({ purpose: "descriptor", time: 1, size: 1, foundUntil }),
    registrations: names.map((name) =>
      key.sign({ purpose: "registration", time: 1, name, peerUrls: A.peerUrls, nonce }),
    ),
  });
}

test.for<[string, SignedFacts["state"], string, string]>([
  ["founders but no report", founded(20, "a"), "token_unreported", "quorate adopt --join-url"],
  ["neither founders nor a report", founded(0), "token_unreported", "quorate adopt --join-url"],
  ["an ended founding window", founded(5), "founding_ended", "quorate new --signed"],
  [
    "no entry at its service",
    new RefusedError("token_unknown", ""),
    "token_unknown",
    "quorate adopt --join-url",
  ],
  [
    "a forged message",
    new RefusedError("bad_signature", "forged", { advice: "move it" }),
    "token_forged",
    "move it",
  ],
])("doctor reports a signed token with %s", ([, state, code, fix]) => {
  const facts: SignedFacts = { type: "signed", state, wrongClock: undefined, service: undefined, now: 10 };
  const { findings } = assessSignedToken("", facts, undefined);
  expect(findings).toMatchObject([{ code, fix: expect.stringContaining(fix) as string }]);
});

test.for([
  [2, []],
  [1, ["majority_gone", "peer_refused"]],
] as const)(
  "with one of %i founders registered, doctor's findings for its closed port are %j",
  async ([size, codes]) => {
    const peerUrls = [`http://127.0.0.1:${await getFreePort()}`];
    const state = verifyState(key.token, {
      descriptor: key.sign({ purpose: "descriptor", time: 1, size, foundUntil: 20 }),
      registrations: [
        key.sign({ purpose: "registration", time: 1, name: "a", peerUrls, nonce: "0".repeat(32) }),
      ],
    });
    const facts: SignedFacts = { type: "signed", state, wrongClock: undefined, service: undefined, now: 10 };
    const found = diagnoseToken("", facts, undefined, {});
    const sections = await diagnosePeers(found, { tls: openTlsFiles(NO_TLS) }, { timeoutMs: 5000 });
    expect(sections.flatMap(({ findings }) => findings.map(({ code }) => code))).toEqual(codes);
  },
);

const signed = (member: object, size = 1): TokenListing => ({
  clusterId: "c",
  size,
  members: [{ ...A, id: "1", ...member }],
});
const listed = (name: string, url: string): TokenListing => ({
  clusterId: undefined,
  members: [{ name, peerUrls: [url] }],
});

test.for<[string, TokenListing, RegExp]>([
  [
    "a moved member",
    signed({ peerUrls: ["http://old:1"] }),
    /^token_outdated .*a has moved from http:..old:1 to http:..a:1$/,
  ],
  ["a new client URL", signed({ clientUrls: [] }), /^token_outdated .*a now serves clients at http:..a:2$/],
  ["a promotion", signed({ isLearner: true }), /^token_outdated .*a is now a voting member$/],
  [
    "a new member at the same address",
    signed({ id: "2" }),
    /a \(2\) is no longer a member; a \(1\) was added$/,
  ],
  ["more voters than the size", signed({}, 0), /^token_surplus /],
  ["an open token's other cluster", { clusterId: "d", members: [] }, /^token_other_cluster /],
  ["a moved member without an ID", listed("a", "http://old:1"), /a has moved/],
  ["a renamed member without an ID", listed("old", "http://a:1"), /old is now named a$/],
  ["nothing for another name of a member's address", listed("a", "http://alias:1"), /^$/],
])("comparing a token with its cluster shows %s", ([, listing, expected]) => {
  const cluster = { clusterId: 0xcn, members: [{ ...A, id: 1n }] };
  const findings = [...assessListing(listing, cluster, new Set(["http://a:1", "http://alias:1"]))];
  expect(findings.map(({ code, what }) => `${code} ${what}`).join("\n")).toMatch(expected);
});

function examineToken(state: SignedFacts["state"], now: number): ReportSection | undefined {
  const facts: SignedFacts = { type: "signed", state, wrongClock: undefined, service: undefined, now };
  const { section, reported } = diagnoseToken("", facts, undefined, {});
  return addVerdict([section], reported)[0];
}

test.for<[string, Partial<Health>, number, string[]]>([
  ["is healthy", {}, 0, []],
  ["has an unreachable member", withUnreachable(2), 0, ["error member_unreachable"]],
  ["has lost its quorum", { hasQuorum: false }, 0, ["error no_quorum"]],
  ["has lost its majority", { ...withUnreachable(2, 3), hasQuorum: false }, 0, ["error member_unreachable"]],
  ["has been silent for a day", withUnreachable(2), DAY_MS, ["error cluster_silent"]],
  ["could not replace a member", { healingFault: "no certificate; set one" }, 0, ["warning cannot_heal"]],
])("doctor tells from the token alone that a cluster %s", ([, found, now, codes]) => {
  const state = verifyState(key.token, { report: key.sign(reportWithHealth(0, 1, found)) });
  const section = examineToken(state, now);
  expect(section?.findings.map(({ severity, code }) => `${severity} ${code}`)).toEqual(codes);
  expect(section?.seen).toMatch(/checked \w+ ago$/);
});

test("doctor reports an announced fault without the secret, until the announcement expires", () => {
  const announcements = [key.sign(announcement(1, 1, "cannot-report")), key.sign(announcement(1, 2))];
  const state = verifyState(key.token, { report: key.sign(reportWithHealth(0, 1, {})), announcements });
  expect(examineToken(state, 2)?.findings).toMatchObject([{ code: "cannot_report", severity: "error" }]);
  expect(examineToken(state, DAY_MS)?.findings).toMatchObject([{ code: "cluster_silent" }]);
});
