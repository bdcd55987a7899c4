/** Classifies connection failures, because each kind needs different advice. */
import { getErrorCode, getErrorMessage } from "#lib/errors.ts";
import { isUnknownAuthority } from "#wire/pki/tls-error.ts";
import type { ConnectionFailure } from "../rules/machine-survey.ts";

export const TIMED_OUT: ConnectionFailure = { type: "timeout", text: "timed out" };
export const CLOSED: ConnectionFailure = { type: "error", text: "connection closed without an answer" };
export const OTHER_PROGRAM: ConnectionFailure = { type: "foreign", text: "another program answers" };
export const CERTIFICATE_REJECTED: ConnectionFailure = {
  type: "certificate",
  text: "it rejects our certificate",
};

const REFUSED: ConnectionFailure = { type: "refused", text: "connection refused" };
const NO_ROUTE: ConnectionFailure = { type: "timeout", text: "no route to host" };
const UNKNOWN_HOST: ConnectionFailure = { type: "error", text: "unknown host" };

const BY_CODE: Readonly<Record<string, ConnectionFailure>> = {
  ECONNREFUSED: REFUSED,
  ENOENT: REFUSED,
  ETIMEDOUT: TIMED_OUT,
  EHOSTUNREACH: NO_ROUTE,
  ENETUNREACH: NO_ROUTE,
  ENOTFOUND: UNKNOWN_HOST,
  EAI_AGAIN: UNKNOWN_HOST,
  ECONNRESET: CLOSED,
  EPIPE: CLOSED,
  ERR_SSL_WRONG_VERSION_NUMBER: OTHER_PROGRAM,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: OTHER_PROGRAM,
};

/** Descriptions of the TLS alerts that the other side may send, by number (RFC 8446 §6). */
const ALERT_TEXTS: Readonly<Record<string, string>> = {
  40: "it rejects our certificate or our cipher suites",
  45: "it rejects our certificate as expired or not yet valid",
  48: "it does not trust the CA of our certificate",
  70: "it rejects our TLS version",
  116: "it requires a certificate from its own CA",
};

/** Classifies an error from a socket or an HTTP request. */
export function toConnectionFailure(error: unknown): ConnectionFailure {
  const [, alert] = /SSL alert number (\d+)/.exec(getErrorMessage(error)) ?? [];
  if (alert !== undefined)
    return { type: "certificate", text: ALERT_TEXTS[alert] ?? CERTIFICATE_REJECTED.text };
  const code = getErrorCode(error);
  // These are the errors of Node's HTTP parser.
  if (code.startsWith("HPE_")) return OTHER_PROGRAM;
  return BY_CODE[code] ?? { type: "error", text: getErrorMessage(error) || code };
}

/**
 * Describes why we reject the server's certificate.
 * @param reason OpenSSL's error code, or the message of one of our own checks.
 */
export function toCertificateFailure(reason: string): ConnectionFailure {
  const type = "certificate";
  if (reason === "CERT_HAS_EXPIRED") return { type, text: "its certificate has expired" };
  if (reason === "CERT_NOT_YET_VALID") return { type, text: "its certificate is not valid yet" };
  if (isUnknownAuthority(reason))
    return { type, text: "its certificate comes from a CA that we do not trust" };
  return { type, text: `we reject its certificate (${reason})` };
}
