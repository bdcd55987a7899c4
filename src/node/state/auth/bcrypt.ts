/**
 * Password hashes in Go's bcrypt format. A password may contain any bytes (`lib/bytes/raw-text.ts`). A hash costs about 50 ms
 * of CPU time, so callers must limit how often clients can trigger one.
 */
import { hash as hashAsync, hashSync, verify } from "@node-rs/bcrypt";
import { rawOfText } from "#lib/bytes/raw-text.ts";

/** Go's `bcrypt.DefaultCost`. */
export const DEFAULT_COST = 10;
/** Go's `bcrypt.MinCost` and `bcrypt.MaxCost`. */
const COST_MIN = 4;
const COST_MAX = 31;

/** Whether `--bcrypt-cost` is valid. If not, etcd warns and uses the default. */
export function isCost(cost: number): boolean {
  return Number.isInteger(cost) && cost >= COST_MIN && cost <= COST_MAX;
}

/** Blocks, as etcd does. It is for applying an etcd 3.4 proposal, which must not interleave with other work. */
export function hashPassword(password: string, cost: number): string {
  return hashSync(rawOfText(password), { cost, version: "2a" });
}

/** Runs in Node's thread pool. */
export function hashPasswordAsync(password: string, cost: number): Promise<string> {
  return hashAsync(rawOfText(password), { cost, version: "2a" });
}

/** Runs in Node's thread pool. No password matches an invalid hash. */
export function isPassword(password: string, hash: string): Promise<boolean> {
  return verify(rawOfText(password), hash);
}
