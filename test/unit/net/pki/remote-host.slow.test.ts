/** A member's certificate must name the host from which it connects. */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { checkRemoteHost, type HostResolver } from "#net/pki/remote-host.ts";
import { makeAuthority } from "#test/support/certificates.ts";

function certificate(names: string): X509Certificate {
  return new X509Certificate(readFileSync(makeAuthority().issue("member", 1, names).certFile));
}

/** A fake resolver. Lookups of unlisted names and addresses fail. */
function dns(reverse: Record<string, string[]>, forward: Record<string, string[]> = {}): HostResolver {
  const find = async (from: Record<string, string[]>, key: string): Promise<string[]> =>
    from[key] ?? Promise.reject(new Error(`ENOTFOUND ${key}`));
  return { reverse: (address) => find(reverse, address), addresses: (name) => find(forward, name) };
}

const nobody = dns({});

describe("the check of a peer's address against its certificate (needs openssl)", () => {
  test("accepts any address if the certificate has no alternative names", async () => {
    await expect(checkRemoteHost(certificate(""), "10.0.0.1", nobody)).resolves.toBeUndefined();
  });

  test("matches IP addresses, including IPv4-mapped IPv6 addresses", async () => {
    const one = certificate("IP:10.0.0.1");
    await checkRemoteHost(one, "10.0.0.1", nobody);
    await checkRemoteHost(one, "::ffff:10.0.0.1", nobody);
    await expect(checkRemoteHost(one, "10.0.0.2", nobody)).rejects.toThrow(
      "x509: certificate is valid for 10.0.0.1, not 10.0.0.2",
    );
  });

  test("matches reverse DNS names, with a wildcard for any number of labels", async () => {
    const one = certificate("DNS:a.test,DNS:*.b.test");
    await checkRemoteHost(one, "10.0.0.1", dns({ "10.0.0.1": ["other.test", "a.test."] }));
    await checkRemoteHost(one, "10.0.0.1", dns({ "10.0.0.1": ["x.y.b.test"] }));
    await expect(
      checkRemoteHost(one, "10.0.0.1", dns({ "10.0.0.1": ["b.test"] }, { "a.test": ["10.0.0.9"] })),
    ).rejects.toThrow('tls: "10.0.0.1" does not match any of DNSNames ["a.test" "*.b.test"]');
  });

  test("resolves the certificate's names when reverse DNS fails", async () => {
    const one = certificate("IP:10.0.0.9,DNS:a.test");
    await checkRemoteHost(one, "10.0.0.1", dns({}, { "a.test": ["10.0.0.2", "10.0.0.1"] }));
    await expect(checkRemoteHost(one, "10.0.0.1", nobody)).rejects.toThrow(
      'tls: "10.0.0.1" does not match any of DNSNames ["a.test"] (ENOTFOUND a.test)',
    );
  });

  test("resolves localhost with the system resolver", async () => {
    await expect(checkRemoteHost(certificate("DNS:localhost"), "127.0.0.1")).resolves.toBeUndefined();
  });
});
