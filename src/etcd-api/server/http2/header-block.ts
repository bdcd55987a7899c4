/**
 * Assembles a header block from a HEADERS frame and its CONTINUATION frames. Pure. Source: RFC 9113 §4.3, §6.2, §6.10.
 */
import { concatBytes } from "#lib/bytes/bytes.ts";
import { ConnectionError, FrameFlag, Http2ErrorCode } from "./http2.ts";

/** A block with more frames than this closes the connection. */
const FRAMES_MAX = 64;
/** The size of the priority fields, which are skipped (RFC 9113 §5.3.2). */
const PRIORITY_BYTES = 5;

export class HeaderBlock {
  /** The stream of the latest block. */
  streamId = 0;
  endsStream = false;
  #fragments: Uint8Array[] = [];
  #bytes = 0;
  readonly #bytesMax: number;

  /** @param bytesMax A block with more compressed bytes closes the connection. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** While a block is open, only its CONTINUATION frames may arrive. */
  get isOpen(): boolean {
    return this.#fragments.length > 0;
  }

  /** The size of the open block's fragments. */
  get heldBytes(): number {
    return this.isOpen ? this.#bytes : 0;
  }

  /** Reads a HEADERS frame. @returns the block if it is complete. @throws ConnectionError */
  begin(flags: number, streamId: number, payload: Uint8Array): Uint8Array | undefined {
    if (streamId % 2 === 0)
      throw new ConnectionError(Http2ErrorCode.protocolError, `HEADERS on stream ${streamId}`);
    let from = 0;
    let to = payload.length;
    if ((flags & FrameFlag.padded) !== 0) {
      to -= payload[0] ?? 0;
      from++;
    }
    if ((flags & FrameFlag.priority) !== 0) from += PRIORITY_BYTES;
    if (from > to)
      throw new ConnectionError(Http2ErrorCode.protocolError, "HEADERS padding exceeds the frame");
    this.streamId = streamId;
    this.endsStream = (flags & FrameFlag.endStream) !== 0;
    const fragment = from === 0 && to === payload.length ? payload : payload.subarray(from, to);
    if ((flags & FrameFlag.endHeaders) !== 0) return fragment;
    // A view would pin the whole socket buffer, so the fragment is copied.
    this.#fragments = [new Uint8Array(fragment)];
    this.#bytes = fragment.length;
    return undefined;
  }

  /** Reads a CONTINUATION frame. @returns the block if it is complete. @throws ConnectionError */
  continue(flags: number, streamId: number, payload: Uint8Array): Uint8Array | undefined {
    if (!this.isOpen || streamId !== this.streamId) {
      throw new ConnectionError(Http2ErrorCode.protocolError, "CONTINUATION without a header block");
    }
    this.#fragments.push(new Uint8Array(payload));
    this.#bytes += payload.length;
    if (this.#bytes > this.#bytesMax || this.#fragments.length > FRAMES_MAX) {
      throw new ConnectionError(Http2ErrorCode.enhanceYourCalm, "a header block is too long");
    }
    if ((flags & FrameFlag.endHeaders) === 0) return undefined;
    return concatBytes(this.#fragments.splice(0));
  }
}
