/**
 * The alert that tells a client why it is refused, as the first thing a server says by the keys of TLS 1.3. Node ends the
 * connection of a client whose certificate does not count without a word, and the client knows of no more than an `EOF`;
 * from etcd it hears `bad certificate`, which people know. Source: RFC 8446 §5.2, §6, §7.1, §7.3.
 */
import { type CipherGCMTypes, createCipheriv, createHmac } from "node:crypto";

interface Suite {
  readonly hash: "sha256" | "sha384";
  readonly cipher: CipherGCMTypes | "chacha20-poly1305";
  readonly keyBytes: number;
}

/** All that OpenSSL speaks unless told otherwise. */
const SUITES: Readonly<Record<string, Suite>> = {
  TLS_AES_128_GCM_SHA256: { hash: "sha256", cipher: "aes-128-gcm", keyBytes: 16 },
  TLS_AES_256_GCM_SHA384: { hash: "sha384", cipher: "aes-256-gcm", keyBytes: 32 },
  TLS_CHACHA20_POLY1305_SHA256: { hash: "sha256", cipher: "chacha20-poly1305", keyBytes: 32 },
};

const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const FATAL = 2;
const RECORD_TYPE = { alert: 21, applicationData: 23 } as const;

/** Numbers of alerts, as in RFC 8446 §6. */
export const ALERT = { badCertificate: 42, certificateExpired: 45, unknownCa: 48 } as const;
export type Alert = (typeof ALERT)[keyof typeof ALERT];

/** Those that Go sends for a certificate, by what it says of it. Source: Go `crypto/tls` `processCertsFromClient`. */
export function alertFor(refusal: string): Alert {
  if (refusal === "x509: certificate signed by unknown authority") return ALERT.unknownCa;
  if (refusal === "x509: certificate has expired or is not yet valid") return ALERT.certificateExpired;
  return ALERT.badCertificate;
}

const SECRET = /^SERVER_TRAFFIC_SECRET_0 \S+ ([0-9a-f]+)/;

/** @param line Of Node's `keylog`. @returns the secret of what the server says first; undefined for a line about another. */
export function firstSecretIn(line: Buffer): Buffer | undefined {
  const [, hex] = SECRET.exec(line.toString("latin1")) ?? [];
  return hex === undefined ? undefined : Buffer.from(hex, "hex");
}

/**
 * The record to write below TLS. It counts only while nothing was said by these keys, not even a session ticket.
 * @param suiteName RFC's name. @returns undefined for a suite that is not known here.
 */
export function firstAlert(suiteName: string, secret: Buffer, alert: Alert): Buffer | undefined {
  const suite = SUITES[suiteName];
  if (suite === undefined) return undefined;
  const content = Buffer.of(FATAL, alert, RECORD_TYPE.alert);
  const header = Buffer.of(RECORD_TYPE.applicationData, 3, 3, 0, content.length + TAG_BYTES);
  // The nonce of the first record is the plain IV: its number is 0.
  const [key, iv] = [expand(suite, secret, "key", suite.keyBytes), expand(suite, secret, "iv", NONCE_BYTES)];
  const cipher = createCipheriv(suite.cipher as CipherGCMTypes, key, iv, { authTagLength: TAG_BYTES });
  cipher.setAAD(header, { plaintextLength: content.length });
  return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
}

/** HKDF-Expand-Label without a context. No more is asked for than one block of the hash. */
function expand({ hash }: Suite, secret: Buffer, label: string, bytes: number): Buffer {
  const name = `tls13 ${label}`;
  const info = Buffer.concat([Buffer.of(0, bytes, name.length), Buffer.from(name), Buffer.of(0, 1)]);
  return createHmac(hash, secret).update(info).digest().subarray(0, bytes);
}
