/** Calls the v3 API through a member's JSON gateway, which costs far less than starting etcdctl. */
import { ROOT } from "../linearizability/v3/grants.ts";
import type { Member } from "./etcd.ts";

/** A member takes at most 7 s to respond. */
export const RESPONSE_TIMEOUT_MS = 10_000;

type Target = Pick<Member, "clientUrl">;

/**
 * Sends a request, such as `kv/put`. If the member demands a user and no token was given, it logs in as root.
 * @throws Error with the member's response if the request fails.
 */
export async function callGateway<T = unknown>(
  member: Target,
  path: string,
  body: object = {},
  token?: string,
): Promise<T> {
  const response = await fetch(`${member.clientUrl}/v3/${path}`, {
    method: "POST",
    headers: token === undefined ? {} : { Authorization: token },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS),
  });
  const text = await response.text();
  if (response.ok) return JSON.parse(text) as T;
  if (token === undefined && text.includes("user name is empty"))
    return callGateway(member, path, body, await logIn(member, ROOT));
  throw new Error(`${member.clientUrl}/v3/${path}: ${text}`);
}

/** Returns the token of a user whose password is its name, or undefined if auth is not enabled. */
export async function logIn(member: Target, name: string): Promise<string | undefined> {
  try {
    const { token } = await callGateway<{ token: string }>(member, "auth/authenticate", {
      name,
      password: name,
    });
    return token;
  } catch (error) {
    if (String(error).includes("authentication is not enabled")) return undefined;
    throw error;
  }
}
