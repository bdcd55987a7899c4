/** Creates the token provider that `--auth-token` and `--auth-token-ttl` select. */
import type { LogFields } from "#lib/log/log-entry.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { JwtTokens } from "./jwt-tokens.ts";
import { SimpleTokens } from "./simple-tokens.ts";
import { parseTokenFlag } from "./token-flag.ts";

export interface AuthTokens {
  /** Set if simple tokens are in use. They survive when a snapshot replaces the state. */
  readonly simple: SimpleTokens | undefined;
  /** Set if JWTs are in use. Without either provider, every login fails with authFailed. */
  readonly jwt: Pick<JwtTokens, "sign" | "resolveToken"> | undefined;
}

/**
 * Parses the flag and creates the provider that it selects.
 * @param warn Receives etcd's warnings about the flag.
 * @throws UsageError, EnvironmentError key_file
 */
export function openAuthTokens(
  flag: string,
  ttlSeconds: number,
  warn: (fields: LogFields, message: string) => void,
): AuthTokens {
  const options = parseTokenFlag(flag);
  if (options.type === "jwt") {
    if (options.unknown.length > 0) warn({ keys: options.unknown }, "unknown JWT options");
    return { simple: undefined, jwt: new JwtTokens(options) };
  }
  if (options.type === "none") return { simple: undefined, jwt: undefined };
  warn({}, MSG.simpleTokenUnsigned);
  return { simple: new SimpleTokens(ttlSeconds * 1000), jwt: undefined };
}
