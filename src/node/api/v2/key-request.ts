/**
 * Converts the parameters of `/v2/keys` to a store request, and validates them in etcd's order. Pure. Source: etcd
 * `server/etcdserver/api/v2http/client.go` parseKeyRequest.
 */

import { EMPTY_REQUEST, type Request, type RequestMethod } from "#etcd-api/proto/request.ts";
import { V2Error, type V2ErrorName } from "#etcd-core/state/v2store/v2-error.ts";
import { parseGoBool } from "#lib/go/bool.ts";
import { type Parameters, parseUint } from "../http/go-query.ts";

export type KeyMethod = "GET" | "HEAD" | "PUT" | "POST" | "DELETE";

export interface KeyRequest {
  /** A quorum read has the method `QGET`, and HEAD becomes `GET`. */
  readonly request: Omit<Request, "id">;
  /** Whether the response to a successful write contains only the action. */
  readonly noValueOnSuccess: boolean;
}

/** Nanoseconds per second. */
const NANOSECONDS = 1_000_000_000n;
const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER);

/**
 * Listings and snapshots repeat the full path of every directory, so a key's cost grows with the square of its depth. A
 * write is rejected if the paths of its parents add up to more characters than this, which allows about 500 levels of
 * one-letter names.
 */
const PARENT_PATHS_LENGTH_MAX = 256 * 1024;

/**
 * Builds the store request, or returns the first error that etcd would report.
 * @param path The store path, for example `/1/foo`.
 * @param now Returns nanoseconds since 1970. It is called only if the request has a TTL.
 */
export function parseKeyRequest(
  method: KeyMethod,
  path: string,
  parameters: Parameters,
  now: () => bigint,
): KeyRequest | V2Error {
  if (parameters.error !== undefined) return parameterError("invalidForm", parameters.error);
  if ((method === "PUT" || method === "POST") && isTooDeep(path))
    return parameterError(
      "invalidField",
      `the key is nested too deeply: the paths of its directories exceed ${PARENT_PATHS_LENGTH_MAX} characters in total`,
    );
  if (parameters.values.size === 0)
    return {
      request: { ...EMPTY_REQUEST, method: toRequestMethod(method, false), path },
      noValueOnSuccess: false,
    };
  const reader = new ParameterReader(parameters.values);

  const prevIndex = reader.index("prevIndex");
  const since = reader.index("waitIndex");
  const recursive = reader.flag("recursive");
  const sorted = reader.flag("sorted");
  const wait = reader.flag("wait");
  const dir = reader.flag("dir");
  const quorum = reader.flag("quorum");
  const stream = reader.flag("stream");
  if (wait && method !== "GET") reader.reject("invalidField", '"wait" can only be used with GET requests');
  const prevValue = reader.text("prevValue");
  if (reader.has("prevValue") && prevValue === "")
    reader.reject("prevValueRequired", '"prevValue" cannot be empty');
  const noValueOnSuccess = reader.flag("noValueOnSuccess");
  const expiration = reader.expiration(now);
  const prevExist = reader.optionalFlag("prevExist");
  const refresh = reader.optionalFlag("refresh");
  const val = reader.text("value");
  if (refresh === true) {
    if (val !== "") reader.reject("refreshValue", "A value was provided on a refresh");
    if (expiration === undefined) reader.reject("refreshTtlRequired", "No TTL value set");
  }
  if (reader.error !== undefined) return reader.error;
  const request: Omit<Request, "id"> = {
    method: toRequestMethod(method, quorum),
    path,
    val,
    dir,
    prevValue,
    prevIndex,
    prevExist,
    expiration: expiration ?? 0n,
    wait,
    since,
    recursive,
    sorted,
    quorum,
    time: 0n,
    stream,
    refresh,
  };
  return { request, noValueOnSuccess };
}

function isTooDeep(path: string): boolean {
  let total = 0;
  for (let end = 0; end !== -1 && total <= PARENT_PATHS_LENGTH_MAX; end = path.indexOf("/", end + 1))
    total += end;
  return total > PARENT_PATHS_LENGTH_MAX;
}

function toRequestMethod(method: KeyMethod, quorum: boolean): RequestMethod {
  if (method === "HEAD") return "GET";
  return method === "GET" && quorum ? "QGET" : method;
}

function parameterError(name: V2ErrorName, cause: string): V2Error {
  return new V2Error(name, cause, 0);
}

/** Reads parameters and remembers the first error. */
class ParameterReader {
  error: V2Error | undefined;
  readonly #values: ReadonlyMap<string, string>;

  constructor(values: ReadonlyMap<string, string>) {
    this.#values = values;
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  text(name: string): string {
    return this.#values.get(name) ?? "";
  }

  reject(name: V2ErrorName, cause: string): void {
    this.error ??= parameterError(name, cause);
  }

  /** Reads an index, and clamps it to the largest safe integer, which no real index exceeds. */
  index(name: string): number {
    const text = this.#values.get(name);
    if (text === undefined) return 0;
    const value = parseUint(text);
    if (value === undefined) this.reject("indexNotANumber", `invalid value for "${name}"`);
    return value === undefined ? 0 : Number(value > MAX_SAFE ? MAX_SAFE : value);
  }

  flag(name: string): boolean {
    const text = this.#values.get(name);
    if (text === undefined) return false;
    const value = parseGoBool(text);
    if (value === undefined) this.reject("invalidField", `invalid value for "${name}"`);
    return value ?? false;
  }

  /** Like `flag`, but returns undefined for a missing parameter. etcd does not quote the name in this error message. */
  optionalFlag(name: string): boolean | undefined {
    const text = this.#values.get(name);
    if (text === undefined) return undefined;
    const value = parseGoBool(text);
    if (value === undefined) this.reject("invalidField", `invalid value for ${name}`);
    return value;
  }

  /**
   * Converts `ttl` to an expiry time, or returns undefined if it is empty. The sum overflows like Go's int64, and the
   * store never expires a key whose time is before 2000.
   */
  expiration(now: () => bigint): bigint | undefined {
    const text = this.text("ttl");
    if (text === "") return undefined;
    const seconds = parseUint(text);
    if (seconds === undefined) {
      this.reject("ttlNotANumber", 'invalid value for "ttl"');
      return undefined;
    }
    return BigInt.asIntN(64, now() + BigInt.asIntN(64, seconds * NANOSECONDS));
  }
}
