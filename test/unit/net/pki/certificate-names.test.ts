/** Host names are matched against certificates as in Go. */
import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { issueCertificate } from "#net/pki/certificate.ts";
import { matchesHost, parseAlternativeNames } from "#net/pki/certificate-names.ts";
import { makeAuthority } from "#test/support/certificates.ts";

function certificate(name: string, names: string): X509Certificate {
  return new X509Certificate(readFileSync(makeAuthority().issue(name, 1, names).certFile));
}

describe("host name matching (needs openssl)", () => {
  test("accepts a certificate's DNS names, wildcards and IP addresses, and no others", () => {
    const one = certificate("c", "DNS:a.test,DNS:*.b.test,IP:10.0.0.1,IP:fd00::1");
    const hosts = [
      "a.test",
      "A.TEST",
      "a.test.",
      "x.b.test",
      "10.0.0.1",
      "fd00::1",
      "[fd00::1]",
      "fd00:0::1",
    ];
    expect(hosts.filter((host) => matchesHost(one, host))).toEqual(hosts);
    const others = ["b.test", "x.y.b.test", "a.test.evil", "10.0.0.2", "fd00::2", "", "c"];
    expect(others.filter((host) => matchesHost(one, host))).toEqual([]);
    expect(parseAlternativeNames(one)).toEqual({
      dns: ["a.test", "*.b.test"],
      ip: ["10.0.0.1", "FD00:0:0:0:0:0:0:1"],
    });
  });

  test("accepts the wildcards that Go accepts, and OpenSSL does not", () => {
    const one = certificate("c", "DNS:*.internal,DNS:*.my_team.svc");
    const hosts = ["etcd.internal", "etcd_1.internal", "a.my_team.svc"];
    expect(hosts.filter((host) => matchesHost(one, host))).toEqual(hosts);
    expect(["internal", ".internal", "a.b.internal"].filter((host) => matchesHost(one, host))).toEqual([]);
  });

  test("ignores the common name, even without alternative names", () => {
    const one = certificate("a.test", "");
    expect(matchesHost(one, "a.test")).toBe(false);
    expect(parseAlternativeNames(one)).toEqual({ dns: [], ip: [] });
  });

  test("accepts a wildcard only as a whole label", () => {
    expect(matchesHost(certificate("c", "DNS:a*.b.test"), "ax.b.test")).toBe(false);
  });

  test("does not take text inside a URI name for a DNS name", () => {
    const names = certificate("c", "@all\n[all]\nURI.1=u://x/, DNS:evil.test\nDNS.1=a.test");
    expect(names.subjectAltName).toContain("DNS:evil.test");
    expect(parseAlternativeNames(names).dns).toEqual(["a.test"]);
  });
});

test("host name matching ignores the zone of a link-local address", async () => {
  const { privateKey: key } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  const dates = { notBefore: new Date(), notAfter: new Date() };
  const issued = new X509Certificate(
    await issueCertificate({ commonName: "a", hosts: ["fe80::11"], usages: ["server"], key }, dates, "self"),
  );
  expect(["fe80::11%eth0", "fe80::12%eth0"].map((host) => matchesHost(issued, host))).toEqual([true, false]);
});
