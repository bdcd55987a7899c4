/**
 * HTTP responses as values, in the formats that etcd uses. Header names have Go's capitalization. Pure. Source: etcd
 * `server/etcdserver/api/v2http/httptypes/errors.go`, Go `net/http`.
 */

import { renderError } from "#etcd-core/state/v2store/render.ts";
import { V2_ERRORS, type V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { formatLocationHeader, renderMovedPage } from "./go-path.ts";

/** Alternating names and values. */
export type HeaderList = readonly string[];

export interface ApiResponse {
  readonly status: number;
  readonly headers: HeaderList;
  readonly body: string;
}

/** A response that is too long to build at once. */
export interface LongResponse {
  /** Measures the memory kept for the part that is not written yet. */
  readonly heldBytes?: () => number;
  readonly status: number;
  readonly headers: HeaderList;
  /** The parts of the body, generated only as fast as the client reads. An empty piece lets other work run. */
  readonly pieces: Iterator<string, void, void>;
}

/** A response of unknown length. Its headers are sent immediately. */
export interface StreamResponse {
  /** Measures the memory kept for the part that is not written yet. */
  readonly heldBytes?: () => number;
  readonly headers: HeaderList;
  /** Called after the headers are sent. @returns A function to call when the response is closed. */
  start(sink: StreamSink): () => void;
}

export interface StreamSink {
  /**
   * Sends text.
   * @returns False if the client reads too slowly. The `onDrained` listener is called when it has caught up.
   */
  write(text: string): boolean;
  end(text: string): void;
  onDrained(drained: () => void): void;
}

export const JSON_HEADERS: HeaderList = ["Content-Type", "application/json"];
const TEXT_HEADERS: HeaderList = ["Content-Type", "text/plain; charset=utf-8"];
const ERROR_HEADERS: HeaderList = [...TEXT_HEADERS, "X-Content-Type-Options", "nosniff"];

export function jsonResponse(status: number, body: string, headers: HeaderList = []): ApiResponse {
  return { status, headers: [...headers, ...JSON_HEADERS], body };
}

/** Uses the content type that Go detects for text when a handler does not set one. */
export function textResponse(body: string): ApiResponse {
  return { status: 200, headers: TEXT_HEADERS, body };
}

export function emptyResponse(status: number, headers: HeaderList = []): ApiResponse {
  return { status, headers, body: "" };
}

/** Go's `http.Error`. */
export function plainError(status: number, text: string, headers: HeaderList = []): ApiResponse {
  return { status, headers: [...headers, ...ERROR_HEADERS], body: `${text}\n` };
}

/** Go's `http.NotFound`. */
export function notFound(): ApiResponse {
  return plainError(404, "404 page not found");
}

/**
 * Builds a 301 response. Like Go, it includes an HTML body only for GET.
 * @param path The decoded target path.
 */
export function redirect(method: string, path: string, query: string): ApiResponse {
  const location = formatLocationHeader(path, query);
  const isRead = method === "GET" || method === "HEAD";
  return {
    status: 301,
    headers: [...(isRead ? ["Content-Type", "text/html; charset=utf-8"] : []), "Location", location],
    body: method === "GET" ? renderMovedPage(location) : "",
  };
}

/** @param allow The allowed methods, separated by commas. If empty, the header is omitted. */
export function methodNotAllowed(allow: string, headers: HeaderList = []): ApiResponse {
  return plainError(405, "Method Not Allowed", allow === "" ? headers : [...headers, "Allow", allow]);
}

/** etcd's error format outside `/v2/keys`. It has no trailing newline. */
export function messageError(status: number, message: string, headers: HeaderList = []): ApiResponse {
  return jsonResponse(status, `{"message":${toGoJsonString(message)}}`, headers);
}

/** etcd's error format for `/v2/keys`. */
export function v2ErrorResponse(error: V2Error, headers: HeaderList = []): ApiResponse {
  return {
    status: V2_ERRORS[error.name].status,
    headers: [...headers, ...JSON_HEADERS, "X-Etcd-Index", String(error.index)],
    body: `${renderError(error)}\n`,
  };
}
