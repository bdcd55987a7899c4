/** Answers in the form in which Go's HTTP server gives them. */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";

/** A text and its newline (`http.Error`). @param close Ends the connection after it. */
export function sendError(
  response: ServerResponse,
  status: number,
  text: string,
  { headers = {}, close = false }: { readonly headers?: OutgoingHttpHeaders; readonly close?: boolean } = {},
): void {
  if (response.headersSent || response.destroyed) {
    response.destroy();
    return;
  }
  // Without this, what is left of the request's body would be read to its end.
  if (close || !response.req.complete) response.shouldKeepAlive = false;
  const body = `${text}\n`;
  response.writeHead(status, {
    ...headers,
    "Content-Type": "text/plain; charset=utf-8",
    "X-Content-Type-Options": "nosniff",
    "Content-Length": String(Buffer.byteLength(body)),
  });
  response.end(body);
}

export function sendNotFound(response: ServerResponse): void {
  sendError(response, 404, "404 page not found");
}

export function sendJson(
  response: ServerResponse,
  body: string,
  headers: OutgoingHttpHeaders = {},
  status = 200,
): void {
  response.writeHead(status, {
    ...headers,
    "Content-Type": "application/json",
    "Content-Length": String(Buffer.byteLength(body)),
  });
  response.end(body);
}

/** Refuses all methods but one. @returns true where it is that one. */
export function allowMethod(request: IncomingMessage, response: ServerResponse, method: string): boolean {
  if (request.method === method) return true;
  sendError(response, 405, "Method Not Allowed", { headers: { Allow: method } });
  return false;
}

/** The path of a request, as it was sent, without its query. */
export function pathOf(request: IncomingMessage): string {
  return (request.url ?? "").split("?", 1)[0] ?? "";
}

/** A header's value; undefined where it is absent. Names are in lower case. */
export function headerOf(request: IncomingMessage, name: string): string | undefined {
  const value = request.headers[name];
  return typeof value === "string" && value !== "" ? value : undefined;
}
