/** Reads a join URL, `SERVER/TOKEN#SECRET`. No error quotes the secret. */
import { type AdviceOptions, RefusedError } from "#lib/errors.ts";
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
    refuse(`a secret was given, but ${url} is not a signed token`, {
      advice: "copy the whole join URL again, or remove the secret",
    });
  }
  if (given === undefined)
    refuse(`${url} is a signed token, but its secret is missing`, {
      advice: "use the whole join URL, or set --secret-file",
    });
  const key = new TokenKey(given);
  if (key.token !== token)
    refuse(`the secret does not belong to ${url}`, { advice: "copy the whole join URL again" });
  return { url, key };
}

/** Whether the text is a signed token or its URL, with or without the secret. */
export function isSigned(text: string): boolean {
  return SIGNED_TOKEN.test(tokenIn(text));
}

/** Completes a signed token's URL that has no secret. Other text is returned unchanged. */
export function withSecret(text: string, secret: string | undefined): string {
  return secret !== undefined && isSigned(text) && !text.includes("#") ? `${text}#${secret}` : text;
}

/** @throws RefusedError token_url for a signed token, which etcd's discovery protocols do not serve. */
export function refuseSigned(text: string): void {
  if (isSigned(text))
    throw new RefusedError("token_url", "this is a signed token, which only `quorate join` can use", {
      advice: 'run `quorate join --discovery "$JOIN_URL" -- etcd …`',
    });
}

function refuse(problem: string, options?: AdviceOptions): never {
  throw new RefusedError("bad_secret", problem, options);
}
