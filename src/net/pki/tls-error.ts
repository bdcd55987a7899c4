/**
 * Translates OpenSSL's errors to Go's wording, which operators and log pipelines know from etcd.
 * Source: Go `crypto/tls/alert.go`, RFC 8446 §6.
 */
import { getErrorCode, isError } from "#lib/errors.ts";

const ALERTS: Readonly<Record<number, string>> = {
  10: "unexpected message",
  20: "bad record MAC",
  22: "record overflow",
  40: "handshake failure",
  42: "bad certificate",
  43: "unsupported certificate",
  44: "revoked certificate",
  45: "expired certificate",
  46: "unknown certificate",
  47: "illegal parameter",
  48: "unknown certificate authority",
  49: "access denied",
  50: "error decoding message",
  51: "error decrypting message",
  70: "protocol version not supported",
  71: "insufficient security level",
  80: "internal error",
  86: "inappropriate fallback",
  109: "missing extension",
  110: "unsupported extension",
  112: "unrecognized name",
  116: "certificate required",
  120: "no application protocol",
};

export const UNKNOWN_AUTHORITY = "x509: certificate signed by unknown authority";

/** Locally detected errors, keyed by Node's error code. */
const LOCAL_ERRORS: Readonly<Record<string, string>> = {
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: "tls: client didn't provide a certificate",
  ERR_SSL_HTTP_REQUEST: "tls: first record does not look like a TLS handshake",
  ERR_SSL_WRONG_VERSION_NUMBER: "tls: first record does not look like a TLS handshake",
  ERR_SSL_NO_SHARED_CIPHER: "tls: no cipher suite supported by both client and server",
  ERR_SSL_UNSUPPORTED_PROTOCOL: "tls: client offered only unsupported versions",
  ERR_SSL_NO_APPLICATION_PROTOCOL: "tls: client requested unsupported application protocols",
  ECONNRESET: "EOF",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_AUTHORITY,
  SELF_SIGNED_CERT_IN_CHAIN: UNKNOWN_AUTHORITY,
  DEPTH_ZERO_SELF_SIGNED_CERT: UNKNOWN_AUTHORITY,
  CERT_SIGNATURE_FAILURE: UNKNOWN_AUTHORITY,
  CERT_HAS_EXPIRED: "x509: certificate has expired or is not yet valid",
  CERT_NOT_YET_VALID: "x509: certificate has expired or is not yet valid",
  INVALID_PURPOSE: "x509: certificate specifies an incompatible key usage",
};

/** Whether OpenSSL's verification code means that a chain does not lead to a trusted CA. */
export const isUnknownAuthority = (code = ""): boolean => LOCAL_ERRORS[code] === UNKNOWN_AUTHORITY;

/** Whether an error, or its cause, says that a server's certificate is not from a trusted CA. */
export function isDistrusted(error: unknown): boolean {
  return [error, isError(error) && error.cause].some((each) => isUnknownAuthority(getErrorCode(each)));
}

/** Whether a failure, in Go's wording, says that the server wants a client certificate, or another one. */
export function isCertificateRejected(reason: string): boolean {
  return /remote error: tls: (?:.*certificate|handshake failure)/.test(reason);
}

const ALERT_NUMBER = /SSL alert number (\d+)/;

/** Returns Go's text for the remote alert in an OpenSSL message, or undefined if the message names no alert. */
export function describeRemoteAlert(message: string): string | undefined {
  const [, number] = ALERT_NUMBER.exec(message) ?? [];
  return number && `remote error: tls: ${ALERTS[Number(number)] ?? `alert(${number})`}`;
}

/** Returns Go's text for a TLS error, and the original message for any other error. */
export function describeTlsError(error: Error | NodeJS.ErrnoException): string {
  const alert = describeRemoteAlert(error.message);
  if (alert !== undefined) return alert;
  const code = "code" in error ? error.code : undefined;
  return (code === undefined ? undefined : LOCAL_ERRORS[code]) ?? error.message;
}
