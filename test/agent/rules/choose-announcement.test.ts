import { expect, it } from "vitest";
import { chooseAnnouncement } from "#agent/rules/choose-announcement.ts";
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import { DAMAGED, HOUR_MS, makeContact, makeData, makeLineage, makeSurvivor, serve } from "./builders.ts";

const FOLLOWS = { member: { role: "follower" } } as const;
const LEADERLESS = { member: { role: "no-leader" } } as const;
const faults = [{ kind: "report", problem: "cannot read /etc/etcd/ca.pem" }] as const;
const OTHER = { data: makeData(1, { clusterId: "c2" }) };

function announce(more: Partial<MachineStatus>, leaderlessMs = 0): string | undefined {
  const news = chooseAnnouncement(makeSurvivor(1, {}, more), "c1", leaderlessMs);
  return news && `${news.kind}: ${news.reason}`;
}

it.for<[string, Partial<MachineStatus>]>([
  ["is starting", {}],
  ["has a leader", FOLLOWS],
  ["cannot ask its member", { member: { role: "unknown" } }],
  ["has a leader before its data is known", { ...FOLLOWS, data: undefined }],
  ["serves from damaged data", { ...FOLLOWS, data: makeData(1, DAMAGED) }],
  [
    "has a fault that its reports can tell",
    { ...FOLLOWS, faults: [{ kind: "backup", problem: "no bucket" }] },
  ],
  ["has replaced the token's cluster", { ...FOLLOWS, ...OTHER, lineage: makeLineage() }],
])("a machine that %s announces nothing", ([, status]) => {
  expect(announce(status, HOUR_MS)).toBeUndefined();
});

it.for<[string, Partial<MachineStatus>]>([
  [
    "lost-writes: it has writes that the recovered cluster lacks, in member in its data directory",
    { data: makeData(1, { hasLostWrites: true }) },
  ],
  [
    "lost-writes: it has writes that the recovered cluster lacks, in aside-1 in its data directory",
    { ...FOLLOWS, aside: [makeData(1, { hasLostWrites: true, folder: "aside-1" })] },
  ],
  [
    "no-quorum: the first member of the recovered cluster does not start; see its log",
    { activity: { type: "failed", reason: "a private log" } },
  ],
  ["waiting: its data is damaged", { data: makeData(1, DAMAGED) }],
  [
    "waiting: the cluster is full",
    { data: undefined, activity: { type: "waiting", reason: "the cluster is full" } },
  ],
  ["split: it belongs to cluster c2, but the token follows cluster c1", { ...FOLLOWS, ...OTHER }],
  ["other-cluster: it belongs to cluster c2, but the token follows cluster c1", { ...LEADERLESS, ...OTHER }],
  ["cannot-report: cannot read …", { ...FOLLOWS, faults }],
  [
    "cannot-report: a certificate has expired",
    { member: { role: "unknown", fault: { problem: "a certificate has expired" } }, faults },
  ],
  ["no-quorum: it has a new address, and no leader", { ...LEADERLESS, peerUrls: makeContact(9).peerUrls }],
])("a machine announces at once: %s", ([expected, status]) => {
  expect(announce(status)).toBe(expected);
});

it("a member without a leader stays quiet for as long as an election may take", () => {
  expect(announce(LEADERLESS, 4999)).toBeUndefined();
  expect(announce({ ...LEADERLESS, data: undefined }, 4999)).toBeUndefined();
  expect(announce(LEADERLESS, 5000)).toBe("no-quorum: it has no leader");
});

it("a token without a report is no sign of a split", () => {
  expect(chooseAnnouncement(serve(makeSurvivor(1)), undefined, 0)).toBeUndefined();
});

it("an announcement hides the paths of files, but not URLs", () => {
  const reason = `/var/lib/etcd: see "/etc/a.pem" (/etc/b.pem), /metrics and https://example.com/a/b`;
  expect(announce({ activity: { type: "waiting", reason } })).toBe(
    `waiting: …: see "…" (…), /metrics and https://example.com/a/b`,
  );
});
