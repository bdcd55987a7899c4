/**
 * The framing of records in a segment: an 8-byte length, the record, and zero padding to a multiple of 8. The length is
 * little-endian. Its low 56 bits are the record size, and its top byte is 0x80 plus the padding, if any. A zero length
 * marks unwritten space. Pure. Source: etcd `encoder.go`, `decoder.go`.
 */
import { RecordType } from "./record.ts";

export const WAL_FRAME_HEAD_BYTES = 8;

/** The unit that a disk writes atomically. A power failure may drop any sector of a write. */
export const SECTOR_BYTES = 512;

export interface FrameHead {
  /** The record size without padding. */
  readonly recordBytes: number;
  readonly padBytes: number;
}

export const computePadding = (recordBytes: number): number => (8 - (recordBytes % 8)) % 8;

/** Writes eight bytes: the record's length in the first seven, little-endian, and the padding in the last. */
export function writeFrameHead(bytes: Uint8Array, at: number, recordBytes: number): void {
  let rest = recordBytes;
  for (let i = 0; i < 7; i += 1) {
    bytes[at + i] = rest & 0xff;
    rest = Math.floor(rest / 256);
  }
  const padding = computePadding(recordBytes);
  bytes[at + 7] = padding === 0 ? 0 : 0x80 | padding;
}

/** Reads the 8-byte header at `at`. Returns `free` for unwritten space and `damaged` for an invalid length. */
export function readFrameHead(bytes: Uint8Array, at: number): FrameHead | "free" | "damaged" {
  let recordBytes = 0;
  for (let i = 6; i >= 0; i -= 1) recordBytes = recordBytes * 256 + (bytes[at + i] ?? 0);
  const top = bytes[at + 7] ?? 0;
  if (recordBytes === 0 && top === 0) return "free";
  const padBytes = computePadding(recordBytes);
  const expected = padBytes === 0 ? 0 : 0x80 | padBytes;
  if (top !== expected || recordBytes === 0 || !Number.isSafeInteger(recordBytes)) return "damaged";
  return { recordBytes, padBytes };
}

/**
 * Whether an unreadable frame may be a torn write: one of its sectors is zero, or it extends past the end of the file.
 * Neither a torn frame nor anything after it was acknowledged.
 *
 * This is stricter than etcd in one case. A length that contradicts the record is damaged rather than torn, and later
 * records may have been acknowledged.
 * @param body The bytes of the frame after its header, as far as the file has them.
 * @param bodyAt The file offset of `body`.
 */
export function isTorn(head: FrameHead, body: Uint8Array, bodyAt: number): boolean {
  const wanted = head.recordBytes + head.padBytes;
  const claimed = deriveRecordBytes(body.subarray(0, SECTOR_BYTES - (bodyAt % SECTOR_BYTES)));
  if (claimed !== undefined && claimed !== head.recordBytes) return false;
  if (body.length < wanted) return true;
  for (let at = 0; at < body.length;) {
    const end = Math.min(at + SECTOR_BYTES - ((bodyAt + at) % SECTOR_BYTES), body.length);
    if (isZero(body, at, end)) return true;
    at = end;
  }
  return false;
}

/**
 * Derives a record's length from its fields. It ends after its data (field 3), or after its checksum if its type is
 * crc. Returns undefined if `body` does not show the length.
 * @param body The part of the record in its first sector.
 */
function deriveRecordBytes(body: Uint8Array): number | undefined {
  // 08 TYPE 10 CRC 1a LENGTH
  if (body[0] !== 0x08 || body[2] !== 0x10) return undefined;
  const crcEnd = findVarintEnd(body, 3);
  if (crcEnd === undefined) return undefined;
  if (body[1] === RecordType.crc) return crcEnd;
  const lengthEnd = body[crcEnd] === 0x1a ? findVarintEnd(body, crcEnd + 1) : undefined;
  if (lengthEnd === undefined) return undefined;
  let length = 0;
  for (let at = lengthEnd - 1; at > crcEnd; at -= 1) length = length * 128 + ((body[at] ?? 0) & 0x7f);
  return lengthEnd + length;
}

/** Returns the offset after the varint at `from`. */
function findVarintEnd(bytes: Uint8Array, from: number): number | undefined {
  for (let at = from; at < Math.min(from + 10, bytes.length); at += 1)
    if ((bytes[at] ?? 0) < 0x80) return at + 1;
  return undefined;
}

/**
 * Whether the zero length at `at` is damage rather than free space. Sectors are written atomically, so free space
 * cannot have data after it in the same sector.
 * @param bytes The file from `at` to at least the end of the sector.
 */
export function isGap(bytes: Uint8Array, at: number): boolean {
  const toSectorEnd = SECTOR_BYTES - (at % SECTOR_BYTES);
  return !isZero(bytes, 0, Math.min(toSectorEnd, bytes.length));
}

function isZero(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at += 1) if (bytes[at] !== 0) return false;
  return true;
}
