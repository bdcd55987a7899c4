/** Keys in HTTP headers. A key in a query is never accepted, because proxies log URLs. */
import type { Credentials } from "../access/access.ts";
import type { HttpContext } from "./context.ts";
import type { HttpServices } from "./services.ts";

export const OWNER_KEY_HEADER = "X-Quorate-Owner-Key";

export function credentialsOf({ clients }: HttpServices, c: HttpContext): Credentials {
  return { from: clients.addressOf(c), key: keyIn(c.req.header("authorization")) };
}

/** Reads `Bearer KEY` or HTTP basic. There the key is the password, or the user if the password is empty. */
export function keyIn(authorization: string | undefined): string | undefined {
  const [, scheme, value] = /^(bearer|basic) +(\S+)$/i.exec(authorization ?? "") ?? [];
  if (value === undefined || scheme?.toLowerCase() === "bearer") return value;
  const pair = Buffer.from(value, "base64").toString();
  return pair.slice(pair.indexOf(":") + 1) || pair.slice(0, -1);
}
