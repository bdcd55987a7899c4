import { describe, expect, test } from "vitest";
import { RetryingResolver } from "#net/client/retrying-resolver.ts";
import { parseStaticCluster } from "#node/bootstrap/cluster-checks.ts";
import { joinExisting } from "#node/bootstrap/join-existing.ts";
import {
  createRecordingLogger,
  fakeClusterClient,
  fakeResolver,
  member,
  type RunningMember,
} from "./support.ts";

const A = "http://a:2380";
const B = "http://b:2380";
const C = "http://c:2380";
const MEMBERS = [member(1n, [A], "x", ["http://a:2379"]), member(2n, [B], "y"), member(3n, [C])];
const CLUSTER: RunningMember = { clusterId: 77n, members: MEMBERS };
const TEXT = `a=${A},b=${B},c=${C}`;

async function join(at: Record<string, RunningMember>, text = TEXT, name = "c") {
  const { logger, lines } = createRecordingLogger();
  const client = fakeClusterClient(at);
  const resolver = new RetryingResolver(
    fakeResolver({}, { c: ["192.0.2.3"] }),
    logger,
    new AbortController().signal,
    0,
  );
  return {
    result: await joinExisting(parseStaticCluster(text, "t"), name, { client, resolver, logger }),
    client,
    lines,
  };
}

test("a joining member takes the IDs and member list from the running cluster, not from the token", async () => {
  const { result, client } = await join({ [A]: CLUSTER, [B]: CLUSTER });
  expect(result).toEqual({ clusterId: 77n, memberId: 3n, members: MEMBERS });
  expect(client.asked[0]).toBe(`${A}/members`);
  expect(client.asked).not.toContain(`${C}/members`);
  // The downgrade request would wait for a quorum, which may need this member.
  expect(client.asked.filter((asked) => asked.endsWith("/downgrade/enabled"))).toEqual([]);
});

test("a joining member skips an unreachable peer and asks the next one", async () => {
  const { result, lines } = await join({ [B]: CLUSTER });
  expect(result.memberId).toBe(3n);
  expect(lines).toContainEqual(
    expect.objectContaining({ msg: "failed to get cluster response", address: `${A}/members` }),
  );
});

test("a joining member matches peer URLs by resolved address", async () => {
  const { result } = await join({ [A]: CLUSTER }, `a=${A},b=${B},c=http://192.0.2.3:2380`);
  expect(result.memberId).toBe(3n);
});

describe("joining an existing cluster fails", () => {
  test.each([
    [
      "no peer answers",
      {},
      TEXT,
      /^cannot fetch cluster info from peer urls: could not retrieve cluster information .*none of http:\/\/a:2380, http:\/\/b:2380 answers/,
    ],
    ["--initial-cluster lists no other member", {}, `c=${C}`, /lists no other members/],
    ["--initial-cluster lacks the member's name", { [A]: CLUSTER }, `a=${A}`, /couldn't find local name "c"/],
    ["--initial-cluster repeats a URL", { [A]: CLUSTER }, `a=${A},c=${A}`, /has duplicate url/],
    [
      "--initial-cluster has more members than the cluster",
      { [A]: CLUSTER },
      `${TEXT},d=http://d:1`,
      /^error validating peerURLs \{1=http:\/\/a:2380 .*member count is unequal: the cluster has 3, --initial-cluster has 4.*etcdctl member add/,
    ],
    [
      "a member's peer URL differs from the cluster's",
      { [A]: CLUSTER },
      `a=${A},b=http://192.0.2.9:1,c=${C}`,
      /PeerURLs: no match found for existing member \(2, \[http:\/\/b:2380\]\), last resolver error/,
    ],
  ])("when %s", async (_what, at, text, message) => {
    await expect(join(at, text)).rejects.toThrow(message);
  });

  test.each([
    ["2.3.0", false],
    ["3.6.0", false],
    ["3.7.0", true],
    ["4.0.0", false],
  ])("when the cluster has the incompatible version %s", async (cluster, downgrade) => {
    await expect(join({ [A]: { ...CLUSTER, cluster, downgrade } })).rejects.toThrow(
      `incompatible with current running cluster: member 1 reports version ${cluster}, but this member supports 3.0.0 to 3.5.0`,
    );
  });

  test("when the cluster has not decided on its version", async () => {
    await expect(join({ [A]: { ...CLUSTER, cluster: "not_decided" } })).rejects.toThrow(
      "incompatible with current running cluster: no member reported the cluster version",
    );
  });
});

test.each([
  ["3.0.0", false],
  ["3.4.0", false],
  ["3.6.0", true],
])("a member can join a cluster of version %s (downgrade: %j)", async (cluster, downgrade) => {
  const { result } = await join({ [A]: { ...CLUSTER, cluster, downgrade } });
  expect(result.memberId).toBe(3n);
});
