/**
 * The bytes of a `.snap` file: a snapshot and its checksum (snappb.Snapshot). Pure.
 * Source: etcd `server/etcdserver/api/snap/snapshotter.go`.
 */
import { crc32c } from "@node-rs/crc32";
import { Reader, Writer } from "#etcd-api/proto/wire.ts";
import { RefusedError } from "#lib/errors.ts";
import type { Snapshot } from "#raft/message.ts";
import { decodeSnapshot, encodeSnapshot } from "#raft/raftpb.ts";

/** Encodes the file in two parts, which avoids another copy of a large snapshot. */
export function encodeSnapFile(snapshot: Snapshot): readonly [head: Uint8Array, data: Uint8Array] {
  const data = encodeSnapshot(snapshot);
  const head = new Writer(12);
  head.uint(1, crc32c(data));
  head.head(2, data.length);
  return [head.take(), data];
}

/**
 * Decodes the file and verifies its checksum. The result is a view into `bytes`.
 * @throws RefusedError malformed_message, snap_crc
 */
export function decodeSnapFile(bytes: Uint8Array): Snapshot {
  const reader = new Reader(bytes, "snapshot file");
  let crc = 0;
  let data: Uint8Array | undefined;
  while (reader.next()) {
    if (reader.field === 1) crc = reader.uint();
    else if (reader.field === 2) data = reader.bytes();
    else reader.skip();
  }
  // etcd treats empty data or a zero checksum as an unfinished file.
  if (data === undefined || data.length === 0 || crc === 0) throw reader.createError("it is empty");
  const actual = crc32c(data);
  if (actual !== crc) throw new RefusedError("snap_crc", `the checksum is ${actual} and should be ${crc}`);
  return decodeSnapshot(data);
}
