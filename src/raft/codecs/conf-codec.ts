/** Converts membership changes to and from the messages of raft.proto. Pure. */
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { ConfChangeSchema, ConfChangeV2Schema } from "#etcd-api/proto/gen/raft_pb.ts";
import { RefusedError } from "#lib/errors.ts";
import {
  type ConfChange,
  type ConfChangeTransition,
  type ConfChangeType,
  type ConfChangeV1,
  type ConfChangeV2,
  confChangeV2,
} from "../conf.ts";

/** raftpb.ConfChangeType, by number. */
const TYPES: readonly ConfChangeType[] = ["addNode", "removeNode", "updateNode", "addLearnerNode"];

/** raftpb.ConfChangeTransition, by number. */
const TRANSITIONS: readonly ConfChangeTransition[] = ["auto", "jointImplicit", "jointExplicit"];

/** Encodes the data of a ConfChange (version 1) or ConfChangeV2 entry. */
export function encodeConfChange(change: ConfChange): Uint8Array {
  // etcd writes every number, even 0, but omits an empty context. The library writes the fields that are set.
  const context = change.context.length > 0 && { context: change.context };
  if (change.version === 1) {
    const { id, type, nodeId } = change;
    return encodeMessage(ConfChangeSchema, { id, type: toEnumNumber(TYPES, type), nodeId, ...context });
  }
  const transition = toEnumNumber(TRANSITIONS, change.transition);
  const changes = change.changes.map(({ type, nodeId }) => ({ type: toEnumNumber(TYPES, type), nodeId }));
  return encodeMessage(ConfChangeV2Schema, { transition, changes, ...context });
}

/**
 * Decodes a ConfChange. Absent fields read as 0, and unknown fields are skipped.
 * @throws RefusedError malformed_message
 */
export function decodeConfChangeV1(data: Uint8Array): ConfChangeV1 {
  const { id, type, nodeId, context } = decodeMessage(ConfChangeSchema, data);
  return { version: 1, id, type: toEnumName(TYPES, type), nodeId, context: context.slice() };
}

/**
 * Decodes a ConfChangeV2. Empty data is the change that leaves a joint configuration.
 * @throws RefusedError malformed_message
 */
export function decodeConfChangeV2(data: Uint8Array): ConfChangeV2 {
  const { transition, changes, context } = decodeMessage(ConfChangeV2Schema, data);
  const singles = changes.map(({ type, nodeId }) => ({ type: toEnumName(TYPES, type), nodeId }));
  return confChangeV2(singles, toEnumName(TRANSITIONS, transition), context.slice());
}

const toEnumNumber = <T>(names: readonly T[], name: T): bigint => BigInt(names.indexOf(name));

function toEnumName<T>(names: readonly T[], number: bigint): T {
  const name = names[Number(number)];
  if (name !== undefined) return name;
  throw new RefusedError("malformed_message", `malformed membership change: unknown value ${number}`);
}
