/** Node keeps an HTTP request in memory for as long as its response lasts, which is indefinitely for a watch. */
import type { IncomingMessage } from "node:http";

/** Drops the URL and the headers. Call it once a handler has read all that it needs for a long-lived response. */
export function forgetHead(incoming: IncomingMessage): void {
  const { headers, rawHeaders } = incoming;
  // Both are emptied instead of replaced, because other objects refer to them too.
  for (const name of Reflect.ownKeys(headers)) Reflect.deleteProperty(headers, name);
  rawHeaders.length = 0;
  incoming.url = "";
}

/** Like `forgetHead`, for a handler that does not read the body either. */
export function forgetRequest(incoming: IncomingMessage): void {
  forgetHead(incoming);
  incoming.resume();
}
