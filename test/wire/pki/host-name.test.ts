/** Host names are matched against certificates as in Go. */
import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { HAS_OPENSSL, makeAuthority } from "#test/support/certificates.ts";
import { issueCertificate } from "#wire/pki/certificate.ts";
import { alternativeNames, matchesHost } from "#wire/pki/host-name.ts";

function certificate(name: string, names: string): X509Certificate {
  return new X509Certificate(readFileSync(makeAuthority().issue(name, 1, names).certFile));
}

describe.skipIf(!HAS_OPENSSL)("with certificates (needs openssl)", () => {
  test("names, wildcards and addresses", () => {
    const one = certificate("c", "DNS:a.test,DNS:*.b.test,IP:10.0.0.1,IP:fd00::1");
    const hosts = ["a.test", "A.TEST", "x.b.test", "10.0.0.1", "fd00::1", "[fd00::1]", "fd00:0::1"];
    expect(hosts.filter((host) => matchesHost(one, host))).toEqual(hosts);
    const others = ["b.test", "x.y.b.test", "a.test.evil", "10.0.0.2", "fd00::2", "", "c"];
    expect(others.filter((host) => matchesHost(one, host))).toEqual([]);
    expect(alternativeNames(one)).toEqual({
      dns: ["a.test", "*.b.test"],
      ip: ["10.0.0.1", "FD00:0:0:0:0:0:0:1"],
    });
  });

  test("the common name does not count, not even where there is no other", () => {
    const one = certificate("a.test", "");
    expect(matchesHost(one, "a.test")).toBe(false);
    expect(alternativeNames(one)).toEqual({ dns: [], ip: [] });
  });

  test("a star counts for a whole label only", () => {
    expect(matchesHost(certificate("c", "DNS:a*.b.test"), "ax.b.test")).toBe(false);
  });

  test("a name that would look like two is one", () => {
    const names = certificate("c", "@all\n[all]\nURI.1=u://x/, DNS:evil.test\nDNS.1=a.test");
    expect(names.subjectAltName).toContain("DNS:evil.test");
    expect(alternativeNames(names).dns).toEqual(["a.test"]);
  });
});

test("ignores the zone of a link-local address", () => {
  const { privateKey: key } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  const dates = { notBefore: new Date(), notAfter: new Date() };
  const issued = new X509Certificate(
    issueCertificate({ commonName: "a", hosts: ["fe80::11"], usages: ["server"], key }, dates, "self"),
  );
  expect(["fe80::11%eth0", "fe80::12%eth0"].map((host) => matchesHost(issued, host))).toEqual([true, false]);
});
