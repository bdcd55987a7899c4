/**
 * A certificate's serial number is a random part followed by a renewal counter. Revoking the newest certificate can
 * therefore also revoke its predecessors, which would otherwise stay valid until they expire.
 */
import { randomBytes } from "node:crypto";

const RANDOM_BYTES = 12;
const RENEWALS_BYTES = 4;
const HEX_DIGITS = 2 * (RANDOM_BYTES + RENEWALS_BYTES);
/** A higher counter means that another tool chose the serial number. */
const RENEWALS_MAX = 10_000;

/** Returns 16 bytes, with the renewal counter at 0. */
export function createSerial(): Buffer {
  const serial = Buffer.concat([randomBytes(RANDOM_BYTES), Buffer.alloc(RENEWALS_BYTES)]);
  // DER requires a positive number in its shortest form.
  serial[0] = ((serial[0] ?? 0) & 0x7f) | 0x40;
  return serial;
}

/**
 * Returns the serial number for a renewed certificate.
 * @param before The previous serial number in hexadecimal.
 */
export function createRenewalSerial(before: string): Buffer {
  const renewals = parseRenewalCount(before);
  if (renewals === undefined) return createSerial();
  const serial = Buffer.from(before, "hex");
  serial.writeUInt32BE(renewals + 1, RANDOM_BYTES);
  return serial;
}

/** Returns the serial numbers of a certificate and all its predecessors, in hexadecimal. */
export function listSerialsUpTo(newest: string): readonly string[] {
  const renewals = parseRenewalCount(newest) ?? 0;
  const random = newest.slice(0, 2 * RANDOM_BYTES);
  const before = Array.from({ length: renewals }, (_unused, at) =>
    `${random}${at.toString(16).padStart(2 * RENEWALS_BYTES, "0")}`.toUpperCase(),
  );
  return [...before, newest];
}

function parseRenewalCount(serial: string): number | undefined {
  const renewals = Number.parseInt(serial.slice(2 * RANDOM_BYTES), 16);
  return serial.length === HEX_DIGITS && renewals < RENEWALS_MAX ? renewals : undefined;
}
