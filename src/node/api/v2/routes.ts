/**
 * Which handler serves which path. hono's router finds it; the requests and answers are our own and not hono's, since
 * etcd's clients see headers, lengths and HEAD as Go's server has them.
 */
import { RegExpRouter } from "hono/router/reg-exp-router";
import type { Handler } from "../http/exchange.ts";

export interface Routes {
  /** @param path Decoded and clean. @returns undefined: 404. */
  find(path: string): Handler | undefined;
}

/** @param table Paths to handlers; one that ends in `/*` serves all below it, too. */
export function createRoutes(table: ReadonlyMap<string, Handler>): Routes {
  const router = new RegExpRouter<Handler>();
  // Methods are the handlers' to tell apart: each path has its own words for those that it does not have.
  for (const [path, handler] of table) router.add("ALL", path, handler);
  return {
    find(path) {
      const [[first]] = router.match("ALL", path);
      return first?.[0];
    },
  };
}
