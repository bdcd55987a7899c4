import { describe, expect, test } from "vitest";
import { buildClusterRecords } from "#discovery/dns/cluster-records.ts";
import { isPermanent, type Token } from "#discovery/rules/cluster.ts";
import { findClusterId } from "#discovery/rules/current-members.ts";
import { getDnsLabel } from "#discovery/rules/dns/dns-label.ts";
import { toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import {
  editMemberList,
  getPublishedUrl,
  replaceMemberList,
  requireEditable,
} from "#discovery/rules/dns/dns-token.ts";
import { registerMember } from "#discovery/rules/registration/register-member.ts";
import { requireLive, requireOpen } from "#discovery/rules/token-state.ts";
import { type Age, hasConvertedFields, upgradeRecord, upgradeReservations } from "#migrations/old-record.ts";
import { catchRejection, NOW, newCompleteCluster, request, rules, TOKEN } from "../discovery/support/make.ts";
import { listedMember, oldCluster, registeredMember } from "./support/old-registry.ts";

const AGES = {
  "0.2": { isTokenLabel: true, hasRightExpiry: false },
  "0.4": { isTokenLabel: false, hasRightExpiry: false },
  "0.6": { isTokenLabel: false, hasRightExpiry: true },
} satisfies Record<string, Age>;
const FOUNDERS = [registeredMember(1), registeredMember(2)];

function upgrade(version: keyof typeof AGES, changes: object = {}) {
  return requireLive(upgradeRecord(TOKEN, oldCluster(TOKEN, changes), AGES[version]));
}

test("a token whose founders registered keeps its expiry, and has no field that older versions lack", () => {
  const cluster = upgrade("0.4", { members: FOUNDERS, label: "payments" });
  expect(cluster).toMatchObject({ kind: "open", expiresAt: NOW + 1000, settings: { label: "payments" } });
  expect(hasConvertedFields(cluster)).toBe(false);
});

test("a token that is its own DNS label keeps that name, and cannot be edited by those who have seen it", () => {
  const cluster = upgrade("0.2");
  expect(getDnsLabel(cluster)).toBe(TOKEN);
  expect(isPermanent(cluster)).toBe(true);
  expect(catchRejection(() => requireEditable(cluster)).code).toBe("not_editable");
  expect(findClusterId(cluster)).toBeUndefined();
});

describe("a token that listed all its members", () => {
  const cluster = requireEditable(upgrade("0.4", { domain: "blue.example.com" }));
  const listHosts = (each: typeof cluster) =>
    each.members.map((member) => getPublishedUrl(each, member, "zone"));

  test("becomes a DNS token whose members keep their host names, also through edits", () => {
    expect(listHosts(cluster)).toEqual(["http://c1.zone:2380", "http://c2.zone:2380"]);
    const moved = editMemberList(rules(), cluster, { name: "m1", peerUrl: "http://10.0.0.9:2380" }).cluster;
    const members = [1, 2, 3].map((n) => ({ name: `m${n}`, peerUrl: `http://10.0.1.${n}:2380` }));
    const replaced = replaceMemberList(rules(), moved, { size: 3, members, settings: {} }).cluster;
    expect(listHosts(replaced)).toEqual([...listHosts(cluster), "http://m3.zone:2380"]);
  });

  test("gives no new member a host name that is in use", () => {
    const edit = { name: "C2", peerUrl: "http://10.0.0.9:2380" };
    expect(catchRejection(() => editMemberList(rules(), cluster, edit)).code).toBe("name_taken");
  });

  test.for([
    ["zone", "id"],
    ["blue.example.com", "name"],
  ] as const)("reports the host names that DNS has below %s", ([origin, labels]) => {
    const odd = requireEditable(
      upgrade("0.4", {
        domain: "blue.example.com",
        members: [listedMember(1), listedMember(2, { name: "m_2" })],
      }),
    );
    const site = { origin, labels, taken: new Set<string>(), clientPort: 2379 };
    const records = buildClusterRecords(toPublishedCluster(odd), site);
    const servers = records.find(({ name }) => name.startsWith("_etcd-server."));
    expect(servers?.data).toMatchObject(
      odd.members.map((member) => ({ target: new URL(getPublishedUrl(odd, member, origin)).hostname })),
    );
  });

  test("stays open if a member has several peer URLs, which a DNS token cannot hold", () => {
    const peerUrls = ["http://10.0.0.2:2380", "http://10.0.1.2:2380"];
    const open = upgrade("0.4", { members: [listedMember(1), listedMember(2, { peerUrls })] });
    expect(open).toMatchObject({ kind: "open", isPermanent: true, members: [{}, { peerUrls }] });
  });
});

describe("a waiting token with a listed founder gets no expiry when it completes", () => {
  const waiting = { members: [listedMember(1)], sealedIndex: undefined, expiresAt: undefined };
  const from07 = { ...newCompleteCluster(2), ...waiting, members: [listedMember(1, { isReserved: true })] };

  test.for([
    ["0.6", upgrade("0.6", waiting)],
    ["0.7", requireLive(upgradeReservations(from07 as never))],
  ] as const)("after %s", ([, cluster]) => {
    const moment = { now: NOW, nextIndex: 9 };
    const plan = registerMember(rules({ clusterTtlMs: 1000 }), requireOpen(cluster), request(2), moment);
    expect(plan.cluster).toMatchObject({ sealedIndex: 9, expiresAt: undefined });
    expect(JSON.stringify(plan.cluster)).not.toContain("isReserved");
  });
});

describe("the report of a cluster to 0.2", () => {
  const withReport = (...peerUrls: string[]) =>
    upgrade("0.2", {
      members: [...FOUNDERS, registeredMember(3)],
      report: {
        members: peerUrls.map((url, at) => ({
          id: `d${at}`,
          name: `r${at}`,
          peerUrls: [url],
          clientUrls: ["http://10.0.0.1:4001"],
          isLearner: false,
        })),
      },
    });

  test("replaces the founders if the voters have changed", () => {
    expect(withReport("http://10.0.0.7:2380")).toMatchObject({
      size: 1,
      members: [{ id: "d0", value: "r0=http://10.0.0.7:2380" }],
      settings: { clientPort: 4001 },
    });
  });

  test.for([
    ["are still the voters", ["http://10.0.0.2:2380", "http://10.0.0.1:2380"]],
    ["supply the addresses of the voters' host names", [`http://c1.${TOKEN}.zone:2380`]],
  ] as const)("keeps the founders and proxies if the founders %s", ([, urls]) => {
    expect(withReport(...urls)).toMatchObject({ size: 2, members: [...FOUNDERS, registeredMember(3)] });
  });
});

test.for([
  ["no object", "text"],
  ["a member without a name", oldCluster(TOKEN, { members: [{ id: "c1" }] })],
  ["another token", oldCluster("discovery/other" as Token)],
  ["a tombstone without a time", { token: TOKEN, reason: "deleted" }],
] as const)("a record with %s is damaged", ([, old]) => {
  expect(upgradeRecord(TOKEN, old, AGES["0.6"])).toBeUndefined();
});
