/** Reads request bodies from peers, with limits on pauses and memory. */

import type { IncomingMessage } from "node:http";
import { BodyBuffer } from "#lib/bytes/body-buffer.ts";
import { toPlainBytes } from "#lib/bytes/bytes.ts";
import { IoTimeout } from "#lib/io-timeout.ts";

/** The other side stopped sending, or sends more than is allowed. */
export class BodyError extends Error {
  readonly reason: "silent" | "broken" | "tooLong" | "noMemory";

  constructor(reason: BodyError["reason"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "BodyError";
    this.reason = reason;
  }
}

/** A memory limit shared by several readers. */
export class ByteBudget {
  #left: number;

  constructor(bytes: number) {
    this.#left = bytes;
  }

  /** Reserves `bytes`, or returns false if too few are left. */
  take(bytes: number): boolean {
    if (bytes > this.#left) return false;
    this.#left -= bytes;
    return true;
  }

  release(bytes: number): void {
    this.#left += bytes;
  }
}

export interface BodyLimits {
  /** The longest pause in a body. */
  readonly silenceMs: number;
  readonly budget: ByteBudget;
}

/** Yields a body's chunks. Time spent by the consumer does not count as silence. @throws BodyError silent, broken */
export async function* readBodyChunks(
  request: IncomingMessage,
  silenceMs: number,
): AsyncGenerator<Uint8Array> {
  // A consumer that stops early must still be able to respond.
  const pieces = request.iterator({ destroyOnReturn: false }) as AsyncIterator<Buffer, undefined>;
  let isSilent = false;
  const end = (): void => {
    isSilent = true;
    request.destroy();
  };
  const createCutOffError = (cause?: unknown): BodyError =>
    isSilent
      ? new BodyError("silent", `no data received for ${silenceMs} ms`, { cause })
      : new BodyError("broken", "unexpected EOF", { cause });
  try {
    for (;;) {
      const timer = new IoTimeout(silenceMs, end);
      let next: IteratorResult<Buffer>;
      try {
        next = await pieces.next();
      } catch (error) {
        throw createCutOffError(error);
      } finally {
        timer.clear();
      }
      if (next.done === true) break;
      yield toPlainBytes(next.value);
    }
    if (!request.complete) throw createCutOffError();
  } finally {
    await pieces.return?.();
  }
}

/** Reads a whole body, which is charged to the budget until it is complete. @throws BodyError */
export async function readRequest(
  request: IncomingMessage,
  { bytesMax, silenceMs, budget }: BodyLimits & { readonly bytesMax: number },
): Promise<Uint8Array> {
  const body = new BodyBuffer();
  let bytes = 0;
  try {
    for await (const chunk of readBodyChunks(request, silenceMs)) {
      if (bytes + chunk.length > bytesMax) {
        throw new BodyError("tooLong", `the body is longer than ${bytesMax} bytes`);
      }
      if (!budget.take(chunk.length))
        throw new BodyError("noMemory", "too many concurrent incoming messages");
      bytes += chunk.length;
      body.push(chunk);
    }
    return toPlainBytes(body.take());
  } finally {
    budget.release(bytes);
  }
}
