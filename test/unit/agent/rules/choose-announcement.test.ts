import { expect, it } from "vitest";
import { chooseAnnouncement, toPublicError } from "#agent/rules/choose-announcement.ts";
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import { DAMAGED, HOUR_MS, makeContact, makeData, makeLineage, makeSurvivor, serve } from "./builders.ts";

const FOLLOWS = { member: { role: "follower" } } as const;
const LEADERLESS = { member: { role: "no-leader" } } as const;
const faults = [{ kind: "report", problem: "cannot read /etc/etcd/ca.pem" }] as const;
const failure = { problem: "open /etc/key: denied", attempts: 4, forMs: 5000 };
const FAILED = { activity: { type: "failed", reason: failure.problem }, failure } as const;
const OTHER = { data: makeData(1, { clusterId: "c2" }) };

function announce(more: Partial<MachineStatus>, leaderlessMs = 0): string | undefined {
  const news = chooseAnnouncement(makeSurvivor(1, {}, more), "c1", leaderlessMs);
  return news && `${news.kind}: ${news.reason}`;
}

it.for<[string, Partial<MachineStatus>]>([
  ["is starting", {}],
  ["has a leader", FOLLOWS],
  ["has only just failed", { ...FAILED, failure: { ...failure, forMs: 4999 } }],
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
  ["no-quorum: its member has failed: open …: denied", FAILED],
  ["no-quorum: its member has failed: open …: denied", { failure, member: { role: "starting" } }],
  ["waiting: its member has failed: open …: denied", { ...FAILED, isUnpromoted: true }],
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
  expect(announce({ ...LEADERLESS, failure }, 5000)).toBe("no-quorum: it has no leader");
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

it("a waiting machine announces the error of its trial start without values", () => {
  const reason =
    'etcd does not start with these settings, so the cluster was not changed: bad value "hunter2"';
  expect(announce({ activity: { type: "waiting", reason } })).toBe(
    "waiting: etcd does not start with these settings, so the cluster was not changed: bad value …",
  );
});

it.for([
  ["yaml: cannot unmarshal !!str `hunter2` into int", "yaml: cannot unmarshal !!str … into int"],
  [
    'invalid value "hunter\\"2" for flag -auth-token: parse error',
    "invalid value … for flag -auth-token: parse error",
  ],
  ["panic: oops\ngoroutine 1 hunter2", "panic: oops"],
  ['panic: cannot apply key:"a b', "panic: cannot apply key:…"],
  ["panic: bad request {Key:password Value:hunter2}", "panic: bad request …"],
  ["unknown option sign-key=hunter2 in 'a b'", "unknown option sign-key=… in …"],
  ["open data/member/wal: no space left on device", "open …: no space left on device"],
  ["cannot reach https://bob:hunter2@proxy/x?y (bob:hunter2@proxy)", "cannot reach … (…)"],
  [`bad secret ${"0123456789abcdef".repeat(4)}`, "bad secret SECRET"],
  ["the agent's listen tcp 10.0.1.1:2379: in use", "the agent's listen tcp 10.0.1.1:2379: in use"],
])("the member's error %j is published as %j", ([error = "", expected]) => {
  expect(toPublicError(error)).toBe(expected);
});
