import { describe, expect, test } from "vitest";
import { staticCluster } from "#node/bootstrap/cluster-checks.ts";
import { joinExisting } from "#node/bootstrap/join-existing.ts";
import { RetryingResolver } from "#wire/client/retrying-resolver.ts";
import { member, type Running, recordingLogger, running, zone } from "./support.ts";

const A = "http://a:2380";
const B = "http://b:2380";
const C = "http://c:2380";
const MEMBERS = [member(1n, [A], "x", ["http://a:2379"]), member(2n, [B], "y"), member(3n, [C])];
const CLUSTER: Running = { clusterId: 77n, members: MEMBERS };
const TEXT = `a=${A},b=${B},c=${C}`;

async function join(at: Record<string, Running>, text = TEXT, name = "c") {
  const { logger, lines } = recordingLogger();
  const client = running(at);
  const resolver = new RetryingResolver(
    zone({}, { c: ["192.0.2.3"] }),
    logger,
    new AbortController().signal,
    0,
  );
  return {
    result: await joinExisting(staticCluster(text, "t"), name, { client, resolver, logger }),
    client,
    lines,
  };
}

test("ids, members and the cluster's id are those of the cluster; the token does not count", async () => {
  const { result, client } = await join({ [A]: CLUSTER, [B]: CLUSTER });
  expect(result).toEqual({ clusterId: 77n, memberId: 3n, members: MEMBERS });
  expect(client.asked[0]).toBe(`${A}/members`);
  expect(client.asked).not.toContain(`${C}/members`);
  // It would wait for a quorum, which may need this member.
  expect(client.asked.filter((asked) => asked.endsWith("/downgrade/enabled"))).toEqual([]);
});

test("the first that answers counts", async () => {
  const { result, lines } = await join({ [B]: CLUSTER });
  expect(result.memberId).toBe(3n);
  expect(lines).toContainEqual(
    expect.objectContaining({ msg: "failed to get cluster response", address: `${A}/members` }),
  );
});

test("URLs also match by their addresses", async () => {
  const { result } = await join({ [A]: CLUSTER }, `a=${A},b=${B},c=http://192.0.2.3:2380`);
  expect(result.memberId).toBe(3n);
});

describe("refused", () => {
  test.each([
    [
      "nobody answers",
      {},
      TEXT,
      /^cannot fetch cluster info from peer urls: could not retrieve cluster information .*none of http:\/\/a:2380, http:\/\/b:2380 answers/,
    ],
    ["nobody else is known", {}, `c=${C}`, /lists no other members/],
    ["the own name is not there", { [A]: CLUSTER }, `a=${A}`, /couldn't find local name "c"/],
    ["a URL is there twice", { [A]: CLUSTER }, `a=${A},c=${A}`, /has duplicate url/],
    [
      "one more is known here",
      { [A]: CLUSTER },
      `${TEXT},d=http://d:1`,
      /^error validating peerURLs \{1=http:\/\/a:2380 .*member count is unequal: the cluster has 3, --initial-cluster has 4.*etcdctl member add/,
    ],
    [
      "a member is elsewhere",
      { [A]: CLUSTER },
      `a=${A},b=http://192.0.2.9:1,c=${C}`,
      /PeerURLs: no match found for existing member \(2, \[http:\/\/b:2380\]\), last resolver error/,
    ],
  ])("%s", async (_what, at, text, message) => {
    await expect(join(at, text)).rejects.toThrow(message);
  });

  test.each([
    ["2.3.0", false],
    ["3.6.0", false],
    ["3.7.0", true],
    ["4.0.0", false],
  ])("a cluster of version %s", async (cluster, downgrade) => {
    await expect(join({ [A]: { ...CLUSTER, cluster, downgrade } })).rejects.toThrow(
      `incompatible with current running cluster: member 1 reports version ${cluster}, but this member supports 3.0.0 to 3.5.0`,
    );
  });

  test("a cluster that has not decided on its version", async () => {
    await expect(join({ [A]: { ...CLUSTER, cluster: "not_decided" } })).rejects.toThrow(
      "incompatible with current running cluster: no member reported the cluster version",
    );
  });
});

test.each([
  ["3.0.0", false],
  ["3.4.0", false],
  ["3.6.0", true],
])("a cluster of version %s is fine (downgrade: %j)", async (cluster, downgrade) => {
  const { result } = await join({ [A]: { ...CLUSTER, cluster, downgrade } });
  expect(result.memberId).toBe(3n);
});
