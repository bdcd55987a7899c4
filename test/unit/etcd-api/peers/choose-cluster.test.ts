/** Which cluster a proxy chooses, from what its peers answer. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  type Cluster,
  chooseCluster,
  findMismatch,
  listNames,
  listPeerUrls,
  type PeerAnswer,
  type Survey,
} from "#etcd-api/peers/choose-cluster.ts";
import { computeClusterId } from "#etcd-api/proto/member-id.ts";

/** Every letter is a machine. In upper case it is the machine's host name, and in lower case its address. */
const ADDRESSES = new Map("ABCDEF".split("").map((name) => [name, name.toLowerCase()]));

/** The ID of a cluster that a has founded alone. */
const GROWN = computeClusterId([BigInt("a".charCodeAt(0))]);

/** Parses `7/abc+d`: cluster 7 with the voters a, b and c, and the learner d. After a `?`, no member has a client URL. */
function parseCluster(text: string): Cluster {
  const [, id = "", voters = "", learners = "", isWiped] = /^(\d+)\/(\w+)(?:\+(\w+))?(\?)?$/.exec(text) ?? [];
  const members = (voters + learners).split("").map((url) => ({
    id: BigInt(url.toLowerCase().charCodeAt(0)),
    name: url,
    peerUrls: [url],
    clientUrls: isWiped ? [] : [`${url}-clients`],
    isLearner: learners.includes(url),
  }));
  return { clusterId: BigInt(id), members };
}

/** Parses `a=7/abc b`: a answers, and b does not. */
function parseAnswers(text: string): PeerAnswer[] {
  return (text.match(/\S+/g) ?? []).map((word) => {
    const [url = "", cluster] = word.split("=");
    return cluster === undefined ? { url, failure: "timeout" } : { url, cluster: parseCluster(cluster) };
  });
}

function choose(
  id: number | bigint | undefined,
  saved: string,
  listed = "",
  more: Partial<Survey> = {},
): string {
  const choice = chooseCluster({
    voters: parseAnswers(saved).length,
    ...more,
    clusterId: id === undefined ? undefined : BigInt(id),
    saved: parseAnswers(saved),
    listed: parseAnswers(listed),
    addresses: ADDRESSES,
  });
  if (choice.type === "refuse") return "refuse";
  return `${choice.cluster.clusterId}/${listPeerUrls(choice.cluster).join("")}`;
}

test.each([
  ["follows it", "a=7/abc b=7/abc c=7/abc", "", "7/abc"],
  ["follows its last member that answers", "a b c=7/abc", "", "7/abc"],
  ["ignores a stray member", "a=9/a b=7/abc c=7/abc", "", "7/abc"],
  ["ignores a majority of strays", "a=9/ab b=9/ab c=7/abc", "", "7/abc"],
  ["refuses a stray while the others are silent", "a=9/a b c", "", "refuse"],
  ["follows a restore on the same addresses", "a=9/abc b=9/abc c=9/abc", "", "9/abc"],
  ["refuses a new ID while a saved peer is silent", "a=9/abc b=9/abc c", "", "refuse"],
  ["refuses a new ID with other members than it knows", "a=9/abd b=9/abd", "", "refuse"],
  ["refuses a new ID at its only peer", "a=9/a", "", "refuse"],
  ["refuses a new ID at a single voter with a learner", "a=9/a+b b=9/a+b", "", "refuse"],
  ["follows when two of three were replaced while it was off", "a=7/ade b c", "", "7/ade"],
  ["ignores a wiped founder, which has the same ID", "a=7/abc? b c", "", "refuse"],
  ["takes the member list of the majority", "a=7/abc b=7/bcd c=7/bcd", "", "7/bcd"],
  ["is not captured by a member that runs alone with the same ID", "a=7/a b=7/abc c", "", "7/abc"],
  ["follows it when it has shrunk to one member", "a=7/a b", "", "7/a"],
  ["follows one of several founders that has dropped two others at once", "a=7/a b c", "", "7/a"],
  ["finds it in DNS after all members were replaced", "a b c", "d=7/def e f", "7/def"],
  ["follows a restore under new names", "a b c", "d=9/def e=9/def f=9/def", "9/def"],
  ["follows a restore that keeps one machine", "a=9/ade b c", "a=9/ade d=9/ade e=9/ade", "9/ade"],
  ["refuses a restore to one member", "a b c", "d=9/d", "refuse"],
  ["compares names with addresses", "a b c", "D=9/def E=9/def F=9/def", "9/def"],
  ["needs each peer to answer only by name or by address", "a", "D=9/DE d E=9/DE e", "9/DE"],
  ["stays while a saved peer has its ID", "a b c=7/abc", "d=9/def e=9/def f=9/def", "7/abc"],
  ["stays while a listed peer has its ID", "a", "d=9/de e=9/de f=7/f", "7/f"],
  ["refuses a new ID while a listed peer is silent", "a b c", "d=9/def e=9/def f", "refuse"],
  ["refuses a new ID while a listed peer is waiting", "a b c", "d=9/de e=9/de?", "refuse"],
  ["refuses if the listed peers have different IDs", "a b c", "d=9/de e=8/de", "refuse"],
  ["refuses a cluster with fewer members than DNS lists", "a b c", "d=9/d e=9/d", "refuse"],
  ["refuses a cluster with more members than DNS lists", "a b c", "d=9/def e=9/def", "refuse"],
  ["follows a restore to fewer of its machines", "a=9/ab b=9/ab c", "A=9/ab B=9/ab", "9/ab"],
  ["refuses a stray founder that DNS still lists alone", "a=9/a b c", "a=9/a", "refuse"],
])("a proxy that knows its cluster's ID %s", (_title, saved, listed, expected) => {
  expect(choose(7, saved, listed)).toBe(expected);
});

test.each([
  ["refuses its founder alone", "a=ID/a b c", "refuse"],
  ["refuses its founder with a learner", "a=ID/a+d b c", "refuse"],
  ["refuses its founder with a learner at a known address", "a=ID/a+b b=ID/a+b c", "refuse"],
  ["prefers a real member to its founder with learners", "a=ID/a+def b=ID/abc c", "ID/abc"],
  ["prefers a real member to its founder with new voters", "a=ID/adef b=ID/abc c", "ID/abc"],
  ["follows it from two voters back to its founder", "a=ID/a b", "ID/a"],
  ["follows another member that is left alone", "a b=ID/b c", "ID/b"],
])("a proxy of a cluster that has grown from one member %s", (_title, saved, expected) => {
  expect(choose(GROWN, saved.replaceAll("ID", `${GROWN}`))).toBe(expected.replace("ID", `${GROWN}`));
});

test.each([
  ["follows the only cluster that answers", "a=7/abc b c", "", "7/abc"],
  ["follows the cluster with the most answers", "a=9/a b=7/abc c=7/abc", "", "7/abc"],
  ["believes a cluster that lists most peers", "a=9/a b=7/abc c", "", "7/abc"],
  ["waits if two clusters both list most peers", "a=9/ab b c=7/bc", "", "refuse"],
  ["waits if the only cluster that answers has just one of the peers", "a=9/ad b c", "", "refuse"],
  ["gives a name and its address one vote", "a=9/ab A=9/ab c=7/cd", "", "refuse"],
  ["waits if only a cluster of one answers for a longer list", "a=9/a b c", "", "refuse"],
  ["follows a cluster of one that is the whole list", "a=7/a", "", "7/a"],
  ["follows a cluster of one that only answers by name", "a A=7/A", "", "7/A"],
  ["follows a cluster of one that it reaches through NAT", "a=7/b", "", "7/b"],
  ["gives wiped founders no vote", "a=9/abc? b=9/abc? c=7/bcd", "", "7/bcd"],
  ["waits while no member has started", "a=7/abc? b c", "", "refuse"],
  ["turns to DNS if the saved peers are gone", "a b c", "d=7/def e=7/def f", "7/def"],
  ["does not follow DNS to a stray founder", "a=9/a b c", "a=9/a", "refuse"],
  ["does not follow DNS to a cluster of one for a longer list", "a b c", "d=9/d e f", "refuse"],
])("a proxy without an ID %s", (_title, saved, listed, expected) => {
  expect(choose(undefined, saved, listed)).toBe(expected);
});

test("a new proxy recognizes its founders' cluster, even if only one of them is left", () => {
  expect(choose(undefined, "a=7/ade b=9/bc c=9/bc", "", { foundersId: 7n })).toBe("7/ade");
  expect(choose(undefined, "a=9/ade b c", "", { foundersId: 7n })).toBe("refuse");
  // The cluster has been restored since it was founded.
  expect(choose(undefined, "a=9/abc b c", "", { foundersId: 7n })).toBe("9/abc");
});

test("whatever the peers answer, a proxy changes its ID only when nobody has the old one, and never for one member", async () => {
  const cluster = fc.tuple(fc.constantFrom(7, 8, 9), fc.subarray("abcd".split(""), { minLength: 1 }));
  const answer = fc.option(cluster.map(([id, urls]) => `=${id}/${urls.join("")}`));
  const answers = fc
    .dictionary(fc.constantFrom(..."abcdAB".split("")), answer)
    .map((all) => Object.entries(all).map(([url, text]) => url + (text ?? "")))
    .map((words) => words.join(" "));
  await fc.assert(
    fc.property(answers, answers, (saved, listed) => {
      expect(choose(7, saved, listed)).toMatch(
        `${saved}${listed}`.includes("=7") ? /^7/ : /^(?:refuse|[89]\/\w\w)/,
      );
    }),
  );
});

test("a proxy believes a report rather than its own conclusions", () => {
  expect(choose(GROWN, `a=${GROWN}/a b c`, "", { isReported: true })).toBe(`${GROWN}/a`);
  // This may be the cluster that the reported one is about to replace.
  expect(choose(7, "a=9/ab b=9/ab", "", { isReported: true })).toBe("refuse");
});

test("a proxy ignores an answer without peer URLs, because it would forget all others", () => {
  const members = parseCluster("7/ab").members.map((each) => ({ ...each, peerUrls: [] }));
  expect(
    chooseCluster({ clusterId: 7n, saved: [{ url: "a", cluster: { clusterId: 7n, members } }] }).type,
  ).toBe("refuse");
});

test("a refusal names both IDs, and what each peer has said", () => {
  expect(chooseCluster({ clusterId: 7n, saved: parseAnswers("a=9/a b=8/bd c=7/abc? d") })).toEqual({
    type: "refuse",
    problem:
      "no member of this proxy's cluster 7 answers: a is the only member of cluster 9, b belongs to cluster 8, " +
      "c is still waiting for its cluster, the peer URL d does not answer (timeout)",
  });
});

test.each([
  ["a=7/abc", undefined],
  ["a=7/abd", undefined],
  ["a=9/abc", "a belongs to cluster 9"],
  ["a=7/abc?", "a is still waiting for its cluster"],
  ["a=7/bc", "a does not list the client URL a-clients"],
  ["a=7/a", "a runs without the other members"],
  ["a=7/a+d", "a runs without the other members"],
  ["a=7/ad", "a runs without the other members"],
  ["a", "the peer URL a does not answer (timeout)"],
])("the answer %s keeps a proxy of 7/abc from forwarding because: %s", (answer, expected) => {
  expect(parseAnswers(answer).map((each) => findMismatch(parseCluster("7/abc"), each, "a-clients"))).toEqual([
    expected,
  ]);
});

test("a new proxy does not take another cluster at its token's addresses for a restore", () => {
  const urls = ["http://a:2380", "http://b:2380"];
  const members = urls.map((url, at) => ({
    id: BigInt(at + 1),
    name: `m${at}`,
    peerUrls: [url],
    clientUrls: [url],
    isLearner: false,
  }));
  const survey = { clusterId: 7n, saved: urls.map((url) => ({ url, cluster: { clusterId: 8n, members } })) };
  expect(chooseCluster(survey).type).toBe("follow");
  expect(chooseCluster({ ...survey, isFirstStart: true }).type).toBe("refuse");
});

test.each([
  ["follows a restore that keeps them", "a=x b=y", "ab", "x y", "follow"],
  ["refuses a cluster with other names", "a=x b=y", "ab", "p q", "refuse"],
  ["refuses a cluster with one other name", "a=x b=y c=z", "abc", "x y q", "refuse"],
  ["refuses other names under host names for the same addresses", "a=x b=y", "AB", "p q", "refuse"],
  ["waits until all members have published theirs", "a=x b=y", "ab", "x ", "refuse"],
  ["follows a restore under new host names", "a=x b=y", "AB", "x y", "follow"],
  ["follows SRV records to new machines with new names", "a=x b=y", "de", "p q", "follow"],
  ["follows any restore if its file has none", "", "ab", "p q", "follow"],
])("a proxy that compares its members' names %s", (_title, before, urls, after, expected) => {
  const { clusterId, members } = parseCluster(`9/${urls}`);
  const cluster = {
    clusterId,
    members: members.map((each, at) => ({ ...each, name: after.split(" ")[at] ?? "" })),
  };
  const answers = urls.split("").map((url) => ({ url, cluster }));
  const names = new Map((before.match(/\S+/g) ?? []).map((word) => [word.charAt(0), word.charAt(2)]));
  const survey = { clusterId: 7n, names, addresses: ADDRESSES };
  expect(chooseCluster({ ...survey, saved: answers }).type).toBe(expected);
  expect(chooseCluster({ ...survey, saved: [], listed: answers }).type).toBe(expected);
});

test.each([
  ["refuses founders that have its cluster's ID, but all have other names", "ab", "ab", "x y", "refuse"],
  ["follows a member that has been renamed", "ab", "ab", "a y", "follow"],
  ["follows a cluster of one that has been renamed", "a", "a", "x", "follow"],
  ["follows the successors of its founders at the same addresses", "de", "ab", "x y", "follow"],
])("a proxy %s", (_title, founders, urls, after, expected) => {
  const clusterId = computeClusterId(parseCluster(`0/${founders}`).members.map(({ id }) => id));
  const own = parseCluster(`${clusterId}/${urls}`);
  const members = own.members.map((each, at) => ({ ...each, name: after.split(" ")[at] ?? "" }));
  const answer = { url: "a", cluster: { clusterId, members } };
  expect(chooseCluster({ clusterId, names: listNames(own), saved: [answer] }).type).toBe(expected);
  expect(findMismatch(own, answer, "a-clients") === undefined ? "follow" : "refuse").toBe(expected);
});
