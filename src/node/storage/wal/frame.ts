/**
 * Frames: how records lie in a segment. A length of 8 bytes (little-endian; the low 56 bits are the record's bytes, the
 * top byte is 0x80 plus the padding, if there is any), the record, and zeros up to a multiple of 8. Zero in place of a
 * length is space that was not written yet. Pure. Source: etcd `encoder.go`, `decoder.go`.
 */
import { RecordType } from "./record.ts";

export const FRAME_HEAD_BYTES = 8;

/** What a disk writes wholly or not at all; a power failure may leave out any of them. */
const SECTOR_BYTES = 512;

export interface FrameHead {
  /** Of the record, without padding. */
  readonly recordBytes: number;
  readonly padBytes: number;
}

/** Zeros that follow a record of so many bytes. */
export const paddingOf = (recordBytes: number): number => (8 - (recordBytes % 8)) % 8;

/** Writes the head of a frame at `at`. */
export function writeFrameHead(bytes: Uint8Array, at: number, recordBytes: number): void {
  let rest = recordBytes;
  for (let i = 0; i < 7; i += 1) {
    bytes[at + i] = rest & 0xff;
    rest = Math.floor(rest / 256);
  }
  const padding = paddingOf(recordBytes);
  bytes[at + 7] = padding === 0 ? 0 : 0x80 | padding;
}

/**
 * Reads the head at `at`, which has 8 bytes. `free`: nothing was written here yet. `damaged`: no writer writes this.
 */
export function readFrameHead(bytes: Uint8Array, at: number): FrameHead | "free" | "damaged" {
  let recordBytes = 0;
  for (let i = 6; i >= 0; i -= 1) recordBytes = recordBytes * 256 + (bytes[at + i] ?? 0);
  const top = bytes[at + 7] ?? 0;
  if (recordBytes === 0 && top === 0) return "free";
  const padBytes = paddingOf(recordBytes);
  const expected = padBytes === 0 ? 0 : 0x80 | padBytes;
  if (top !== expected || recordBytes === 0 || !Number.isSafeInteger(recordBytes)) return "damaged";
  return { recordBytes, padBytes };
}

/**
 * True if a frame that cannot be read may be the rest of a write that power failed in: some sector of it is zero, or
 * it goes on beyond the end of the file. Then nothing that it holds, or that comes after, was ever acknowledged.
 *
 * Stricter than etcd in one case: a length that the record itself contradicts was not torn. It was damaged, and what
 * follows may have been acknowledged.
 * @param body What the file has of the frame after its head.
 * @param bodyAt Where in the file `body` is.
 */
export function isTorn(head: FrameHead, body: Uint8Array, bodyAt: number): boolean {
  const wanted = head.recordBytes + head.padBytes;
  const claimed = claimedRecordBytes(body.subarray(0, SECTOR_BYTES - (bodyAt % SECTOR_BYTES)));
  if (claimed !== undefined && claimed !== head.recordBytes) return false;
  if (body.length < wanted) return true;
  for (let at = 0; at < body.length; ) {
    const end = Math.min(at + SECTOR_BYTES - ((bodyAt + at) % SECTOR_BYTES), body.length);
    if (isZero(body, at, end)) return true;
    at = end;
  }
  return false;
}

/**
 * How long a record says that it is: up to the end of its data, field 3, or of its checksum where it is of type crc and
 * has none. Undefined where it does not get so far.
 * @param body As far as it is in one sector.
 */
function claimedRecordBytes(body: Uint8Array): number | undefined {
  // 08 TYPE 10 CRC 1a LENGTH
  if (body[0] !== 0x08 || body[2] !== 0x10) return undefined;
  const crcEnd = varintEnd(body, 3);
  if (crcEnd === undefined) return undefined;
  if (body[1] === RecordType.crc) return crcEnd;
  const lengthEnd = body[crcEnd] === 0x1a ? varintEnd(body, crcEnd + 1) : undefined;
  if (lengthEnd === undefined) return undefined;
  let length = 0;
  for (let at = lengthEnd - 1; at > crcEnd; at -= 1) length = length * 128 + ((body[at] ?? 0) & 0x7f);
  return lengthEnd + length;
}

/** The place after the varint at `from`. */
function varintEnd(bytes: Uint8Array, from: number): number | undefined {
  for (let at = from; at < Math.min(from + 10, bytes.length); at += 1)
    if ((bytes[at] ?? 0) < 0x80) return at + 1;
  return undefined;
}

/**
 * True if free space at `at` cannot be: what was written before it and after it lies in one sector with it, and
 * sectors are written wholly. A length was overwritten by zeros.
 * @param bytes What the file has from `at` on, to the end of the sector at least.
 */
export function isGap(bytes: Uint8Array, at: number): boolean {
  const toSectorEnd = SECTOR_BYTES - (at % SECTOR_BYTES);
  return !isZero(bytes, 0, Math.min(toSectorEnd, bytes.length));
}

function isZero(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at += 1) if (bytes[at] !== 0) return false;
  return true;
}
