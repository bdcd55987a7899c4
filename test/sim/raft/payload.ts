/** Encodes the numbers of proposals and reads as bytes. */
import { type Entry, EntryType } from "#raft/message.ts";

/**
 * Encodes a number.
 * @param padding Extra bytes after the number, so that entries have different sizes.
 */
export function encodePayload(number: number, padding = 0): Uint8Array {
  const data = new Uint8Array(4 + padding);
  new DataView(data.buffer).setUint32(0, number);
  return data;
}

export function decodePayload(data: Uint8Array): number {
  return new DataView(data.buffer, data.byteOffset, data.byteLength).getUint32(0);
}

/** Returns the proposal number in an entry, or undefined if no client proposed it. */
export function readProposalNumber(entry: Entry): number | undefined {
  return entry.type === EntryType.normal && entry.data.length >= 4 ? decodePayload(entry.data) : undefined;
}
