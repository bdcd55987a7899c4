/**
 * The bytes of a `.snap` file: a snapshot and its checksum (snappb.Snapshot). Pure.
 * Source: etcd `server/etcdserver/api/snap/snapshotter.go`.
 */
import { crc32c } from "@node-rs/crc32";
import { decodeMessage, toExactNumber } from "#etcd-api/proto/codec.ts";
import { SnapFileSchema } from "#etcd-api/proto/gen/disk_pb.ts";
import { Writer } from "#etcd-api/proto/wire.ts";
import { RefusedError } from "#lib/errors.ts";
import { decodeSnapshot, encodeSnapshot } from "#raft/codecs/state-codec.ts";
import type { Snapshot } from "#raft/message.ts";

/** Encodes the file in two parts, which avoids another copy of a large snapshot. */
export function encodeSnapFile(snapshot: Snapshot): readonly [head: Uint8Array, data: Uint8Array] {
  const data = encodeSnapshot(snapshot);
  const head = new Writer(12);
  head.uint(SnapFileSchema.field.crc.number, crc32c(data));
  head.head(SnapFileSchema.field.data.number, data.length);
  return [head.take(), data];
}

/**
 * Decodes the file and verifies its checksum. The result is a view into `bytes`.
 * @throws RefusedError malformed_message, snap_crc
 */
export function decodeSnapFile(bytes: Uint8Array): Snapshot {
  const { crc, data } = decodeMessage(SnapFileSchema, bytes);
  // etcd treats empty data or a zero checksum as an unfinished file.
  if (data.length === 0 || crc === 0n)
    throw new RefusedError("malformed_message", "malformed snapshot file: it is empty");
  const actual = crc32c(data);
  if (actual !== toExactNumber(crc))
    throw new RefusedError("snap_crc", `the checksum is ${actual} and should be ${crc}`);
  return decodeSnapshot(data);
}
