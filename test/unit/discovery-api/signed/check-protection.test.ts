import { expect, test } from "vitest";
import {
  checkFounderProtection,
  checkProtection,
  type MemberProtection,
} from "#discovery-api/signed/check-protection.ts";
import type { Protection } from "#discovery-api/signed/protection.ts";
import { getErrorCode } from "#lib/errors.ts";

const PLAIN = { peer: "plain", client: "plain" } as const;
const OWN = { peer: "own-ca", client: "own-ca" } as const;
const DERIVED = { peer: "derived", client: "derived" } as const;
const OPEN = { ...OWN, client: "plain" } as const;
const TLS = { ...OWN, client: "tls" } as const;
const LOOPBACK = { ...OPEN, remote: OWN };
const FLAGGED = { ...TLS, allowsLess: true };
const SILENT: MemberProtection = { name: "silent" };
const OBSERVED: MemberProtection = { name: "observed", protection: OWN, isObserved: true };

function getVerdict(
  check: typeof checkProtection,
  own: Protection,
  others: readonly (Protection | MemberProtection)[],
): string {
  try {
    check(
      own,
      others.map((each) => ("name" in each ? each : { name: "other", protection: each })),
    );
    return "ok";
  } catch (error) {
    return getErrorCode(error);
  }
}

test.for<[string, string, Protection, (Protection | MemberProtection)[]]>([
  ["has the cluster's settings", "ok", TLS, [TLS, TLS, SILENT]],
  ["has more protection", "ok", OWN, [OPEN]],
  ["has plain URLs", "less_protection", OPEN, [TLS]],
  ["lacks client authentication", "less_protection", TLS, [OWN]],
  ["has the flag", "ok", FLAGGED, [OWN]],
  ["is as weak as all members but one", "less_protection", TLS, [TLS, TLS, OWN]],
  ["adds plain text on loopback", "less_protection", LOOPBACK, [OWN]],
  ["offers to the network what members offer on loopback", "less_protection", OPEN, [LOOPBACK]],
  ["has the loopback URL of the only agent that answers", "ok", LOOPBACK, [LOOPBACK, OBSERVED]],
  ["has a loopback URL for which no agent vouches", "less_protection", LOOPBACK, [OBSERVED]],
  ["hears only from a minority", "protection_unknown", TLS, [TLS, SILENT]],
  ["hears only from members with the flag", "protection_unknown", TLS, [FLAGGED, FLAGGED, SILENT]],
  ["has mutual TLS and hears from nobody", "ok", DERIVED, [SILENT]],
  ["meets silent members with plain URLs", "ok", PLAIN, [{ ...SILENT, plainSides: ["peer", "client"] }]],
  ["has the defaults in a plain cluster", "protection_mismatch", DERIVED, [PLAIN]],
  ["has the defaults in a cluster with its own CA", "protection_mismatch", DERIVED, [OWN]],
  ["has the flag but no derived peer certificate", "protection_mismatch", FLAGGED, [DERIVED]],
])("the verdict on a newcomer that %s is %s", ([, verdict, own, others]) => {
  expect(getVerdict(checkProtection, own, others)).toBe(verdict);
});

test("whether two founders fit together does not depend on their order", () => {
  const open = { ...DERIVED, client: "plain" } as const;
  const all = [PLAIN, OWN, DERIVED, OPEN, TLS, LOOPBACK, FLAGGED, open, { ...open, allowsLess: true }];
  const fits = (a: Protection, b: Protection): boolean => getVerdict(checkFounderProtection, a, [b]) === "ok";
  expect(all.filter((a) => all.some((b) => fits(a, b) !== fits(b, a)))).toEqual([]);
  expect(all.filter((each) => fits(each, OWN))).toEqual([OWN, FLAGGED]);
});

test("a CA that was only observed may be that of a new secret", () => {
  expect(() => checkProtection(DERIVED, [OBSERVED])).toThrow(/another CA; .*use the new join URL/);
});
