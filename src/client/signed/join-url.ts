/** Reads a join URL, `SERVER/TOKEN#SECRET`. No error quotes the secret. */
import { RefusedError } from "#lib/errors.ts";
import { SIGNED_TOKEN } from "#wire/signed/messages.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { tokenIn } from "../http/token-url.ts";

export interface JoinUrl {
  /** The URL without the secret, which is safe to log. */
  readonly url: string;
  /** Undefined for an open token. */
  readonly key: TokenKey | undefined;
}

/**
 * The token's form decides whether it is signed, so no answer of the service can turn it into an open one.
 * @param text A join URL or a discovery URL.
 * @param secret The secret from a file or a variable, which a secret in the URL overrides.
 * @throws RefusedError bad_secret
 */
export function readJoinUrl(text: string, secret?: string): JoinUrl {
  const [url = "", ...fragment] = text.split("#");
  const token = tokenIn(url);
  const given = fragment.length > 0 ? fragment.join("#") : secret;
  if (!SIGNED_TOKEN.test(token)) {
    if (given === undefined || given === "") return { url, key: undefined };
    refuse(
      `a secret was given, but ${url} is not a signed token; copy the whole join URL again, or remove the secret`,
    );
  }
  if (given === undefined)
    refuse(
      `${url} is a signed token, but its secret is missing; use the whole join URL, or set --secret-file`,
    );
  const key = new TokenKey(given);
  if (key.token !== token) refuse(`the secret does not belong to ${url}; copy the whole join URL again`);
  return { url, key };
}

function refuse(message: string): never {
  throw new RefusedError("bad_secret", message);
}
