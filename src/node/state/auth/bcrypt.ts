/**
 * Hashes of passwords, as Go writes them. A password may have any bytes (`lib/raw-text.ts`). One hash takes some 50 ms of
 * nothing else: see who may ask for it.
 */
import { createRequire } from "node:module";
import { rawOfText } from "../../../lib/raw-text.ts";

const require = createRequire(import.meta.url);
/** Loaded when there is a password: the members that only hand them on to a thread start without it. */
const bcrypt = (): typeof import("@node-rs/bcrypt") => require("@node-rs/bcrypt");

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
 * Blocks: for threads, and for the applying of what an etcd 3.4 proposed, where etcd blocks, too, and nothing may come in
 * between.
 */
export function hashPassword(password: string, cost: number): string {
  return bcrypt().hashSync(rawOfText(password), { cost, version: "2a" });
}

/** Whether the hash is the password's; of what is no hash, nothing is. Blocks. */
export function isPassword(password: string, hash: string): boolean {
  return bcrypt().verifySync(rawOfText(password), hash);
}
