import { describe, expect, test } from "vitest";
import { buildStandaloneLog } from "#etcd-core/cluster/force-new-cluster.ts";
import { utf8Decode } from "#lib/bytes/utf8.ts";
import { decodeEntry, encodeEntry } from "#raft/codecs/raftpb.ts";
import { type ConfChangeV1, confChangeV1, EMPTY_CONF_STATE } from "#raft/conf.ts";
import { decodeConfChangeEntry, toConfChangeEntry } from "#raft/conf-entry.ts";
import { type Entry, EntryType, NO_BYTES } from "#raft/message.ts";

const fromHex = (hex: string): Uint8Array => Buffer.from(hex, "hex");

test("--force-new-cluster appends the same entries as etcd 3.4.23 for one of three members", () => {
  const log = [
    "080110011801225c0800100018efa5c883b495988012224c7b226964223a313239373134323938343131393539343733352c227065657255524c73223a5b22687474703a2f2f3132372e302e302e313a3231313433225d2c226e616d65223a226d33227d",
    "080110011802225c0800100018c69da5aaa3c8a28618224c7b226964223a313733323931313937333539373236393730322c227065657255524c73223a5b22687474703a2f2f3132372e302e302e313a3231313432225d2c226e616d65223a226d32227d",
    "080110011803225c0800100018c6adf69da79595f55e224c7b226964223a363833393337323037353137383439373733342c227065657255524c73223a5b22687474703a2f2f3132372e302e302e313a3231313431225d2c226e616d65223a226d31227d",
    "080010021804",
  ].map((hex) => decodeEntry(fromHex(hex)));
  const { committed, appended } = buildStandaloneLog({
    memberId: 0x5eea_54aa_73bd_96c6n,
    confState: undefined,
    hardState: { term: 5, vote: 0x5eea_54aa_73bd_96c6n, commit: 8 },
    entries: log,
    stored: 0,
  });
  expect(committed).toEqual(log);
  expect(appended.map((entry) => Buffer.from(encodeEntry(entry)).toString("hex"))).toEqual([
    "080110051809220e0800100118efa5c883b495988012",
    "08011005180a220e0800100118c69da5aaa3c8a28618",
  ]);
});

describe("--force-new-cluster", () => {
  const entry = (index: number, change: ConfChangeV1): Entry => ({
    ...toConfChangeEntry(change),
    term: 2,
    index,
  });

  function changes(memberId: bigint, commit: number, entries: readonly Entry[], stored = 0): string[] {
    const confState = { ...EMPTY_CONF_STATE, voters: [1n, 4n], learners: [9n] };
    const { committed, appended } = buildStandaloneLog({
      memberId,
      confState,
      hardState: { term: 3, vote: 0n, commit },
      entries,
      stored,
    });
    expect(committed.every(({ index }) => index <= Math.max(commit, stored))).toBe(true);
    return appended.map((each) => {
      const change = decodeConfChangeEntry(each);
      if (change?.version !== 1) throw new Error("no change of one member");
      return `${each.index} of term ${each.term}: ${change.type} ${change.nodeId} ${utf8Decode(change.context)}`.trim();
    });
  }

  const entries = [
    entry(11, confChangeV1("addNode", 3n)),
    { type: EntryType.normal, term: 2, index: 12, data: NO_BYTES },
    entry(13, confChangeV1("addLearnerNode", 2n)),
    entry(14, confChangeV1("removeNode", 4n)),
    entry(15, confChangeV1("updateNode", 7n)),
    entry(16, confChangeV1("addNode", 5n)),
  ];

  test("removes the snapshot's other members and those added since, in id order", () => {
    expect(changes(1n, 15, entries)).toEqual([
      "16 of term 3: removeNode 2",
      "17 of term 3: removeNode 3",
      "18 of term 3: removeNode 9",
    ]);
  });

  test("treats entries that the database has applied as committed", () => {
    expect(changes(1n, 12, entries, 15)).toEqual(changes(1n, 15, entries));
    // If the log is shorter than the database's index, the new entries follow its last one.
    expect(changes(1n, 12, entries.slice(0, 3), 15)[0]).toBe("14 of term 3: removeNode 2");
  });

  test("ignores uncommitted membership changes", () => {
    expect(changes(1n, 12, entries)).toEqual([
      "13 of term 3: removeNode 3",
      "14 of term 3: removeNode 4",
      "15 of term 3: removeNode 9",
    ]);
  });

  test("first adds the local member again if it was removed", () => {
    expect(changes(4n, 14, entries)).toEqual([
      '15 of term 3: addNode 4 {"id":4,"peerURLs":["http://localhost:2380"]}',
      "16 of term 3: removeNode 1",
      "17 of term 3: removeNode 2",
      "18 of term 3: removeNode 3",
      "19 of term 3: removeNode 9",
    ]);
  });
});
