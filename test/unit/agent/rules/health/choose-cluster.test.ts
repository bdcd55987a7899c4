import { expect, test } from "vitest";
import { listClientUrls } from "#agent/api/locate-cluster.ts";
import { chooseCluster } from "#agent/rules/health/cluster-status.ts";
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import { makeMember, makeRecovered, makeSurvivor } from "../builders.ts";

function run(machine: MachineStatus, clientUrls = ["https://a:2379"]): MachineStatus {
  const cluster = { clusterId: machine.data?.clusterId ?? "", members: [makeMember(1, { clientUrls })] };
  return { ...machine, member: { role: "leader", cluster } };
}

const OLD = run(makeSurvivor(2));
const RECOVERED = run(makeRecovered(1));

test("a recovered cluster wins, even if the token still describes the old one", () => {
  expect(chooseCluster([OLD, RECOVERED], { clusterId: "c1", generation: 1 })).toBe(RECOVERED);
});

test("an old cluster is not used when the reported one is out of reach", () => {
  expect(chooseCluster([OLD], { clusterId: "c2", generation: 2 })).toBeUndefined();
});

test("founders count once they have client URLs, unless they have formed two clusters", () => {
  expect(chooseCluster([run(makeSurvivor(1), [])])).toBeUndefined();
  expect(chooseCluster([OLD])).toBe(OLD);
  expect(chooseCluster([OLD, run(makeSurvivor(1, { clusterId: "c9" }))])).toBeUndefined();
});

test("clients get no learner, and no plain URL if a voter offers TLS", () => {
  const members = [
    makeMember(1, { clientUrls: ["http://a:2379", "https://a:2389"] }),
    makeMember(2, { clientUrls: ["http://b:2379"] }),
    makeMember(3, { clientUrls: ["https://c:2379"], isLearner: true }),
  ];
  expect(listClientUrls({ clusterId: "c1", members })).toEqual(["https://a:2389"]);
});
