/** `--cipher-suites`, from Go's names to OpenSSL's. */
import { createSecureContext } from "node:tls";
import { expect, test } from "vitest";
import { UsageError } from "#lib/errors.ts";
import { toOpensslCiphers } from "#net/pki/cipher-suites.ts";

const TLS13 = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";

test("an empty --cipher-suites leaves the TLS library's default", () => {
  expect(toOpensslCiphers([])).toBeUndefined();
});

test("--cipher-suites keeps its order, and the TLS 1.3 suites are always enabled", () => {
  const names = ["TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_RSA_WITH_AES_128_CBC_SHA"];
  expect(toOpensslCiphers(names)).toBe(`${TLS13}:ECDHE-RSA-AES256-GCM-SHA384:AES128-SHA`);
  expect(toOpensslCiphers(["TLS_AES_128_GCM_SHA256"])).toBe(TLS13);
});

test("every supported Go cipher suite maps to a name that OpenSSL accepts", () => {
  const names = [
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
  ];
  const ciphers = toOpensslCiphers(names);
  expect(ciphers?.split(":")).toHaveLength(names.length + 3);
  expect(() => createSecureContext({ ciphers })).not.toThrow();
});

test("an unknown cipher suite is rejected with etcd's message", () => {
  expect(() => toOpensslCiphers(["TLS_NONE"])).toThrow(UsageError);
  expect(() => toOpensslCiphers(["ECDHE-RSA-AES128-SHA"])).toThrow(
    'unexpected TLS cipher suite "ECDHE-RSA-AES128-SHA"',
  );
  expect(() => toOpensslCiphers(["__proto__"])).toThrow("unexpected TLS cipher suite");
});

test("a weak cipher suite that OpenSSL has dropped is rejected", () => {
  expect(() => toOpensslCiphers(["TLS_RSA_WITH_RC4_128_SHA"])).toThrow(/is too weak.*remove it/);
});
