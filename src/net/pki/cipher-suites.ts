/**
 * Translates the Go names in `--cipher-suites` to OpenSSL's. Like Go, it applies the list only to TLS 1.2 and always
 * enables the three TLS 1.3 suites. Source: Go `crypto/tls/cipher_suites.go`, RFC 5246, RFC 8446 §B.4.
 */

import { UsageError } from "#lib/errors.ts";
import { loadNodeTls } from "#lib/node-tls.ts";

const TLS13 = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"] as const;

/** All of Go's suites, including the insecure ones, followed by etcd's two older spellings. */
const OPENSSL_NAMES: Readonly<Record<string, string>> = {
  TLS_RSA_WITH_AES_128_CBC_SHA: "AES128-SHA",
  TLS_RSA_WITH_AES_256_CBC_SHA: "AES256-SHA",
  TLS_RSA_WITH_AES_128_GCM_SHA256: "AES128-GCM-SHA256",
  TLS_RSA_WITH_AES_256_GCM_SHA384: "AES256-GCM-SHA384",
  TLS_RSA_WITH_AES_128_CBC_SHA256: "AES128-SHA256",
  TLS_RSA_WITH_RC4_128_SHA: "RC4-SHA",
  TLS_RSA_WITH_3DES_EDE_CBC_SHA: "DES-CBC3-SHA",
  TLS_ECDHE_ECDSA_WITH_RC4_128_SHA: "ECDHE-ECDSA-RC4-SHA",
  TLS_ECDHE_RSA_WITH_RC4_128_SHA: "ECDHE-RSA-RC4-SHA",
  TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA: "ECDHE-RSA-DES-CBC3-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: "ECDHE-ECDSA-AES128-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: "ECDHE-ECDSA-AES256-SHA",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: "ECDHE-RSA-AES128-SHA",
  TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: "ECDHE-RSA-AES256-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: "ECDHE-ECDSA-AES128-SHA256",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: "ECDHE-RSA-AES128-SHA256",
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: "ECDHE-ECDSA-AES128-GCM-SHA256",
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: "ECDHE-ECDSA-AES256-GCM-SHA384",
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: "ECDHE-RSA-AES128-GCM-SHA256",
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: "ECDHE-RSA-AES256-GCM-SHA384",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-RSA-CHACHA20-POLY1305",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: "ECDHE-RSA-CHACHA20-POLY1305",
};

/**
 * Returns the `ciphers` option for node:tls, or undefined to use Node's default.
 * @param names Go's names, in order of preference.
 * @throws UsageError for a name that Go does not know (with etcd's text), or a suite that this TLS library lacks.
 */
export function toOpensslCiphers(names: readonly string[]): string | undefined {
  if (names.length === 0) return undefined;
  const supported = new Set(loadNodeTls().getCiphers());
  const chosen = names.filter((name) => !TLS13.some((suite) => suite === name));
  const ciphers = chosen.map((name) => {
    const openssl = OPENSSL_NAMES[name];
    if (openssl === undefined || !Object.hasOwn(OPENSSL_NAMES, name)) {
      throw new UsageError(
        `unexpected TLS cipher suite "${name}": --cipher-suites takes Go's names, such as ` +
          "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
      );
    }
    if (!supported.has(openssl.toLowerCase())) {
      throw new UsageError(`the TLS cipher suite "${name}" is too weak for this machine's TLS library`, {
        advice: "remove it from --cipher-suites",
      });
    }
    return openssl;
  });
  return [...TLS13, ...ciphers].join(":");
}
