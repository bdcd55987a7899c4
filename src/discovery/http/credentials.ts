/** Keys in HTTP headers. A key in a query is never accepted, because proxies log URLs. */
import { parseAuthorizationKey, type RequestCredentials } from "../access/access.ts";
import type { HttpContext } from "./context.ts";
import type { HttpServices } from "./services.ts";

export const OWNER_KEY_HEADER = "X-Quorate-Owner-Key";

export function getRequestCredentials({ clients }: HttpServices, c: HttpContext): RequestCredentials {
  return { from: clients.getAddress(c), key: parseAuthorizationKey(c.req.header("authorization")) };
}
