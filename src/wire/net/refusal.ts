/**
 * Answers to what no request handler ever sees, because it is no HTTP, or too much of it: the parser gave up, so they
 * are written by hand. Without words of its own a door says what Go's server says (`net/http/server.go`).
 */
import type { Socket } from "node:net";

export type RefusalReason =
  | "malformed"
  | "headersTooLong"
  | "chunkExtensionsTooLong"
  /** The request broke off before its body was whole. */
  | "cutShort"
  | "tooSlow"
  | "noHost"
  /** CONNECT is for proxies of another kind. */
  | "connect";

export interface Refusal {
  /** With its reason: `400 Bad Request`. */
  readonly status: string;
  readonly contentType: string;
  readonly body: string;
  /** More header lines, each with its CRLF. */
  readonly headers?: string;
}

const STATUS: Readonly<Record<RefusalReason, string>> = {
  malformed: "400 Bad Request",
  headersTooLong: "431 Request Header Fields Too Large",
  chunkExtensionsTooLong: "413 Payload Too Large",
  cutShort: "400 Bad Request",
  tooSlow: "408 Request Timeout",
  noHost: "400 Bad Request",
  connect: "405 Method Not Allowed",
};

/** The status that belongs to a reason. */
export const statusOf = (reason: RefusalReason): string => STATUS[reason];

export function plainRefusal(reason: RefusalReason): Refusal {
  const status = statusOf(reason);
  const body = reason === "noHost" ? `${status}: missing required Host header` : status;
  return { status, contentType: "text/plain; charset=utf-8", body };
}

/** @param error What node's HTTP server could not go on with. */
export function reasonOf(error: NodeJS.ErrnoException): RefusalReason {
  return REASONS[error.code ?? ""] ?? "malformed";
}

const REASONS: Readonly<Record<string, RefusalReason>> = {
  HPE_HEADER_OVERFLOW: "headersTooLong",
  HPE_CHUNK_EXTENSIONS_OVERFLOW: "chunkExtensionsTooLong",
  HPE_INVALID_EOF_STATE: "cutShort",
  ERR_HTTP_REQUEST_TIMEOUT: "tooSlow",
};

/** Answers, and closes the connection. */
export function refuse(socket: Socket, { status, contentType, body, headers = "" }: Refusal): void {
  // node has taken its own hands, and with them its error handler, off some of these.
  socket.on("error", () => socket.destroy());
  socket.end(
    `HTTP/1.1 ${status}\r\nContent-Type: ${contentType}\r\nContent-Length: ${Buffer.byteLength(body)}\r\n` +
      `${headers}Connection: close\r\n\r\n${body}`,
    () => socket.destroySoon(),
  );
}
