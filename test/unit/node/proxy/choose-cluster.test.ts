/** Which cluster a proxy chooses, from what its peers answer. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  type Cluster,
  chooseCluster,
  findMismatch,
  isConfirmed,
  listPeerUrls,
  type PeerAnswer,
} from "#node/proxy/choose-cluster.ts";

/** Every letter is a machine. In upper case it is the machine's host name, and in lower case its address. */
const ADDRESSES = new Map("ABCDEF".split("").map((name) => [name, name.toLowerCase()]));

/** Parses `7/abc`: cluster 7 with the members a, b and c. After a `?`, no member has a client URL. */
function parseCluster(text: string): Cluster {
  const [, id = "", urls = "", isWiped] = /^(\d+)\/(\w+)(\?)?$/.exec(text) ?? [];
  const members = urls.split("").map((url) => ({
    id: BigInt(url.toLowerCase().charCodeAt(0)),
    name: url,
    peerUrls: [url],
    clientUrls: isWiped ? [] : [`${url}-clients`],
    isLearner: false,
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

function choose(id: number | undefined, saved: string, listed = ""): string {
  const choice = chooseCluster({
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
  ["refuses another cluster at the same addresses", "a=9/abc b=9/abc c=9/abc", "", "refuse"],
  ["ignores a wiped founder, which has the same ID", "a=7/abc? b c", "", "refuse"],
  ["takes the member list of the majority", "a=7/abc b=7/bcd c=7/bcd", "", "7/bcd"],
  ["is not captured by a member that runs alone with the same ID", "a=7/a b=7/abc c", "", "7/abc"],
  ["follows it when it has shrunk to one member", "a=7/a b", "", "7/a"],
  ["refuses a member with its ID that has dropped two others at once", "a=7/a b c", "", "refuse"],
  ["finds it in DNS after all members were replaced", "a b c", "d=7/def e f", "7/def"],
  ["follows a restore under new names", "a b c", "d=9/def e=9/def f=9/def", "9/def"],
  ["follows a restore that keeps one machine", "a=9/ade b c", "a=9/ade d=9/ade e=9/ade", "9/ade"],
  ["follows a restore to one member", "a b c", "d=9/d", "9/d"],
  ["compares names with addresses", "a b c", "D=9/def E=9/def F=9/def", "9/def"],
  ["needs each peer to answer only by name or by address", "a", "D=9/DE d E=9/DE e", "9/DE"],
  ["stays while a saved peer has its ID", "a b c=7/abc", "d=9/def e=9/def f=9/def", "7/abc"],
  ["stays while a listed peer has its ID", "a", "d=9/de e=9/de f=7/f", "7/f"],
  ["refuses a new ID while a listed peer is silent", "a b c", "d=9/def e=9/def f", "refuse"],
  ["refuses a new ID while a listed peer is waiting", "a b c", "d=9/de e=9/de?", "refuse"],
  ["refuses if the listed peers have different IDs", "a b c", "d=9/de e=8/de", "refuse"],
  ["refuses a cluster with fewer members than DNS lists", "a b c", "d=9/d e=9/d", "refuse"],
  ["refuses a cluster with more members than DNS lists", "a b c", "d=9/def e=9/def", "refuse"],
  ["refuses a new ID if DNS has not changed", "a=9/ab b=9/ab", "a=9/ab b=9/ab", "refuse"],
  [
    "refuses a new ID if DNS only has names for the saved addresses",
    "a=9/ab b=9/ab",
    "A=9/ab B=9/ab",
    "refuse",
  ],
  ["refuses a stray founder that DNS still lists alone", "a=9/a b c", "a=9/a", "refuse"],
])("a proxy that knows its cluster's ID %s", (_title, saved, listed, expected) => {
  expect(choose(7, saved, listed)).toBe(expected);
});

test.each([
  ["follows the only cluster that answers", "a=7/abc b c", "", "7/abc"],
  ["follows the cluster with the most answers", "a=9/a b=7/abc c=7/abc", "", "7/abc"],
  ["waits on a tie", "a=9/a b=7/abc c", "", "refuse"],
  ["gives a name and its address one vote", "a=9/ab A=9/ab c=7/cd", "", "refuse"],
  ["waits if only a cluster of one answers for a longer list", "a=9/a b c", "", "refuse"],
  ["follows a cluster of one that is the whole list", "a=7/a", "", "7/a"],
  ["follows a cluster of one that only answers by name", "a A=7/A", "", "7/A"],
  ["follows a cluster of one that it reaches through NAT", "a=7/b", "", "7/b"],
  ["gives wiped founders no vote", "a=9/abc? b=9/abc? c=7/cd", "", "7/cd"],
  ["waits while no member has started", "a=7/abc? b c", "", "refuse"],
  ["turns to DNS if the saved peers are gone", "a b c", "d=7/def e=7/def f", "7/def"],
  ["does not follow DNS to a stray founder", "a=9/a b c", "a=9/a", "refuse"],
  ["does not follow DNS to a cluster of one for a longer list", "a b c", "d=9/d e f", "refuse"],
])("a proxy without an ID %s", (_title, saved, listed, expected) => {
  expect(choose(undefined, saved, listed)).toBe(expected);
});

test("whatever the peers answer, a proxy changes its ID only for DNS, and only when nobody has the old one", () => {
  const cluster = fc.tuple(fc.constantFrom(7, 8, 9), fc.subarray("abcd".split(""), { minLength: 1 }));
  const answer = fc.option(cluster.map(([id, urls]) => `=${id}/${urls.join("")}`));
  const answers = fc
    .dictionary(fc.constantFrom(..."abcdAB".split("")), answer)
    .map((all) => Object.entries(all).map(([url, text]) => url + (text ?? "")))
    .map((words) => words.join(" "));
  fc.assert(
    fc.property(answers, answers, (saved, listed) => {
      expect(choose(7, saved)).toMatch(saved.includes("=7") ? /^(?:7|refuse)/ : /^refuse/);
      expect(choose(7, saved, listed)).toMatch(
        `${saved}${listed}`.includes("=7") ? /^(?:7|refuse)/ : /^(?:refuse|8|9)/,
      );
    }),
  );
});

test("a proxy follows a single member if a report has named its cluster", () => {
  const choice = chooseCluster({ clusterId: 7n, isReported: true, saved: parseAnswers("a=7/a b c") });
  expect(choice.type).toBe("follow");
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
  [7n, "a=7/abc b=7/abc", true],
  [7n, "a=7/abc", false],
  [7n, "a=9/abc b=9/abc", false],
  [7n, "a=7/abc b=7/abc?", false],
  [undefined, "a=9/abc b=9/abc", true],
  [undefined, "a=9/a b=7/abc", false],
])("with the ID %s, the answers %s make a third one unnecessary: %s", (clusterId, saved, expected) => {
  expect(isConfirmed({ clusterId, saved: parseAnswers(saved) }, 3)).toBe(expected);
});

test.each([
  ["a=7/abc", undefined],
  ["a=7/abd", undefined],
  ["a=9/abc", "a belongs to cluster 9"],
  ["a=7/abc?", "a is still waiting for its cluster"],
  ["a=7/bc", "a does not list the client URL a-clients"],
  ["a=7/a", "a runs without the other members"],
  ["a", "the peer URL a does not answer (timeout)"],
])("the answer %s keeps a proxy of 7/abc from forwarding because: %s", (answer, expected) => {
  expect(parseAnswers(answer).map((each) => findMismatch(parseCluster("7/abc"), each, "a-clients"))).toEqual([
    expected,
  ]);
});
