import { expect, test } from "vitest";
import {
  adviseUpgrade,
  checkUpgrade,
  findRevocationGap,
  type RevocationFacts,
} from "#agent/rules/etcd-releases.ts";
import { makeSurvivor } from "./builders.ts";

const FACTS: RevocationFacts = {
  protection: { peer: "derived", client: "derived" },
  hasConfigFile: false,
  hasOwnList: false,
  hasHttpUrls: false,
  admitsClientsAsPeers: false,
};

test.for([
  ["3.4.23", "3.4", "etcd 3.5 is safe next"],
  ["3.5.16 3.5.30", "3.5", "needs etcd 3.5.26 or later before 3.6"],
  ["3.5.26 3.5.30", "3.5", "Before etcd 3.6, delete all v2 keys"],
  ["3.5.30 3.6.14", "3.5", "Bring every machine to etcd 3.6"],
  ["3.6.14", "3.5", "Run `quorate restart` once more"],
  ["3.6.14", "3.6", "etcd 3.7 is safe next"],
  ["3.7.1", "3.7", undefined],
] as const)("for etcd %s, started at cluster version %s, the advice is: %s", ([versions, minor, advice]) => {
  const format = { clusterVersion: `${minor}.0`, hasV2Entries: true, hasStaleLearners: false };
  const machines = versions
    .split(" ")
    .map((own, at) => makeSurvivor(at + 1, { format }, { programVersion: { own } }));
  expect(adviseUpgrade(machines) ?? "").toMatch(advice ?? /^$/);
});

test("etcd 3.7 only replaces a member that has started in a cluster of 3.6", () => {
  const upgrade = (clusterVersion: string, own: string) => (): void => {
    const format = { clusterVersion, hasV2Entries: true, hasStaleLearners: false };
    checkUpgrade(makeSurvivor(1, { format }, { programVersion: { own: "3.6.14" } }), { own });
  };
  expect(upgrade("3.5.0", "3.7.1")).toThrow("install etcd 3.6 again");
  expect(upgrade("3.5.0", "3.6.14")).not.toThrow();
  expect(upgrade("3.6.0", "3.7.1")).not.toThrow();
});

test("a cluster of nodes gets no advice about etcd", () => {
  expect(
    adviseUpgrade([makeSurvivor(1, {}, { programVersion: { own: "3.5.0", isNode: true } })]),
  ).toBeUndefined();
});

test.for([
  [{}, "3.4.23", undefined],
  [{ protection: { peer: "derived", client: "tls" } }, "3.7.1", "without a certificate"],
  [{ protection: { peer: "derived", client: "plain", remote: FACTS.protection } }, "3.7.1", undefined],
  [{ protection: { peer: "tls", client: "own-ca" } }, "3.7.1", "the peer port serves"],
  [{ admitsClientsAsPeers: true }, "3.7.1", "the same CA"],
  [{ hasConfigFile: true }, "3.7.1", "--config-file"],
  [{ hasOwnList: true }, "3.7.1", "--client-crl-file"],
  [{ hasOwnList: true, protection: { peer: "derived", client: "plain" } }, "3.7.1", "--client-crl-file"],
  [{ hasHttpUrls: true }, "3.4.45", "before 3.5.32"],
  [{ hasHttpUrls: true }, "3.6.12", "before 3.6.13"],
  [{ hasHttpUrls: true }, "3.5.32", undefined],
  [{ hasHttpUrls: true }, undefined, "before 3.5.32"],
] as const)(
  "with %j, etcd %s ignores the revoked certificates for this reason: %s",
  ([more, own, reason]) => {
    const gap = findRevocationGap({ ...FACTS, ...more }, own && { own });
    expect(gap?.problem ?? "").toMatch(reason ?? /^$/);
  },
);
