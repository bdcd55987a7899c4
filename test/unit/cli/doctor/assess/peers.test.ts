/** Latencies and version skews that cannot be reproduced on one machine. */
import { expect, test } from "vitest";
import { assessPeers } from "#cli/doctor/assess/peers.ts";
import { assessLostNames } from "#cli/doctor/assess/token-names.ts";
import type { PeerFacts, PeerInfo } from "#cli/doctor/collect/peers.ts";

function peer(name: string, answer: Partial<PeerInfo>): PeerFacts {
  return {
    name,
    url: `http://${name}:2380`,
    connection: { type: "connected", shown: undefined, answer: "" },
    answer: { clusterId: 1n, members: [], version: "3.5.16", roundTripMs: 1, aheadMs: 0, ...answer },
    reason: "",
  };
}

const evaluate = (...peers: readonly PeerFacts[]): ReturnType<typeof assessPeers> =>
  assessPeers({
    peers,
    identity: undefined,
    isIncomplete: false,
    srvDomain: undefined,
    isAutoTls: false,
    electionMs: 1000,
    now: new Date(),
  });

const findings = (...peers: readonly PeerFacts[]): Record<string, string> =>
  Object.fromEntries(evaluate(...peers).findings.map(({ code, what }) => [code, what]));

test("a single peer that etcd has numbered is described by its URL", () => {
  expect(
    evaluate({ ...peer("a", {}), name: "0", connection: { type: "refused" }, answer: undefined }),
  ).toMatchObject({
    seen: "the only peer URL does not answer",
    findings: [{ what: "nothing is listening at http://a:2380: connection refused" }],
  });
});

test("versions may be one minor apart, while a cluster is upgraded", () => {
  const old = peer("a", { version: "3.4.23" });
  const older = peer("b", { version: "3.3.27" });
  expect(findings(old, peer("c", {}))).toEqual({});
  expect(findings(old, older, peer("c", {}))).toEqual({
    version_skew: "b runs etcd 3.3.27 and c runs 3.5.16, more than one minor version apart",
  });
});

test("doctor reports an election timeout shorter than ten round trips", () => {
  expect(findings(peer("near", { roundTripMs: 100 }))).toEqual({});
  expect(findings(peer("near", {}), peer("far", { roundTripMs: 180 }))).toEqual({
    election_timeout_short: expect.stringContaining("far (http://far:2380) takes 180 ms") as string,
  });
});

test("a clock may be off by a second plus half a round trip", () => {
  expect(findings(peer("a", { aheadMs: 1040, roundTripMs: 100 }))).toEqual({});
  expect(findings(peer("a", { aheadMs: -1050 }))).toEqual({
    clock_skew: expect.stringContaining("is 1.1 s behind this machine's") as string,
  });
});

test("data from another cluster may be the real data, so doctor asks before it advises giving it up", () => {
  const section = assessPeers({
    peers: [peer("a", {})],
    identity: { clusterId: 2n, nodeId: 1n },
    isIncomplete: false,
    srvDomain: undefined,
    isAutoTls: false,
    electionMs: 1000,
    now: new Date(),
  });
  expect(section.findings[0]?.fix).toMatch(/which cluster has your data; only if .* aside/);
});

test("names that no longer resolve get one step, and a link to the others", () => {
  const [finding] = assessLostNames([`http://a.dns${"0".repeat(32)}.zone.test:2380`]);
  expect(finding?.fix.split("; ")).toEqual([
    expect.stringContaining('curl "$URL?status"'),
    expect.stringContaining("`quorate docs troubleshoot/repair the-members-dns-names-are-gone`"),
  ]);
});
