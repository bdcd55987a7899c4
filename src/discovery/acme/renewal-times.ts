/** Decides when to renew a certificate and when to retry. All times are in ms. Pure. */
import { computeBackoffMs } from "#lib/limits/backoff.ts";

/** A certificate's notBefore and notAfter, in ms since 1970. */
export interface Validity {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Doubling from here stays within Let's Encrypt's limit on failed validations: five at once, then one in 12 minutes. */
const FIRST_RETRY_MS = 60_000;
const RETRY_MS_MAX = 6 * 3_600_000;
const RETRY_MS_MIN = 1000;
/** Caps the retry delay, so that the last third of a certificate's lifetime has room for at least ten attempts. */
const RETRIES_PER_LIFETIME = 30;
/** One certificate in this time stays within Let's Encrypt's limit of five a week for the same name. */
const ORDER_INTERVAL_MS = 48 * 3_600_000;
/** Caps that interval, so that the last third of a certificate's lifetime has room for three orders. */
const ORDERS_PER_LIFETIME = 9;

/**
 * Returns when to renew a certificate: after two thirds of its lifetime, however short that is, or at once if there is
 * none.
 */
export function computeRenewalTime(validity: Validity | undefined): number {
  return validity === undefined ? 0 : validity.toMs - (validity.toMs - validity.fromMs) / 3;
}

/** Returns the time between two orders if the first has brought no lasting certificate. */
export function computeOrderInterval(validity: Validity | undefined): number {
  const lifetimeMs = validity === undefined ? Infinity : validity.toMs - validity.fromMs;
  return Math.min(ORDER_INTERVAL_MS, lifetimeMs / ORDERS_PER_LIFETIME);
}

/**
 * Returns the delay before the next attempt.
 * @param failures The number of consecutive failures, including the latest one.
 */
export function computeRetryDelay(failures: number, validity: Validity | undefined): number {
  const share = validity === undefined ? Infinity : (validity.toMs - validity.fromMs) / RETRIES_PER_LIFETIME;
  const backoff = { minMs: FIRST_RETRY_MS, maxMs: Math.min(RETRY_MS_MAX, share) };
  return Math.max(RETRY_MS_MIN, computeBackoffMs(failures, backoff));
}
