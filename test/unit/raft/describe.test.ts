import { describe, expect, test } from "vitest";
import { confChangeV1, confChangeV2 } from "#raft/conf.ts";
import { toConfChangeEntry } from "#raft/conf-entry.ts";
import { hex } from "#raft/describe.ts";
import { APPEND_THREAD, APPLY_THREAD, EntryType, MessageType, proposal, raftMessage } from "#raft/message.ts";
import { bytes, Member } from "./support/members.ts";
import { describeEntry, describeHardState, describeMessage, describeReady } from "./support/script-text.ts";

describe("describeEntry", () => {
  test.each([
    { data: bytes('plain "quoted" \\'), text: '0/0 EntryNormal "plain \\"quoted\\" \\\\"' },
    {
      data: Uint8Array.of(0, 7, 9, 10, 13, 0x7f, 0xff),
      text: '0/0 EntryNormal "\\x00\\a\\t\\n\\r\\x7f\\xff"',
    },
  ])("escapes an entry's data as $text", ({ data, text }) =>
    expect(describeEntry(proposal(data))).toBe(text),
  );

  test.each([
    { change: confChangeV1("addNode", 3n), text: "0/0 EntryConfChange v3" },
    { change: confChangeV2([]), text: "0/0 EntryConfChangeV2" },
    { change: confChangeV2([{ type: "removeNode", nodeId: 1n }]), text: "0/0 EntryConfChangeV2 r1" },
  ])("shows a configuration change as $text", ({ change, text }) =>
    expect(describeEntry(toConfChangeEntry(change))).toBe(text),
  );

  test("describes an undecodable configuration change without throwing", () => {
    expect(describeEntry(proposal(Uint8Array.of(0xff), EntryType.confChange))).toMatch(
      /^0\/0 EntryConfChange \S/,
    );
  });
});

test("describeMessage prints ids in hex, names the storage threads and indents nested parts", () => {
  expect(hex(0xbe21e09352c3c38n)).toBe("be21e09352c3c38");
  const response = raftMessage(MessageType.storageApplyResp, APPLY_THREAD, 10n, 0);
  const order = raftMessage(MessageType.storageApply, 10n, APPEND_THREAD, 0, {
    vote: 3n,
    commit: 4,
    entries: [proposal(bytes("a")), proposal(bytes("b"))],
    responses: [response],
  });
  expect(describeMessage(order)).toBe(
    [
      "a->AppendThread MsgStorageApply Term:0 Log:0/0 Commit:4 Vote:3 Entries:[",
      '  0/0 EntryNormal "a"',
      '  0/0 EntryNormal "b"',
      "] Responses:[",
      "  ApplyThread->a MsgStorageApplyResp Term:0 Log:0/0",
      "]",
    ].join("\n"),
  );
  expect(describeHardState({ term: 1, vote: 0n, commit: 2 })).toBe("Term:1 Commit:2");
});

test("describeReady prints a placeholder for an empty Ready", () => {
  expect(describeReady(new Member(1n).node.ready())).toBe("<empty Ready>");
});
