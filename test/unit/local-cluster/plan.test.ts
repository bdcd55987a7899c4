import { expect, test } from "vitest";
import { listOpenTokenHints } from "#local-cluster/hints.ts";
import {
  buildTokenOptions,
  enablesV2,
  listMemberFlags,
  listMemberNames,
  type Plan,
} from "#local-cluster/plan.ts";

const plan: Plan = {
  size: 2,
  members: listMemberNames(3).map((name, at) => ({
    name,
    clientPort: 2379 + 10 * at,
    peerPort: 2380 + 10 * at,
  })),
  bootstrap: "token",
  etcd: "",
  servicePort: 8087,
  dnsPort: 8053,
  discoveryUrl: "http://127.0.0.1:8087/abc",
};
const byDns: Plan = { ...plan, bootstrap: "dns", domain: "xyz.discovery.internal" };

function getFlagsAt(clusterPlan: Plan, at: number): readonly string[] {
  const member = clusterPlan.members[at];
  if (member === undefined) throw new Error(`no member ${at}`);
  return listMemberFlags(clusterPlan, member, "up/data", ["--more"]);
}

test("up starts token members with their own addresses and the same discovery URL", () => {
  expect(buildTokenOptions(plan)).toEqual({ size: 2, members: [] });
  expect(getFlagsAt(plan, 1)).toEqual([
    "--name=infra2",
    "--data-dir=up/data",
    "--listen-peer-urls=http://127.0.0.1:2390",
    "--initial-advertise-peer-urls=http://127.0.0.1:2390",
    "--listen-client-urls=http://127.0.0.1:2389",
    "--advertise-client-urls=http://127.0.0.1:2389",
    "--discovery=http://127.0.0.1:8087/abc",
    "--more",
  ]);
});

test.each<[title: string, isOn: boolean, changes: Partial<Plan>, version: string, flags: string[]]>([
  ["nodes", true, {}, "", ["--cluster-version=3.5"]],
  ["etcd 3.4", true, { etcd: "etcd" }, "etcd Version: 3.4.23\n", []],
  ["etcd 3.5", true, { etcd: "etcd" }, "etcd Version: 3.5.16\n", []],
  ["etcd 3.6", false, { etcd: "etcd" }, "etcd Version: 3.6.14\n", []],
  ["an etcd of unknown version", false, { etcd: "etcd" }, "", []],
  ["nodes that act as 3.7", false, {}, "", ["-cluster-version", "3.7"]],
  ["members with --enable-v2=false", false, {}, "", ["--enable-v2=false"]],
  ["members with --v2-deprecation", false, {}, "", ["--metrics=basic", "--v2-deprecation=write-only"]],
  ["a signed cluster", false, { bootstrap: "signed" }, "", []],
  ["a restored cluster", false, { bootstrap: "restored" }, "", []],
])("up enables the v2 API for %s: %s", (_title, isOn, changes, version, flags) => {
  expect(enablesV2({ ...plan, ...changes }, version, flags)).toBe(isOn);
});

test("up lists DNS members by address, and starts unlisted ones as proxies", () => {
  const listed = buildTokenOptions(byDns).members;
  expect(listed).toEqual(["infra1=http://127.0.0.1:2380", "infra2=http://127.0.0.1:2390"]);
  expect(getFlagsAt(byDns, 1)).toContain("--initial-advertise-peer-urls=http://127.0.0.1:2390");
  expect(getFlagsAt(byDns, 1).slice(-2)).toEqual(["--discovery-srv=xyz.discovery.internal", "--more"]);
  expect(getFlagsAt(byDns, 2).slice(-2)).toEqual(["--proxy=on", "--more"]);
  expect(getFlagsAt(byDns, 2)).toContain("--name-server=127.0.0.1:8053");
});

test("up's hints list the endpoints, repeat a custom directory, and omit `up kill` for two members", () => {
  const hints = listOpenTokenHints({ ...plan, size: 3 }, "bin/quorate", " --data-dir x");
  expect(hints).toContain("  export ETCDCTL_ENDPOINTS=127.0.0.1:2379,127.0.0.1:2389,127.0.0.1:2399");
  expect(hints).toContain("  bin/quorate up kill leader --data-dir x");
  // A cluster of two tolerates no failure.
  expect(listOpenTokenHints(plan, "quorate", "").join("\n")).not.toContain("kill");
});

test("up's hints use the proxy only if it forwards v3, and query the domain that the service named", () => {
  const viaProxy = "  ETCDCTL_ENDPOINTS=127.0.0.1:2399 quorate ctl get greeting";
  expect(listOpenTokenHints(plan, "quorate", "")).toContain(viaProxy);
  expect(listOpenTokenHints({ ...plan, etcd: "etcd" }, "quorate", "")).not.toContain(viaProxy);
  expect(listOpenTokenHints(byDns, "quorate", "")).toContain(
    "  dig @127.0.0.1 -p 8053 +short SRV _etcd-server._tcp.xyz.discovery.internal",
  );
});

test("up's dig hint asks for the TLS records when a real etcd looks up its peers", () => {
  expect(listOpenTokenHints({ ...byDns, etcd: "etcd" }, "quorate", "").join("\n")).toContain(
    "SRV _etcd-server-ssl._tcp.",
  );
});
