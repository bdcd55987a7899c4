/**
 * Builds the TLS 1.3 alert that tells a client why its certificate was rejected. Node closes such a connection
 * silently, so the client would see only `EOF` where etcd sends `bad certificate`. Source: RFC 8446 §5.2, §6, §7.1,
 * §7.3.
 */

import { type CipherGCMTypes, createCipheriv, createHmac } from "node:crypto";
import { UNKNOWN_AUTHORITY } from "./tls-error.ts";

interface Suite {
  readonly hash: "sha256" | "sha384";
  readonly cipher: CipherGCMTypes | "chacha20-poly1305";
  readonly keyBytes: number;
}

/** OpenSSL's default TLS 1.3 suites. */
const SUITES: Readonly<Record<string, Suite>> = {
  TLS_AES_128_GCM_SHA256: { hash: "sha256", cipher: "aes-128-gcm", keyBytes: 16 },
  TLS_AES_256_GCM_SHA384: { hash: "sha384", cipher: "aes-256-gcm", keyBytes: 32 },
  TLS_CHACHA20_POLY1305_SHA256: { hash: "sha256", cipher: "chacha20-poly1305", keyBytes: 32 },
};

const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const FATAL = 2;
const RECORD_TYPE = { alert: 21, applicationData: 23 } as const;

/** Alert numbers from RFC 8446 §6. */
const ALERT = { badCertificate: 42, certificateExpired: 45, unknownCa: 48 } as const;
export type Alert = (typeof ALERT)[keyof typeof ALERT];

/** Returns the alert that Go sends for a verification error. Source: Go `crypto/tls` `processCertsFromClient`. */
export function chooseAlert(reason: string): Alert {
  if (reason === UNKNOWN_AUTHORITY) return ALERT.unknownCa;
  if (reason === "x509: certificate has expired or is not yet valid") return ALERT.certificateExpired;
  return ALERT.badCertificate;
}

const SECRET = /^SERVER_TRAFFIC_SECRET_0 \S+ ([0-9a-f]+)/;

/** Extracts the server's first traffic secret from a line of Node's `keylog` event. Other lines give undefined. */
export function parseFirstSecret(line: Buffer): Buffer | undefined {
  const [, hex] = SECRET.exec(line.toString("latin1")) ?? [];
  return hex === undefined ? undefined : Buffer.from(hex, "hex");
}

/**
 * Builds the encrypted alert record, to be written to the raw socket. It must be the first record under this secret,
 * before any session ticket.
 * @param suiteName The standard name of the cipher suite.
 * @returns undefined for an unknown suite.
 */
export function buildAlertRecord(suiteName: string, secret: Buffer, alert: Alert): Buffer | undefined {
  const suite = SUITES[suiteName];
  if (suite === undefined) return undefined;
  const content = Buffer.of(FATAL, alert, RECORD_TYPE.alert);
  const header = Buffer.of(RECORD_TYPE.applicationData, 3, 3, 0, content.length + TAG_BYTES);
  // The first record has sequence number 0, so its nonce is the plain IV.
  const key = expand(suite, secret, "key", suite.keyBytes);
  const iv = expand(suite, secret, "iv", NONCE_BYTES);
  const cipher = createCipheriv(suite.cipher as CipherGCMTypes, key, iv, { authTagLength: TAG_BYTES });
  cipher.setAAD(header, { plaintextLength: content.length });
  return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
}

/** HKDF-Expand-Label with an empty context. `bytes` must not exceed the size of the hash. */
function expand({ hash }: Suite, secret: Buffer, label: string, bytes: number): Buffer {
  const name = `tls13 ${label}`;
  const info = Buffer.concat([Buffer.of(0, bytes, name.length), Buffer.from(name), Buffer.of(0, 1)]);
  return createHmac(hash, secret).update(info).digest().subarray(0, bytes);
}
