/** The member and cluster ids at the start of each WAL file (etcdserverpb.Metadata, proto2). Pure. */
import { Reader, Writer } from "./wire.ts";

export interface Metadata {
  readonly nodeId: bigint;
  readonly clusterId: bigint;
}

export function encodeMetadata({ nodeId, clusterId }: Metadata): Uint8Array {
  const writer = new Writer(22);
  writer.uint64(1, nodeId);
  writer.uint64(2, clusterId);
  return writer.finish();
}

/** @throws RefusedError malformed_message */
export function decodeMetadata(bytes: Uint8Array): Metadata {
  const reader = new Reader(bytes, "metadata");
  let nodeId = 0n;
  let clusterId = 0n;
  while (reader.next()) {
    if (reader.field === 1) nodeId = reader.uint64();
    else if (reader.field === 2) clusterId = reader.uint64();
    else reader.skip();
  }
  return { nodeId, clusterId };
}
