/**
 * Responses to malformed or oversized requests, which never reach a handler. The parser has failed, so they are written
 * directly to the socket. The default texts are Go's (`net/http/server.go`).
 */
import type { Socket } from "node:net";

export type HttpRejectionReason =
  | "malformed"
  | "headersTooLong"
  | "chunkExtensionsTooLong"
  /** The connection ended in the middle of the request. */
  | "cutShort"
  | "tooSlow"
  | "noHost"
  /** The CONNECT method is not supported. */
  | "connect";

export interface HttpRejection {
  /** The code and reason phrase: `400 Bad Request`. */
  readonly status: string;
  readonly contentType: string;
  readonly body: string;
  /** More header lines, each with its CRLF. */
  readonly headers?: string;
}

const STATUS: Readonly<Record<HttpRejectionReason, string>> = {
  malformed: "400 Bad Request",
  headersTooLong: "431 Request Header Fields Too Large",
  chunkExtensionsTooLong: "413 Payload Too Large",
  cutShort: "400 Bad Request",
  tooSlow: "408 Request Timeout",
  noHost: "400 Bad Request",
  connect: "405 Method Not Allowed",
};

/** Returns the code and the reason phrase, such as `400 Bad Request`. */
export const getRejectionStatus = (reason: HttpRejectionReason): string => STATUS[reason];

export function buildPlainRejection(reason: HttpRejectionReason): HttpRejection {
  const status = getRejectionStatus(reason);
  const body = reason === "noHost" ? `${status}: missing required Host header` : status;
  return { status, contentType: "text/plain; charset=utf-8", body };
}

/** Classifies the error of the server's `clientError` event. */
export function getRejectionReason(error: NodeJS.ErrnoException): HttpRejectionReason {
  return REASONS[error.code ?? ""] ?? "malformed";
}

const REASONS: Readonly<Record<string, HttpRejectionReason>> = {
  HPE_HEADER_OVERFLOW: "headersTooLong",
  HPE_CHUNK_EXTENSIONS_OVERFLOW: "chunkExtensionsTooLong",
  HPE_INVALID_EOF_STATE: "cutShort",
  ERR_HTTP_REQUEST_TIMEOUT: "tooSlow",
};

/** Responds and closes the connection. */
export function sendHttpRejection(socket: Socket, rejection: HttpRejection): void {
  // Node has already removed its error handler from some of these sockets.
  socket.on("error", () => socket.destroy());
  socket.end(formatRejection(rejection), () => socket.destroySoon());
}

/** A browser's largest request has 180 cookies of 4 KiB each. */
const DISCARDED_BYTES_MAX = 1024 * 1024;

/**
 * Responds on an unread connection, and discards the request until the client closes. Closing with unread input would
 * reset the connection, and a browser would never see the response.
 */
export function rejectUnreadRequest(socket: Socket, rejection: HttpRejection, timeoutMs: number): void {
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  socket.once("close", () => clearTimeout(timer));
  socket.on("data", () => {
    if (socket.bytesRead > DISCARDED_BYTES_MAX) socket.destroy();
  });
  socket.resume().end(formatRejection(rejection));
}

function formatRejection({ status, contentType, body, headers = "" }: HttpRejection): string {
  return (
    `HTTP/1.1 ${status}\r\nContent-Type: ${contentType}\r\nContent-Length: ${Buffer.byteLength(body)}\r\n` +
    `${headers}Connection: close\r\n\r\n${body}`
  );
}
