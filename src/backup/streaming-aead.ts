/**
 * Encrypts a stream in segments, so that a change, a reordering or a truncation fails to decrypt. This is Tink's
 * "AES-GCM-HKDF Streaming" with the parameters AES256_GCM_HKDF_1MB, an instance of STREAM (Hoang et al., CRYPTO 2015).
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from "node:crypto";
import { RefusedError } from "#lib/errors.ts";
import type { Chunks } from "./destination.ts";

const CIPHER = "aes-256-gcm";
const KEY_BYTES = 32;
const TAG_BYTES = 16;
/** The header holds its own length in one byte, a salt as long as the key, and 7 bytes that start each nonce. */
const HEADER_BYTES = 40;
/** Includes the tag. The first segment also includes the header. */
const SEGMENT_BYTES = 1024 * 1024;

const getSegmentBytes = (index: number): number => SEGMENT_BYTES - (index === 0 ? HEADER_BYTES : 0);

/** Encrypts a stream. @param context The associated data. `decrypt` needs the same value. */
export async function* encrypt(key: Uint8Array, context: string, plain: Chunks): AsyncGenerator<Uint8Array> {
  const header = randomBytes(HEADER_BYTES).fill(HEADER_BYTES, 0, 1);
  const parameters = deriveSegmentParameters(key, context, header);
  yield header;
  for await (const { block, index, isLast } of splitIntoBlocks(
    plain,
    (at) => getSegmentBytes(at) - TAG_BYTES,
  )) {
    const cipher = createCipheriv(CIPHER, ...parameters(index, isLast));
    yield cipher.update(block);
    yield Buffer.concat([cipher.final(), cipher.getAuthTag()]);
  }
}

/**
 * Decrypts a stream. It yields only authenticated bytes, but only its return proves that the stream was complete.
 * @throws RefusedError backup_damaged
 */
export async function* decrypt(key: Uint8Array, context: string, sealed: Chunks): AsyncGenerator<Uint8Array> {
  let parameters: ReturnType<typeof deriveSegmentParameters> | undefined;
  const getBlockBytes = (at: number): number => (at === 0 ? HEADER_BYTES : getSegmentBytes(at - 1));
  for await (const { block, index, isLast } of splitIntoBlocks(sealed, getBlockBytes)) {
    if (parameters === undefined) {
      if (isLast || block[0] !== HEADER_BYTES) throw new RefusedError("backup_damaged", "it has no header");
      parameters = deriveSegmentParameters(key, context, Buffer.from(block));
      continue;
    }
    const decipher = createDecipheriv(CIPHER, ...parameters(index - 1, isLast), { authTagLength: TAG_BYTES });
    const plain = decipher.update(block.subarray(0, -TAG_BYTES));
    try {
      decipher.setAuthTag(block.subarray(-TAG_BYTES)).final();
    } catch (cause) {
      const problem = `its segment ${index} was changed or cut off, or belongs to another backup`;
      throw new RefusedError("backup_damaged", problem, { cause });
    }
    yield plain;
  }
}

function deriveSegmentParameters(key: Uint8Array, context: string, header: Buffer) {
  const derived = Buffer.from(hkdfSync("sha256", key, header.subarray(1, 1 + KEY_BYTES), context, KEY_BYTES));
  return (index: number, isLast: boolean): [key: Buffer, nonce: Buffer] => {
    const position = Buffer.of(0, 0, 0, 0, isLast ? 1 : 0);
    position.writeUInt32BE(index);
    return [derived, Buffer.concat([header.subarray(1 + KEY_BYTES), position])];
  };
}

/**
 * Cuts a stream into blocks. Only the last one may be short, and it is empty only if the stream is. A block is
 * overwritten when the next one is requested.
 * @param getBlockBytes Returns the size of the block with this index.
 */
export async function* splitIntoBlocks(
  source: Chunks,
  getBlockBytes: (index: number) => number,
): AsyncGenerator<{ block: Buffer; index: number; isLast: boolean }> {
  let block = Buffer.alloc(getBlockBytes(0));
  let filled = 0;
  let index = 0;
  for await (const chunk of source)
    for (let at = 0; at < chunk.length;) {
      if (filled === block.length) {
        yield { block, index, isLast: false };
        filled = 0;
        index += 1;
        if (getBlockBytes(index) !== block.length) block = Buffer.alloc(getBlockBytes(index));
      }
      const piece = chunk.subarray(at, at + block.length - filled);
      block.set(piece, filled);
      at += piece.length;
      filled += piece.length;
    }
  yield { block: block.subarray(0, filled), index, isLast: true };
}
