import { describe, expect, test } from "vitest";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import { createAddedMember, foundCluster } from "#etcd-core/members/founding.ts";
import { buildFoundingEntries } from "#etcd-core/members/founding-entries.ts";
import { RefusedError } from "#lib/errors.ts";
import { encodeEntry } from "#raft/codecs/raftpb.ts";

/** The first WAL entries that etcd 3.4.23 wrote as member `b` of a new cluster of three. */
const WRITTEN = [
  "080110011801225a08001000188dc9d6c1a886c0a604224a7b226964223a3330393930343136363339323031333936352c227065657255524c73223a5b22687474703a2f2f3132372e302e302e313a3231313333225d2c226e616d65223a2261227d",
  "08011001180222760800100018ff9eda8fa6f791e4b00122657b226964223a31323733383531303431313835303438353633312c227065657255524c73223a5b22687474703a2f2f3132372e302e302e313a3231313331222c22687474703a2f2f3132372e302e302e313a3231313332225d2c226e616d65223a2262227d",
  "080110011803225d08001000188c83c6ead0b4f88ec901224c7b226964223a31343439313938373237343935373432323938382c227065657255524c73223a5b22687474703a2f2f6c6f63616c686f73743a3231313334225d2c226e616d65223a2263227d",
];

describe("a founded cluster", () => {
  const cluster = foundCluster(
    new Map([
      ["c", ["http://localhost:21134"]],
      ["b", ["http://127.0.0.1:21132", "http://127.0.0.1:21131"]],
      ["a", ["http://127.0.0.1:21133"]],
    ]),
    "tok",
  );

  test("has the same member ids as in etcd", () => {
    expect(cluster.members.map(({ id, name }) => `${name} ${formatId(id)}`)).toEqual([
      "a 44d00328835a48d",
      "b b0c847ba61f68f7f",
      "c c91de1a50d51818c",
    ]);
  });

  test("begins with the entries that etcd writes", () => {
    const hex = buildFoundingEntries(cluster.members.toReversed()).map((entry) =>
      Buffer.from(encodeEntry(entry)).toString("hex"),
    );
    expect(hex).toEqual(WRITTEN);
  });

  test("rejects two members with the same id", () => {
    const found = (): unknown =>
      foundCluster(
        new Map([
          ["a", ["http://x:1"]],
          ["b", ["http://x:1"]],
        ]),
        "",
      );
    expect(found).toThrow(RefusedError);
    expect(found).toThrow(/identical ID [0-9a-f]+: "b" and "a" hash to the same ID/);
  });
});

test("an added member's id is derived from its URLs and the time in seconds, without a token", () => {
  const member = createAddedMember(["http://x:1"], true, 1_700_000_000);
  expect(member).toEqual({
    id: computeMemberId(["http://x:1"], "", 1_700_000_000),
    peerUrls: ["http://x:1"],
    isLearner: true,
    name: "",
    clientUrls: [],
  });
  expect(createAddedMember(["http://x:1"], true, 1_700_000_001).id).not.toBe(member.id);
});
