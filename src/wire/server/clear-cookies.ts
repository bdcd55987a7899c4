/**
 * Makes a browser delete cookies that would lock it out. Any website on the same domain can set cookies for our host,
 * and a browser then sends up to 180 of them, with 4 KiB each. node:http2 resets such a request before a handler sees
 * it, so we write the response ourselves. Browsers always choose HTTP/2, so HTTP/1.1 does not need this.
 */

import type { Socket } from "node:net";
import { IoTimeout } from "#lib/io-timeout.ts";
import { FrameReader } from "../grpc/http2/frame-reader.ts";
import { getHeaderSize } from "../grpc/http2/header-table.ts";
import { HpackDecoder } from "../grpc/http2/hpack-decoder.ts";
import { HpackEncoder } from "../grpc/http2/hpack-encoder.ts";
import { ConnectionError, FRAME_HEADER_BYTES, FrameFlag, FrameType } from "../grpc/http2/http2.ts";

/**
 * Beyond either limit, the browser is told to delete its cookies. The limits leave room for the other headers in a
 * request of 16 KiB and 100 headers. Only the cookies count, because otherwise a link with a long URL would sign a
 * visitor out of the whole domain.
 */
const COOKIE_BYTES_MAX = 10 * 1024;
const COOKIES_MAX = 70;
/** A client that sends more frames is disconnected. A browser's largest request has about 50. */
const FRAMES_MAX = 100;

const HEADERS = Object.entries({
  ":status": "431",
  "clear-site-data": '"cookies"',
  "content-type": "text/plain; charset=utf-8",
  "cache-control": "no-store",
  refresh: "1",
}).flat();
const BODY =
  "Your browser sent too many cookies, so we asked it to delete the cookies of this domain.\n" +
  "If this page stays, close the domain's other tabs, and delete its cookies in the browser's settings.\n";

/**
 * Whether a connection's first request has too many cookies.
 * @param fragment The start of the first header block. It may end in the middle of a header.
 */
export function hasTooManyCookies(fragment: Uint8Array): boolean {
  let cookies = 0;
  let bytes = 0;
  try {
    new HpackDecoder(0).decode(fragment, (name, value) => {
      if (name !== "cookie") return;
      cookies++;
      bytes += getHeaderSize(name, value);
    });
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error;
  }
  return cookies > COOKIES_MAX || bytes > COOKIE_BYTES_MAX;
}

/**
 * Takes over an unread connection, answers its first request, and closes it.
 * @param timeoutMs The connection is destroyed after this time.
 */
export function clearCookies(socket: Socket, timeoutMs: number): void {
  const drop = (): void => {
    socket.destroy();
  };
  let frames = 0;
  const countFrame = (): void => {
    if (++frames > FRAMES_MAX) drop();
  };
  const reader = new FrameReader({
    onDataStart: countFrame,
    onData: () => undefined,
    onDataEnd: () => undefined,
    onFrame(type, flags, streamId) {
      countFrame();
      // Chromium rejects a response that arrives before it has sent all headers.
      const hasHeaders = type === FrameType.headers || type === FrameType.continuation;
      if (hasHeaders && (flags & FrameFlag.endHeaders) !== 0 && socket.writable)
        socket.end(encodeResponse(streamId));
    },
  });
  const timer = new IoTimeout(timeoutMs, drop);
  // Reading goes on after the response, because closing with unread input would reset the connection.
  socket.on("data", (chunk: Buffer) => {
    try {
      reader.read(chunk, () => !socket.destroyed);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      drop();
    }
  });
  socket.on("end", drop).on("error", drop);
  socket.once("close", () => timer.clear());
  socket.resume();
}

function encodeResponse(streamId: number): Buffer {
  // The last stream's ID is followed by the code NO_ERROR, which is 0.
  const goAway = Buffer.alloc(8);
  goAway.writeUInt32BE(streamId);
  return Buffer.concat([
    encodeFrame(FrameType.settings, 0, 0),
    encodeFrame(FrameType.settings, FrameFlag.ack, 0),
    encodeFrame(FrameType.headers, FrameFlag.endHeaders, streamId, new HpackEncoder().encode(HEADERS)),
    encodeFrame(FrameType.data, FrameFlag.endStream, streamId, Buffer.from(BODY)),
    encodeFrame(FrameType.goAway, 0, 0, goAway),
  ]);
}

/** RFC 9113 §4.1. */
function encodeFrame(
  type: number,
  flags: number,
  streamId: number,
  payload: Uint8Array = Buffer.alloc(0),
): Buffer {
  const head = Buffer.alloc(FRAME_HEADER_BYTES);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt8(type, 3);
  head.writeUInt8(flags, 4);
  head.writeUInt32BE(streamId, 5);
  return Buffer.concat([head, payload]);
}
