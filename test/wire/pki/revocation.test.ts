/** Lists of revoked certificates. */
import { X509Certificate } from "node:crypto";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import { HAS_OPENSSL, type Issued, makeAuthority } from "#test/support/certificates.ts";
import { openRevocations, refuseRevoked } from "#wire/pki/revocation.ts";

const read = ({ certFile }: Issued): X509Certificate => new X509Certificate(readFileSync(certFile));

describe.skipIf(!HAS_OPENSSL)("with certificates (needs openssl)", () => {
  test("in PEM and in DER, and who is not listed is let in", async () => {
    const authority = makeAuthority();
    const [good, bad] = [authority.issue("good"), authority.issue("bad")];
    const { pem, der } = authority.revoke(bad);
    for (const file of [pem, der]) {
      const revoked = await openRevocations(file, silentLogger);
      expect(() => refuseRevoked(revoked(), read(good))).not.toThrow();
      expect(() => refuseRevoked(revoked(), read(bad))).toThrow(
        `transport: certificate serial ${read(bad).serialNumber.toLowerCase()} revoked`,
      );
    }
  });

  test("a list that nobody is on", async () => {
    const authority = makeAuthority();
    const revoked = await openRevocations(authority.revoke().pem, silentLogger);
    expect(revoked().size).toBe(0);
  });

  test("a new list counts at once; a broken one does not", async () => {
    const authority = makeAuthority();
    const one = authority.issue("one");
    const file = join(authority.folder, "used.pem");
    copyFileSync(authority.revoke().pem, file);
    const revoked = await openRevocations(file, silentLogger);
    expect(revoked().size).toBe(0);
    copyFileSync(authority.revoke(one).der, file);
    expect([...revoked()]).toEqual([BigInt(`0x${read(one).serialNumber}`)]);
    writeFileSync(file, "nonsense");
    expect(revoked().size).toBe(1);
  });

  test("an authority that is on the list takes its certificates with it", () => {
    const authority = makeAuthority();
    const leaf = read(authority.issue("leaf"));
    const above = new X509Certificate(readFileSync(authority.caFile));
    const chained = { serialNumber: leaf.serialNumber, issuerCertificate: above } as X509Certificate;
    expect(() => refuseRevoked(new Set([BigInt(`0x${above.serialNumber}`)]), chained)).toThrow("revoked");
  });

  test("what is no list is named", async () => {
    const authority = makeAuthority();
    await expect(openRevocations(authority.caFile, silentLogger)).rejects.toThrow(
      /ca\.pem: expected a certificate revocation list/,
    );
  });
});

test("a list that is not there is named", async () => {
  await expect(openRevocations("/nowhere/crl.pem", silentLogger)).rejects.toThrow("/nowhere/crl.pem");
});
