/** Builds a long message as a list of pieces, so that it needs no large buffer and long values are not copied. Pure. */
import { concatInSteps, type Steps } from "#lib/limits/steps.ts";
import { Writer } from "./wire.ts";

/** Shorter parts are packed into pieces of about `PACKED_BYTES`. */
const SHARED_BYTES_MIN = 16_384;
const PACKED_BYTES = 65_536;
/** A packed piece has a buffer of its own, so sharing it with an outer message keeps no other data alive. */
const NESTED_SHARED_BYTES_MIN = 1024;
const ITEMS_PER_STEP = 1000;

/** An encoded message. */
export type EncodedMessage = Uint8Array | Pieces;

export class Pieces {
  readonly #pieces: Uint8Array[] = [];
  readonly #packed = new Writer();
  #piecesBytes = 0;

  get length(): number {
    return this.#piecesBytes + this.#packed.length;
  }

  get list(): readonly Uint8Array[] {
    this.#closePacked();
    return this.#pieces;
  }

  /** Appends encoded fields, which must not change afterwards. */
  appendRaw(bytes: Uint8Array, isShared = bytes.length >= SHARED_BYTES_MIN): void {
    if (!isShared) this.#packed.raw(bytes);
    if (isShared || this.#packed.length >= PACKED_BYTES) this.#closePacked();
    if (isShared) this.#push(bytes);
  }

  /** Appends a field of bytes, or a nested message. */
  appendField(field: number, value: EncodedMessage): void {
    this.#packed.head(field, value.length);
    if (value instanceof Pieces)
      for (const piece of value.list) this.appendRaw(piece, piece.length >= NESTED_SHARED_BYTES_MIN);
    else this.appendRaw(value);
  }

  #closePacked(): void {
    if (this.#packed.length > 0) this.#push(this.#packed.finish());
  }

  #push(piece: Uint8Array): void {
    this.#pieces.push(piece);
    this.#piecesBytes += piece.length;
  }
}

/** Returns a message in one buffer. */
export function* joinPieces(message: EncodedMessage): Steps<Uint8Array> {
  return message instanceof Pieces ? yield* concatInSteps(message.list) : message;
}

/**
 * Encodes a response whose last field is a long list, in steps.
 * @param head The encoded form of all other fields.
 * @param encode Encodes a response that has only the given items.
 */
export function* encodeWithList<T>(
  head: Uint8Array,
  items: readonly T[],
  encode: (some: readonly T[]) => Uint8Array,
): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.appendRaw(head);
  for (let at = 0; at < items.length; at += ITEMS_PER_STEP) {
    if (at > 0) yield;
    pieces.appendRaw(encode(items.slice(at, at + ITEMS_PER_STEP)));
  }
  return pieces;
}
