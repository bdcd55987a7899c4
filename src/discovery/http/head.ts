/**
 * Gives HEAD exactly the headers of GET, as etcd does. hono answers HEAD with a copy of the GET response that lacks
 * Content-Length and has lower-case header names. Node omits the body by itself, so the server sends the original.
 */
import type { HttpBindings } from "@hono/node-server";
import type { App, HttpMiddleware } from "./context.ts";

/** Like `app.fetch`, but returns the GET route's own response, including its body. */
export async function fetchHead(
  app: Pick<App, "fetch">,
  request: Request,
  env?: HttpBindings,
): Promise<Response> {
  let original: Response | undefined;
  const copy = await app.fetch(request, {
    ...env,
    onGetResponse: (response: Response) => {
      original = response;
    },
  });
  return original ?? copy;
}

/** Passes the response to `fetchHead`. hono gets an empty one, because copying would also change the original's headers. */
export const keepGetResponse: HttpMiddleware = (c, next) => {
  const keep = c.env?.onGetResponse;
  if (keep === undefined) return next();
  const passOn = async (): Promise<void> => {
    await next();
    keep(c.res);
    // Assigning only the new response would keep the headers of the old one.
    c.res = undefined;
    c.res = new Response(null);
  };
  return passOn();
};
