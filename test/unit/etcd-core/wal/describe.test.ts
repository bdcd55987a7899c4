import { describe, expect, test } from "vitest";
import { encodeRequest } from "#etcd-api/proto/request-codec.ts";
import { describeEntry, describeRecord } from "#etcd-core/wal/describe.ts";
import { encodeMark, RecordType } from "#etcd-core/wal/record.ts";
import { encodeEntry } from "#raft/codecs/raftpb.ts";
import { encodeHardState } from "#raft/codecs/state-codec.ts";
import { confChangeV1, confChangeV2 } from "#raft/conf.ts";
import { toConfChangeEntry } from "#raft/conf-entry.ts";
import { type Entry, EntryType } from "#raft/message.ts";
import { request } from "#test/unit/etcd-api/proto/support/requests.ts";

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "hex"));
const normal = (data: Uint8Array): Entry => ({ type: EntryType.normal, term: 2, index: 9, data });
const show = (entry: Entry, valueChars = 200): string =>
  describeEntry({ ...entry, term: 2, index: 9 }, valueChars).text;

describe("describing a WAL entry", () => {
  test("shows a v2 request with the fields that are set", () => {
    expect(show(normal(encodeRequest(request({ id: 0xabcn, method: "PUT", path: "/1/a", val: "b" }))))).toBe(
      'entry     term=2 index=9 v2    PUT "/1/a" val="b" id=abc',
    );
    const all = request({
      method: "DELETE",
      path: "/1/a",
      prevValue: "x",
      prevIndex: 7,
      prevExist: false,
      dir: true,
      recursive: true,
      refresh: true,
      expiration: 1_500_000_000n,
      time: -1n,
    });
    expect(show(normal(encodeRequest(all)))).toBe(
      'entry     term=2 index=9 v2    DELETE "/1/a" val="" prevValue="x" prevIndex=7 prevExist=false dir recursive refresh expiration=1.500000000 time=-0.000000001 id=0',
    );
  });

  test("truncates long values at the given limit, and escapes terminal control characters", () => {
    const long = normal(encodeRequest(request({ method: "PUT", val: "v".repeat(300) })));
    expect(show(long, 5)).toContain('val="vvvvv"… (300 characters)');
    expect(show(long, 300)).toContain(`val="${"v".repeat(300)}" id`);
    const sly = normal(encodeRequest(request({ method: "PUT", val: "\u001B[2J\u009B\u202E" })));
    expect(show(sly)).toContain(String.raw`val="\u001b[2J\u009b\u202e"`);
  });

  test("shows membership changes", () => {
    const context = Buffer.from('{"id":171,"peerURLs":["http://10.0.1.10:2380"]}');
    expect(show(toConfChangeEntry(confChangeV1("addLearnerNode", 0xabn, context)))).toBe(
      'entry     term=2 index=9 conf  add learner ab {"id":171,"peerURLs":["http://10.0.1.10:2380"]}',
    );
    const joint = confChangeV2([
      { type: "addNode", nodeId: 1n },
      { type: "removeNode", nodeId: 2n },
    ]);
    expect(show(toConfChangeEntry(joint))).toBe("entry     term=2 index=9 conf  add 1, remove 2 (auto)");
    expect(show(toConfChangeEntry(confChangeV2([])))).toContain("conf  leave joint configuration (auto)");
  });

  test("shows empty, v3 and undecodable entries", () => {
    expect(show(normal(bytes("")))).toBe("entry     term=2 index=9 empty");
    expect(show(normal(bytes("22060a0161120162a2060b08c2f881e6c7bfe8bed401")))).toBe(
      "entry     term=2 index=9 v3    put id=d47da1fc7cc07c42 (22 bytes)",
    );
    expect(show(normal(bytes("ff")))).toBe(
      "entry     term=2 index=9 unreadable malformed entry: it ends within a number (1 bytes)",
    );
  });
});

test("describeRecord shows metadata, state, snapshot, CRC and entry records", () => {
  const show1 = (type: RecordType, data: Uint8Array): string => describeRecord({ type, crc: 0xabc, data });
  expect(show1(RecordType.metadata, bytes("08ab0110cd01"))).toBe("metadata  member=ab cluster=cd");
  expect(show1(RecordType.state, encodeHardState({ term: 3, vote: 255n, commit: 8 }))).toBe(
    "state     term=3 vote=ff commit=8",
  );
  const confState = {
    voters: [1n, 255n],
    votersOutgoing: [],
    learners: [2n],
    learnersNext: [],
    autoLeave: false,
  };
  expect(show1(RecordType.snapshot, encodeMark({ index: 5, term: 2, confState }))).toBe(
    "snapshot  term=2 index=5 voters=(1 ff) learners=(2)",
  );
  expect(show1(RecordType.snapshot, encodeMark({ index: 0, term: 0, confState: undefined }))).toBe(
    "snapshot  term=0 index=0",
  );
  expect(show1(RecordType.crc, bytes(""))).toBe("crc       00000abc");
  expect(show1(RecordType.entry, encodeEntry(normal(bytes(""))))).toBe("entry     term=2 index=9 empty");
});
