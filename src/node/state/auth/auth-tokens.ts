/** How callers show who they are, as `--auth-token` and `--auth-token-ttl` say. */
import { type JwtTokens, openJwtTokens } from "./jwt-tokens.ts";
import { SimpleTokens } from "./simple-tokens.ts";
import { parseTokenFlag } from "./token-flag.ts";

export interface AuthTokens {
  /** Undefined: such are not in use. Of the whole node: it outlives the state that a snapshot takes the place of. */
  readonly simple: SimpleTokens | undefined;
  /** Undefined: such are not in use. With neither nobody gets a token: who logs in is refused (authFailed). */
  readonly jwt: JwtTokens | undefined;
}

/**
 * @param warn Takes what is odd about the flag, in etcd's words.
 * @throws UsageError, EnvironmentError key_file
 */
export function openAuthTokens(
  flag: string,
  ttlSeconds: number,
  warn: (message: string, fields: Readonly<Record<string, unknown>>) => void,
): AuthTokens {
  const options = parseTokenFlag(flag);
  if (options.type === "jwt") {
    if (options.unknown.length > 0) warn("unknown JWT options", { keys: options.unknown });
    return { simple: undefined, jwt: openJwtTokens(options) };
  }
  if (options.type === "none") return { simple: undefined, jwt: undefined };
  warn("simple token is not cryptographically signed", {});
  return { simple: new SimpleTokens(ttlSeconds * 1000), jwt: undefined };
}
