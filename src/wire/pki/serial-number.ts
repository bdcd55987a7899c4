/**
 * Serial numbers of certificates: a random part, and behind it how often that certificate has been renewed. So who revokes the
 * newest knows the numbers of all before it, which would count until their own dates.
 */
import { randomBytes } from "node:crypto";

const [RANDOM_BYTES, RENEWALS_BYTES] = [12, 4];
const HEX_DIGITS = 2 * (RANDOM_BYTES + RENEWALS_BYTES);
/** More than that are no renewals, but a number that somebody else has given. */
const RENEWALS_MAX = 10_000;

/** Of a certificate that has none before it. */
export function newSerial(): Buffer {
  const serial = Buffer.concat([randomBytes(RANDOM_BYTES), Buffer.alloc(RENEWALS_BYTES)]);
  // A positive number, in its shortest form.
  serial[0] = ((serial[0] ?? 0) & 0x7f) | 0x40;
  return serial;
}

/** @param before In hexadecimal, as node gives it. */
export function nextSerial(before: string): Buffer {
  const renewals = renewalsOf(before);
  if (renewals === undefined) return newSerial();
  const serial = Buffer.from(before, "hex");
  serial.writeUInt32BE(renewals + 1, RANDOM_BYTES);
  return serial;
}

/** This one, and those of the certificates that it has taken the place of; in hexadecimal. */
export function serialsUpTo(newest: string): readonly string[] {
  const renewals = renewalsOf(newest) ?? 0;
  const random = newest.slice(0, 2 * RANDOM_BYTES);
  const before = Array.from({ length: renewals }, (_unused, at) =>
    `${random}${at.toString(16).padStart(2 * RENEWALS_BYTES, "0")}`.toUpperCase(),
  );
  return [...before, newest];
}

function renewalsOf(serial: string): number | undefined {
  const renewals = Number.parseInt(serial.slice(2 * RANDOM_BYTES), 16);
  return serial.length === HEX_DIGITS && renewals < RENEWALS_MAX ? renewals : undefined;
}
