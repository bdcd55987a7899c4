/** Converts hard states, configurations and snapshots to and from the messages of raft.proto. Pure. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { decodeMessage, encodeMessage, toExactNumber } from "#etcd-api/proto/codec.ts";
import * as pb from "#etcd-api/proto/gen/raft_pb.ts";
import { getVarintSize, Writer } from "#etcd-api/proto/wire.ts";
import { type ConfState, EMPTY_CONF_STATE } from "../conf.ts";
import type { HardState, Snapshot } from "../message.ts";

export function encodeHardState({ term, vote, commit }: HardState): Uint8Array {
  return encodeMessage(pb.HardStateSchema, { term: BigInt(term), vote, commit: BigInt(commit) });
}

/** @throws RefusedError malformed_message */
export function decodeHardState(bytes: Uint8Array): HardState {
  const { term, vote, commit } = decodeMessage(pb.HardStateSchema, bytes);
  return { term: toExactNumber(term), vote, commit: toExactNumber(commit) };
}

/** The library's type asks for mutable lists, although it only reads them. */
export function toConfStateMessage(state: ConfState): MessageInitShape<typeof pb.ConfStateSchema> {
  return state as pb.ConfState;
}

export function toConfState(message: ConfState): ConfState {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave } = message;
  return { voters, votersOutgoing, learners, learnersNext, autoLeave };
}

/** The data can take hundreds of megabytes, so it bypasses the library, which would hold up to three copies of it. */
export function encodeSnapshot(snapshot: Snapshot): Uint8Array {
  const writer = new Writer(snapshotSize(snapshot));
  if (snapshot.data.length > 0) writer.bytes(pb.SnapshotSchema.field.data.number, snapshot.data);
  writer.raw(encodeWithoutData(snapshot));
  return writer.take();
}

/** The encoded size of a snapshot in bytes. */
export function snapshotSize(snapshot: Snapshot): number {
  const { length } = snapshot.data;
  return encodeWithoutData(snapshot).length + (length === 0 ? 0 : 1 + getVarintSize(length) + length);
}

function encodeWithoutData({ confState, index, term }: Snapshot): Uint8Array {
  const metadata = { confState: toConfStateMessage(confState), index: BigInt(index), term: BigInt(term) };
  return encodeMessage(pb.SnapshotSchema, { metadata });
}

/** The result's data is a view of `bytes`. @throws RefusedError malformed_message */
export function decodeSnapshot(bytes: Uint8Array): Snapshot {
  const { data, metadata } = decodeMessage(pb.SnapshotSchema, bytes);
  const { index = 0n, term = 0n, confState = EMPTY_CONF_STATE } = metadata ?? {};
  return { index: toExactNumber(index), term: toExactNumber(term), confState: toConfState(confState), data };
}
