/**
 * Password hashes in Go's bcrypt format. A password may contain any bytes (`lib/bytes/raw-text.ts`). A hash costs about 50 ms
 * of CPU time, so callers must limit how often clients can trigger one.
 */
import { createRequire } from "node:module";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { EnvironmentError } from "#lib/errors.ts";

type Bcrypt = typeof import("@node-rs/bcrypt");

/**
 * The addon is loaded at start-up, because an upgrade may remove its file later. If it fails to load, the error is kept
 * until it is needed, since a node without users can run without it.
 */
const addon = loadAddon();

/** Go's `bcrypt.DefaultCost`. */
export const DEFAULT_COST = 10;
/** Go's `bcrypt.MinCost` and `bcrypt.MaxCost`. */
const COST_MIN = 4;
const COST_MAX = 31;

/** Whether `--bcrypt-cost` is valid. If not, etcd warns and uses the default. */
export function isValidBcryptCost(cost: number): boolean {
  return Number.isInteger(cost) && cost >= COST_MIN && cost <= COST_MAX;
}

/**
 * Hashes a password synchronously, as etcd does. This is for applying a proposal from etcd 3.4, which must not
 * interleave with other work.
 * @throws EnvironmentError no_bcrypt. The member must then stop: the others apply the proposal, so it cannot skip it.
 */
export function hashPassword(password: string, cost: number): string {
  return withGoPrefix(getBcrypt().hashSync(encodeRawText(password), cost));
}

/** Hashes a password in Node's thread pool. @throws EnvironmentError no_bcrypt */
export async function hashPasswordAsync(password: string, cost: number): Promise<string> {
  return withGoPrefix(await getBcrypt().hash(encodeRawText(password), cost));
}

/** Checks a password in Node's thread pool. No password matches an invalid hash. @throws EnvironmentError no_bcrypt */
export function verifyPassword(password: string, hash: string): Promise<boolean> {
  return getBcrypt().verify(encodeRawText(password), hash);
}

/** Go computes the same hash, but labels it as version 2a instead of 2b. */
function withGoPrefix(hash: string): string {
  return hash.replace(/^\$2b/, () => "$2a");
}

function getBcrypt(): Bcrypt {
  if (addon instanceof EnvironmentError) throw addon;
  return addon;
}

function loadAddon(): Bcrypt | EnvironmentError {
  try {
    return createRequire(import.meta.url)("@node-rs/bcrypt") as Bcrypt;
  } catch (error) {
    return new EnvironmentError(
      "no_bcrypt",
      `this member cannot hash or check passwords, because @node-rs/bcrypt did not load on ${process.platform}-${process.arch}`,
      { advice: "reinstall quorate with its optional dependencies, and restart it", cause: error },
    );
  }
}
