/** The member and cluster ids at the start of each WAL file. Pure. */
import { decodeMessage, encodeMessage } from "./codec.ts";
import { MetadataSchema } from "./gen/disk_pb.ts";

export interface Metadata {
  readonly nodeId: bigint;
  readonly clusterId: bigint;
}

export function encodeMetadata({ nodeId, clusterId }: Metadata): Uint8Array {
  return encodeMessage(MetadataSchema, { nodeId, clusterId });
}

/** @throws RefusedError malformed_message */
export function decodeMetadata(bytes: Uint8Array): Metadata {
  const { nodeId, clusterId } = decodeMessage(MetadataSchema, bytes);
  return { nodeId, clusterId };
}
