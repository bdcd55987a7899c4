import { expect, test } from "vitest";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { MessageType, proposal, raftMessage } from "#raft/message.ts";
import { ReadOnly } from "#raft/read-only.ts";
import { bytes, FIVE, text } from "./support/members.ts";

const config = { ...EMPTY_CONF_STATE, voters: FIVE };

function addReads(...names: readonly string[]): { reads: ReadOnly; contexts: Uint8Array[] } {
  const reads = new ReadOnly();
  const contexts = names.map((name) => {
    reads.add(1, raftMessage(MessageType.readIndex, 1n, 1n, 0, { entries: [proposal(bytes(name))] }));
    return reads.heartbeatContext();
  });
  return { reads, contexts };
}

const taken = (reads: ReadOnly): string[] =>
  reads.takeConfirmed(config).map(({ request }) => text(request.entries[0]?.data ?? bytes("")));

test("acknowledging a heartbeat round also acknowledges the reads of all earlier rounds", () => {
  const { reads, contexts } = addReads("a", "b", "c");
  const [first = bytes(""), second = bytes(""), third = bytes("")] = contexts;
  reads.acknowledge(1n, third);
  reads.acknowledge(2n, first);
  expect(taken(reads)).toEqual([]);
  reads.acknowledge(3n, second);
  expect(taken(reads)).toEqual(["a"]);
  reads.acknowledge(2n, second);
  reads.acknowledge(2n, first);
  expect(taken(reads)).toEqual(["b"]);
  expect(taken(reads)).toEqual([]);
});

test("neither a non-voter nor a foreign context confirms a read", () => {
  const { reads, contexts } = addReads("a");
  for (const id of [7n, 8n, 9n]) reads.acknowledge(id, contexts[0] ?? bytes(""));
  for (const id of [1n, 2n, 3n]) reads.acknowledge(id, bytes("other"));
  expect(taken(reads)).toEqual([]);
});

test("reset() clears the heartbeat context, and discarded reads are never confirmed", () => {
  const { reads, contexts } = addReads("a");
  reads.reset();
  expect(reads.heartbeatContext()).toHaveLength(0);
  for (const id of FIVE) reads.acknowledge(id, contexts[0] ?? bytes(""));
  expect(taken(reads)).toEqual([]);
});
