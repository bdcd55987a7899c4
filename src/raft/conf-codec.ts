/**
 * Encodes membership changes as etcd 3.4 and 3.5 do (raftpb.ConfChange and ConfChangeV2). gogo's proto2 encoding always
 * writes numbers, even 0, but omits an empty context. Pure.
 */
import { Reader, Writer } from "#etcd-api/proto/wire.ts";
import {
  type ConfChange,
  type ConfChangeSingle,
  type ConfChangeTransition,
  type ConfChangeType,
  type ConfChangeV1,
  type ConfChangeV2,
  confChangeV2,
} from "./conf.ts";

/** raftpb.ConfChangeType, by number. */
const TYPES: readonly ConfChangeType[] = ["addNode", "removeNode", "updateNode", "addLearnerNode"];

/** raftpb.ConfChangeTransition, by number. */
const TRANSITIONS: readonly ConfChangeTransition[] = ["auto", "jointImplicit", "jointExplicit"];

/** Encodes the data of a ConfChange (version 1) or ConfChangeV2 entry. */
export function encodeConfChange(change: ConfChange): Uint8Array {
  const writer = new Writer();
  if (change.version === 1) {
    writer.uint64(1, change.id);
    writer.uint(2, TYPES.indexOf(change.type));
    writer.uint64(3, change.nodeId);
    if (change.context.length > 0) writer.bytes(4, change.context);
  } else {
    writer.uint(1, TRANSITIONS.indexOf(change.transition));
    for (const single of change.changes) writer.bytes(2, encodeSingle(single));
    if (change.context.length > 0) writer.bytes(3, change.context);
  }
  return writer.finish();
}

function encodeSingle({ type, nodeId }: ConfChangeSingle): Uint8Array {
  const writer = new Writer(13);
  writer.uint(1, TYPES.indexOf(type));
  writer.uint64(2, nodeId);
  return writer.take();
}

/**
 * Decodes a ConfChange. Absent fields read as 0, and unknown fields are skipped.
 * @throws RefusedError malformed_message
 */
export function decodeConfChangeV1(data: Uint8Array): ConfChangeV1 {
  const reader = new Reader(data, "membership change");
  let id = 0n;
  let type: ConfChangeType = "addNode";
  let nodeId = 0n;
  let context: Uint8Array = new Uint8Array(0);
  while (reader.next()) {
    if (reader.field === 1) id = reader.uint64();
    else if (reader.field === 2) type = readEnum(TYPES, reader);
    else if (reader.field === 3) nodeId = reader.uint64();
    else if (reader.field === 4) context = reader.bytes().slice();
    else reader.skip();
  }
  return { version: 1, id, type, nodeId, context };
}

/**
 * Decodes a ConfChangeV2. Empty data is the change that leaves a joint configuration.
 * @throws RefusedError malformed_message
 */
export function decodeConfChangeV2(data: Uint8Array): ConfChangeV2 {
  const reader = new Reader(data, "membership change");
  let transition: ConfChangeTransition = "auto";
  const changes: ConfChangeSingle[] = [];
  let context: Uint8Array = new Uint8Array(0);
  while (reader.next()) {
    if (reader.field === 1) transition = readEnum(TRANSITIONS, reader);
    else if (reader.field === 2) changes.push(decodeSingle(reader.message("membership change")));
    else if (reader.field === 3) context = reader.bytes().slice();
    else reader.skip();
  }
  return confChangeV2(changes, transition, context);
}

function decodeSingle(reader: Reader): ConfChangeSingle {
  let type: ConfChangeType = "addNode";
  let nodeId = 0n;
  while (reader.next()) {
    if (reader.field === 1) type = readEnum(TYPES, reader);
    else if (reader.field === 2) nodeId = reader.uint64();
    else reader.skip();
  }
  return { type, nodeId };
}

function readEnum<T>(names: readonly T[], reader: Reader): T {
  const number = reader.uint64();
  const name = names[Number(number)];
  if (name === undefined) throw reader.createError(`field ${reader.field} has the unknown value ${number}`);
  return name;
}
