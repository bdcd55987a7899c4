import { expect, test } from "vitest";
import { assessSrvMembers } from "#cli/doctor/assess/srv-members.ts";

const resolver = { addresses: (host: string) => Promise.resolve([host]) };
const toUrl = (n: number): string => `http://10.0.1.${n}:2380`;

test.each([
  { mistake: "a forgotten DELETE", inDns: [1, 2], inCluster: [1], step: "quorate token remove-member" },
  { mistake: "a forgotten PUT", inDns: [1], inCluster: [1, 2], step: "quorate token set-member" },
  { mistake: "half a move", inDns: [1, 3], inCluster: [1, 2], step: "etcdctl member update" },
])("the advice for $mistake begins with $step", async ({ inDns, inCluster, step }) => {
  const records = inDns.map((n) => ({ url: toUrl(n) }));
  const members = inCluster.map((n) => ({
    id: BigInt(n),
    name: `infra${n}`,
    peerUrls: [toUrl(n)],
    clientUrls: [],
    isLearner: false,
  }));
  const [finding] = await assessSrvMembers(records, members, resolver);
  const firstCommand = finding?.fix?.split("`")[1];
  expect(firstCommand).toContain(step);
});
