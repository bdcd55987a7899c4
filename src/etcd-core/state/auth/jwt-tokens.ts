/**
 * JSON Web Tokens (RFC 7519) with the claims `username`, `revision` (the auth revision at signing) and `exp`. Any
 * member with the same keys can sign and verify them, including etcd.
 * Source: etcd `server/auth/jwt.go`, `server/auth/options.go`.
 */

import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { LRUCache } from "lru-cache";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { copyStrings } from "#lib/bytes/copy-strings.ts";
import { type AdviceOptions, EnvironmentError, getErrorMessage, UsageError } from "#lib/errors.ts";
import { wallClock } from "#lib/time/wall-clock.ts";
import type { AuthCaller } from "./caller.ts";
import type { JwtOptions } from "./token-flag.ts";

/** Verified tokens are cached, because every request carries one and verification takes about 50 µs. */
const CACHED_TOKENS_MAX = 10_000;
/** jose rejects shorter keys. */
const RSA_BITS_MIN = 2048;
const require = createRequire(import.meta.url);
const CURVES: Readonly<Record<string, string>> = {
  ES256: "prime256v1",
  ES384: "secp384r1",
  ES512: "secp521r1",
};

interface VerifiedToken {
  readonly caller: AuthCaller;
  /** Milliseconds since 1970. */
  readonly expiry: number;
}

interface Keys {
  /** Undefined if this member only verifies. */
  readonly sign: KeyObject | Uint8Array | undefined;
  readonly verify: KeyObject | Uint8Array;
}

export class JwtTokens {
  /** Loaded at start-up, but only by nodes that use JWTs. */
  readonly #jose = require("jose") as typeof import("jose");
  readonly #options: JwtOptions;
  readonly #keys: Keys;
  readonly #verified = new LRUCache<string, VerifiedToken>({ max: CACHED_TOKENS_MAX });

  /** @throws UsageError, EnvironmentError key_file */
  constructor(options: JwtOptions) {
    this.#options = options;
    this.#keys = loadKeys(options);
  }

  /** @throws RpcError verifyOnly if there is no private key. */
  async sign(username: string, authRevision: number): Promise<string> {
    if (this.#keys.sign === undefined) throw RPC_ERRORS.verifyOnly;
    const token = await new this.#jose.SignJWT({ username, revision: authRevision })
      .setProtectedHeader({ alg: this.#options.signMethod, typ: "JWT" })
      .setExpirationTime(Math.floor((wallClock.read().latest + this.#options.ttlMs) / 1000))
      .sign(this.#keys.sign);
    return token;
  }

  /**
   * Verifies a token and returns its caller. The auth store checks the revision later.
   * @throws RpcError invalidAuthToken
   */
  resolveToken(token: string): AuthCaller | Promise<AuthCaller> {
    const known = this.#verified.get(token);
    return known !== undefined && known.expiry > wallClock.read().earliest
      ? known.caller
      : this.#verify(token);
  }

  async #verify(token: string): Promise<AuthCaller> {
    const { errors, jwtVerify } = this.#jose;
    const { payload } = await jwtVerify(token, this.#keys.verify, {
      algorithms: [this.#options.signMethod],
      currentDate: new Date(wallClock.read().earliest),
    }).catch((error: unknown) => {
      if (error instanceof errors.JOSEError) throw RPC_ERRORS.invalidAuthToken;
      throw error;
    });
    const { username, revision, exp } = payload;
    if (typeof username !== "string" || typeof revision !== "number") throw RPC_ERRORS.invalidAuthToken;
    // Other programs may sign tokens too, and the revision must fit into a log entry.
    const authRevision = Math.min(Math.max(Math.trunc(revision), 0), Number.MAX_SAFE_INTEGER);
    const caller = { username, authRevision };
    const expiry = exp === undefined ? Number.POSITIVE_INFINITY : exp * 1000;
    this.#verified.set(copyStrings(token), { caller, expiry });
    return caller;
  }
}

function loadKeys({ signMethod, publicKeyFile, privateKeyFile }: JwtOptions): Keys {
  const privateBytes = privateKeyFile === "" ? undefined : readKeyFile(privateKeyFile);
  if (signMethod.startsWith("HS")) {
    if (privateBytes === undefined || privateBytes.length === 0)
      throw missingKeyError(`${signMethod} needs priv-key=FILE, the secret`);
    return { sign: privateBytes, verify: privateBytes };
  }
  const sign = privateBytes && parseKey(privateKeyFile, signMethod, () => createPrivateKey(privateBytes));
  const publicBytes = publicKeyFile === "" ? undefined : readKeyFile(publicKeyFile);
  const verify = publicBytes && parseKey(publicKeyFile, signMethod, () => createPublicKey(publicBytes));
  if (sign === undefined) {
    if (verify === undefined)
      throw missingKeyError(`${signMethod} needs priv-key=FILE, or pub-key=FILE only to verify`);
    return { sign, verify };
  }
  const own = createPublicKey(sign);
  if (verify !== undefined && !verify.equals(own))
    throw new UsageError(`auth: public and private keys don't match: ${publicKeyFile}, ${privateKeyFile}`);
  return { sign, verify: own };
}

const missingKeyError = (what: string): UsageError => new UsageError(`auth: missing key data: ${what}`);

function readKeyFile(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    throw unusableKeyError(file, getErrorMessage(cause), { cause });
  }
}

/** Parses a PEM key (PKCS 1, PKCS 8, SEC 1 or X.509, as in Go) and checks that it suits the signing method. */
function parseKey(file: string, signMethod: string, parse: () => KeyObject): KeyObject {
  let key: KeyObject;
  try {
    key = parse();
  } catch (cause) {
    throw unusableKeyError(file, "it is not a PEM key of the expected type", { cause });
  }
  const { modulusLength = 0, namedCurve } = key.asymmetricKeyDetails ?? {};
  const curve = CURVES[signMethod];
  if (curve !== undefined) {
    if (key.asymmetricKeyType !== "ec" || namedCurve !== curve)
      throw unusableKeyError(file, `${signMethod} requires a key on the curve ${curve}`);
  } else if (key.asymmetricKeyType !== "rsa")
    throw unusableKeyError(file, `${signMethod} requires an RSA key`);
  else if (modulusLength < RSA_BITS_MIN)
    throw unusableKeyError(file, `it has ${modulusLength} bits`, { advice: `use at least ${RSA_BITS_MIN}` });
  return key;
}

function unusableKeyError(file: string, why: string, options?: AdviceOptions): EnvironmentError {
  return new EnvironmentError("key_file", `cannot use the key of --auth-token in ${file}: ${why}`, options);
}
