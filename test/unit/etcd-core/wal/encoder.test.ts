import { crc32c } from "@node-rs/crc32";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { WalRecordSchema } from "#etcd-api/proto/gen/disk_pb.ts";
import { RecordEncoder } from "#etcd-core/wal/encoder.ts";
import { computePadding, WAL_FRAME_HEAD_BYTES } from "#etcd-core/wal/frame.ts";
import { RecordType } from "#etcd-core/wal/record.ts";
import { encodeEntry } from "#raft/codecs/raftpb.ts";
import { buildEntry } from "./support/logs.ts";

test("an entry's record has the bytes that the library writes from disk.proto, and zero padding", async () => {
  await fc.assert(
    fc.property(fc.nat(2 ** 32 - 1), fc.nat(), fc.nat(20_000), (crcBefore, index, dataBytes) => {
      const entry = buildEntry(index, 1, dataBytes);
      const data = encodeEntry(entry);
      const crc = BigInt(crc32c(data, crcBefore));
      const record = encodeMessage(WalRecordSchema, { type: BigInt(RecordType.entry), crc, data });
      const expected = Buffer.concat([record, Buffer.alloc(computePadding(record.length))]);
      const encoder = new RecordEncoder(crcBefore);
      encoder.writeEntry(entry);
      expect(Buffer.from(encoder.take()).toString("hex", WAL_FRAME_HEAD_BYTES)).toBe(
        expected.toString("hex"),
      );
    }),
    { seed: 1 },
  );
});
