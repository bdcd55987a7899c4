/**
 * Hashes of passwords, as Go writes them. A password may have any bytes (`lib/raw-text.ts`). One hash takes some 50 ms of
 * nothing else: see who may ask for it.
 */
import { hash as hashAsync, hashSync, verify } from "@node-rs/bcrypt";
import { rawOfText } from "../../../lib/raw-text.ts";

/** Go's `bcrypt.DefaultCost`. */
export const DEFAULT_COST = 10;
/** Go's `bcrypt.MinCost` and `bcrypt.MaxCost`. */
const COST_MIN = 4;
const COST_MAX = 31;

/** Whether `--bcrypt-cost` can be used; where not, etcd takes the default one, and says so. */
export function isCost(cost: number): boolean {
  return Number.isInteger(cost) && cost >= COST_MIN && cost <= COST_MAX;
}

/**
 * Blocks: for the applying of what an etcd 3.4 proposed, where etcd blocks, too, and nothing may come in
 * between.
 */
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
