/** HTTP responses in the format of Go's server. */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";

export const TEXT = "text/plain; charset=utf-8";
export const JSON_TYPE = "application/json";

/** The equivalent of Go's `http.Error`. `close` closes the connection afterwards. */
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
  // Otherwise Node would read the rest of the request body.
  if (close || !response.req.complete) response.shouldKeepAlive = false;
  sendBody(response, TEXT, `${text}\n`, { ...headers, "X-Content-Type-Options": "nosniff" }, status);
}

export function sendNotFound(response: ServerResponse): void {
  sendError(response, 404, "404 page not found");
}

export function sendBody(
  response: ServerResponse,
  contentType: string,
  body: string | Uint8Array,
  headers: OutgoingHttpHeaders = {},
  status = 200,
): void {
  response.writeHead(status, {
    ...headers,
    "Content-Type": contentType,
    "Content-Length": String(Buffer.byteLength(body)),
  });
  response.end(body);
}

/** Returns true if the request uses `method`. Otherwise responds with 405 and returns false. */
export function allowMethod(request: IncomingMessage, response: ServerResponse, method: string): boolean {
  if (request.method === method) return true;
  sendError(response, 405, "Method Not Allowed", { headers: { Allow: method } });
  return false;
}

/** The raw path without the query. */
export function getRequestPath(request: IncomingMessage): string {
  return (request.url ?? "").split("?", 1)[0] ?? "";
}

/** Returns a header's value, or undefined if it is absent or empty. @param name In lower case. */
export function getRequestHeader(request: IncomingMessage, name: string): string | undefined {
  const value = request.headers[name];
  return typeof value === "string" && value !== "" ? value : undefined;
}
