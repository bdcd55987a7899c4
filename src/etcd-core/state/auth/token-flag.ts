/**
 * Parses `--auth-token`. Pure.
 * Source: etcd `server/auth/store.go` (decomposeOpts, NewTokenProvider), `server/auth/options.go`.
 */

import { type AdviceOptions, getErrorMessage, UsageError } from "#lib/errors.ts";
import { parseGoDuration } from "#lib/go/duration.ts";

const TTL_DEFAULT_MS = 300_000;
const OPTIONS = ["sign-method", "pub-key", "priv-key", "ttl"];

/** The methods that etcd supports: RSA, RSA-PSS, ECDSA and HMAC, each with SHA-256, -384 or -512. */
const METHODS = /^(?:RS|PS|ES|HS)(?:256|384|512)$/;

export interface JwtOptions {
  readonly type: "jwt";
  /** A JWT algorithm name, such as `RS256`. */
  readonly signMethod: string;
  /** A path is empty if the option is absent. */
  readonly publicKeyFile: string;
  readonly privateKeyFile: string;
  /** The lifetime of a token from its signing. Using the token does not extend it. */
  readonly ttlMs: number;
  /** The names of unknown options, which cause a warning as in etcd. */
  readonly unknown: readonly string[];
}

/** An empty flag means `none`: no tokens are issued. */
export type TokenFlag = JwtOptions | { readonly type: "simple" | "none" };

/** @throws UsageError */
export function parseTokenFlag(flag: string): TokenFlag {
  const [type = "", ...pairs] = flag.split(",");
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const [name = "", value, ...more] = pair.split("=");
    if (value === undefined || more.length > 0) throw invalidFlagError(flag, `"${pair}" is not NAME=VALUE`);
    if (options.has(name)) throw invalidFlagError(flag, `"${name}" is given twice`);
    options.set(name, value);
  }
  switch (type) {
    case "simple":
      return { type: "simple" };
    case "jwt":
      return parseJwtOptions(flag, options);
    case "":
      return { type: "none" };
    default:
      throw invalidFlagError(flag, `"${type}" is not simple or jwt`);
  }
}

function parseJwtOptions(flag: string, options: ReadonlyMap<string, string>): JwtOptions {
  const signMethod = options.get("sign-method") ?? "";
  if (!METHODS.test(signMethod))
    throw invalidFlagError(flag, `"${signMethod}" is not a valid sign-method`, {
      advice: "use one such as RS256, ES384 or HS512",
    });
  return {
    type: "jwt",
    signMethod,
    publicKeyFile: options.get("pub-key") ?? "",
    privateKeyFile: options.get("priv-key") ?? "",
    ttlMs: parseTtl(flag, options.get("ttl") ?? ""),
    unknown: [...options.keys()].filter((name) => !OPTIONS.includes(name)),
  };
}

function parseTtl(flag: string, ttl: string): number {
  if (ttl === "") return TTL_DEFAULT_MS;
  try {
    return parseGoDuration(ttl);
  } catch (error) {
    throw invalidFlagError(flag, getErrorMessage(error));
  }
}

/** The message starts with etcd's text. */
function invalidFlagError(flag: string, why: string, options?: AdviceOptions): UsageError {
  return new UsageError(`auth: invalid auth options: --auth-token ${flag}: ${why}`, options);
}
