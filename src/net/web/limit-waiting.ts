/**
 * Limits the requests that wait for shared work, such as the search index. On a busy server, that work can take minutes.
 * A request stays in memory until then, even if its client has left and the memory budget no longer counts it.
 */
import type { MiddlewareHandler } from "hono";

/** Further requests get status 503. Once the work is done, requests no longer wait, so they cannot reach this number. */
const WAITING_MAX = 64;

export function limitWaiting(): MiddlewareHandler {
  let waiting = 0;
  return async (c, next) => {
    if (waiting >= WAITING_MAX)
      return c.text("this page is still being prepared; try again in a moment\n", 503, {
        "Retry-After": "2",
      });
    waiting++;
    try {
      return await next();
    } finally {
      waiting--;
    }
  };
}
