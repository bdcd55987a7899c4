/** A token's DNS name: a hash of the token, in a zone of the discovery service. */
// The public API must load on Node 18, which has no export named `hash`.
import crypto from "node:crypto";
import { HASHED_LABEL_PREFIX } from "./messages.ts";

/** Keeps this hash apart from the one in logs. Running clusters have their names in peer URLs, so it must never change. */
const CONTEXT = "quorate DNS label 1\n";
/** 128 bits. */
const DIGITS = 32;
/** It leaves room for a wildcard label. */
const DOMAIN = /^(?=.{1,251}$)(?:[\w-]{1,63}\.)*[\w-]{1,63}$/;

export function toHashedLabel(token: string): string {
  return HASHED_LABEL_PREFIX + crypto.hash("sha256", CONTEXT + token).slice(0, DIGITS);
}

/**
 * Returns the names that may go into the cluster's certificates.
 * @param claimed The service's word. It counts only with the token's own label, so it cannot be anybody else's name.
 * @param signed The cluster's own domain, from a message that the token's key has signed.
 */
export function selectTokenDomains(token: string, claimed: string, signed = ""): readonly string[] {
  const hashed = claimed.startsWith(`${toHashedLabel(token)}.`) ? claimed : "";
  return [hashed, signed.toLowerCase().replace(/\.$/, "")].filter((domain) => DOMAIN.test(domain));
}
