/**
 * Password hashes in Go's bcrypt format. A password may contain any bytes (`lib/bytes/raw-text.ts`). A hash costs about 50 ms
 * of CPU time, so callers must limit how often clients can trigger one.
 */
import { createRequire } from "node:module";
import { rawOfText } from "#lib/bytes/raw-text.ts";
import { EnvironmentError } from "#lib/errors.ts";

type Bcrypt = typeof import("@node-rs/bcrypt");

/** The addon loads at the start, because an upgrade may remove it later. A node without users runs without it. */
const addon = loadAddon();

/** Go's `bcrypt.DefaultCost`. */
export const DEFAULT_COST = 10;
/** Go's `bcrypt.MinCost` and `bcrypt.MaxCost`. */
const COST_MIN = 4;
const COST_MAX = 31;

/** Whether `--bcrypt-cost` is valid. If not, etcd warns and uses the default. */
export function isCost(cost: number): boolean {
  return Number.isInteger(cost) && cost >= COST_MIN && cost <= COST_MAX;
}

/**
 * Blocks, as etcd does. It is for applying an etcd 3.4 proposal, which must not interleave with other work.
 * @throws EnvironmentError no_bcrypt, which must stop the member: the others apply the proposal, so it cannot skip it.
 */
export function hashPassword(password: string, cost: number): string {
  return withGoPrefix(bcrypt().hashSync(rawOfText(password), cost));
}

/** Runs in Node's thread pool. @throws EnvironmentError no_bcrypt */
export async function hashPasswordAsync(password: string, cost: number): Promise<string> {
  return withGoPrefix(await bcrypt().hash(rawOfText(password), cost));
}

/** Runs in Node's thread pool. No password matches an invalid hash. @throws EnvironmentError no_bcrypt */
export function isPassword(password: string, hash: string): Promise<boolean> {
  return bcrypt().verify(rawOfText(password), hash);
}

/** Go computes the same hash, and calls it version 2a. */
function withGoPrefix(hash: string): string {
  return hash.replace(/^\$2b/, () => "$2a");
}

function bcrypt(): Bcrypt {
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
