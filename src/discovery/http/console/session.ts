/**
 * A session is a cookie that holds its expiry time and the name of an admin key, and is signed with that key. Every
 * front end can therefore check it, and removing the key from the file ends the session.
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import { generateCookie, generateSignedCookie } from "hono/cookie";
import { parse } from "hono/utils/cookie";
import { hashKey, type KeyFile } from "#discovery/access/key-file.ts";
import type { HttpContext } from "../context.ts";

const NAME = "quorate-console";
const LIFETIME_SECONDS = 12 * 3600;
/**
 * A session cookie is never longer than this. Longer cookies are skipped before parsing, because hono catches an
 * exception for each invalid escape, which is slow.
 */
const COOKIE_LENGTH_MAX = 400;

/** The keys that may sign a session. */
export type SessionKeys = Pick<KeyFile, "listKeyDigests">;

/** A session that has not expired. Its signature has not been checked yet. */
export interface ConsoleSession {
  readonly keyName: string;
  /** The signed part, a dot and the signature. */
  readonly cookie: string;
}

export function readSession(c: HttpContext): ConsoleSession | undefined {
  const given = (c.req.header("cookie") ?? "").split(";");
  const cookies = given.filter((it) => it.length <= COOKIE_LENGTH_MAX && it.includes(NAME)).join(";");
  const name = cookies.includes(`__Host-${NAME}=`) ? `__Host-${NAME}` : NAME;
  const [cookie = "", end, keyName = ""] = /^(\d+):(.+)\.[^.]+$/.exec(parse(cookies, name)[name] ?? "") ?? [];
  return Number(end) > Date.now() ? { keyName, cookie } : undefined;
}

/**
 * Checks a session's signature. hono's `parseSigned` does the same, but it is asynchronous, which `Access.checkSession`
 * does not allow.
 */
export function verifySession({ keyName, cookie }: ConsoleSession, keys: SessionKeys): boolean {
  const value = cookie.slice(0, cookie.lastIndexOf("."));
  return keys.listKeyDigests(keyName).some((digest) => {
    const signature = createHmac("sha256", deriveSigningSecret(digest)).update(value).digest("base64");
    return timingSafeEqual(hashKey(cookie), hashKey(`${value}.${signature}`));
  });
}

/** Returns the Set-Cookie value that starts a session. @param origin The Origin header of the form. */
export function startSession(origin: string | undefined, name: string, key: string): Promise<string> {
  const value = `${Date.now() + LIFETIME_SECONDS * 1000}:${name}`;
  return generateSignedCookie(
    NAME,
    value,
    deriveSigningSecret(hashKey(key)),
    buildCookieAttributes(origin, LIFETIME_SECONDS),
  );
}

/** Returns the Set-Cookie value that deletes the cookie. A copy of the cookie stays valid until it expires. */
export function endSession(origin: string | undefined): string {
  return generateCookie(NAME, "", buildCookieAttributes(origin, 0));
}

function deriveSigningSecret(digest: Buffer): string {
  return `${NAME} ${digest.toString("base64")}`;
}

/**
 * Returns the cookie's attributes. The form's Origin header shows whether the browser uses https, even behind a proxy.
 * The prefix `__Host-` sets Secure. It also stops hosts in the DNS zone, whose addresses anybody can choose, from
 * replacing the cookie.
 */
function buildCookieAttributes(
  origin: string | undefined,
  maxAge: number,
): NonNullable<Parameters<typeof generateCookie>[2]> {
  const isSecure = origin?.startsWith("http:") !== true;
  // With an empty path, the browser sends the cookie to `/admin` only. Cookies ignore ports, so this matters on localhost.
  return { httpOnly: true, sameSite: "Strict", maxAge, ...(isSecure ? { prefix: "host" } : { path: "" }) };
}
