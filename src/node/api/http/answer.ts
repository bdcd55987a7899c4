/**
 * Answers as values, in the forms that etcd has them: a body of JSON, a line of text, a stream of events. Pure. Header
 * names are spelled as Go spells them. Source: etcd `server/etcdserver/api/v2http/httptypes/errors.go`, Go `net/http`.
 */
import { goString } from "../../../lib/go-json.ts";
import { renderError } from "../../state/v2store/render.ts";
import { V2_ERRORS, type V2Error } from "../../state/v2store/v2-error.ts";
import { locationOf, movedPage } from "./go-path.ts";

/** Names and values in turns. */
export type Headers = readonly string[];

export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  /** Nothing in the headers comes from a client: they need not be looked at before they are sent. */
  readonly isOurs?: boolean;
  readonly body: string;
}

/** An answer that is too long to be made at once. */
export interface LongAnswer {
  /** Measures the memory kept for the part that is not written yet. */
  readonly heldBytes?: () => number;
  readonly status: number;
  readonly headers: Headers;
  /** Made as the client takes them. */
  readonly pieces: Iterator<string, void, void>;
}

/** An answer of unknown length: its headers leave at once. */
export interface StreamAnswer {
  /** Measures the memory kept for the part that is not written yet. */
  readonly heldBytes?: () => number;
  readonly headers: Headers;
  /** Called once the headers are out. @returns what to do when the client is gone, or takes no more. */
  start(sink: StreamSink): () => void;
}

export interface StreamSink {
  /** @returns false when the client is behind: `drained` is called when it has caught up. */
  write(text: string): boolean;
  end(text: string): void;
  onDrained(drained: () => void): void;
}

export const JSON_HEADERS: Headers = ["Content-Type", "application/json"];
const TEXT_HEADERS: Headers = ["Content-Type", "text/plain; charset=utf-8"];
const ERROR_HEADERS: Headers = [...TEXT_HEADERS, "X-Content-Type-Options", "nosniff"];

export function jsonAnswer(status: number, body: string, headers: Headers = []): Answer {
  return { status, headers: [...headers, ...JSON_HEADERS], body };
}

/** What Go makes of a body whose type the handler did not say. */
export function textAnswer(body: string): Answer {
  return { status: 200, headers: TEXT_HEADERS, body };
}

export function emptyAnswer(status: number, headers: Headers = []): Answer {
  return { status, headers, body: "" };
}

/** Go's `http.Error`. */
export function plainError(status: number, text: string, headers: Headers = []): Answer {
  return { status, headers: [...headers, ...ERROR_HEADERS], body: `${text}\n` };
}

export function notFound(): Answer {
  return plainError(404, "404 page not found");
}

/** To the clean form of a path. Go shows a page only to who asked for one. @param path Decoded. */
export function redirect(method: string, path: string, query: string): Answer {
  const location = locationOf(path, query);
  const isRead = method === "GET" || method === "HEAD";
  return {
    status: 301,
    headers: [...(isRead ? ["Content-Type", "text/html; charset=utf-8"] : []), "Location", location],
    body: method === "GET" ? movedPage(location) : "",
  };
}

/** @param allow Comma-separated without spaces; empty: not said. */
export function methodNotAllowed(allow: string, headers: Headers = []): Answer {
  return plainError(405, "Method Not Allowed", allow === "" ? headers : [...headers, "Allow", allow]);
}

/** etcd's error outside of keys, without a newline. */
export function messageError(status: number, message: string, headers: Headers = []): Answer {
  return jsonAnswer(status, `{"message":${goString(message)}}`, headers);
}

/** etcd's error of keys. */
export function v2ErrorAnswer(error: V2Error, headers: Headers = []): Answer {
  return {
    status: V2_ERRORS[error.name].status,
    headers: [...headers, ...JSON_HEADERS, "X-Etcd-Index", String(error.index)],
    body: `${renderError(error)}\n`,
  };
}
