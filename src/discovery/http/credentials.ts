/** Keys in HTTP headers. A key in a query is never accepted, because proxies log URLs. */
import { type Credentials, keyIn } from "../access/access.ts";
import type { HttpContext } from "./context.ts";
import type { HttpServices } from "./services.ts";

export const OWNER_KEY_HEADER = "X-Quorate-Owner-Key";

export function credentialsOf({ clients }: HttpServices, c: HttpContext): Credentials {
  return { from: clients.addressOf(c), key: keyIn(c.req.header("authorization")) };
}
