/** Lists of revoked certificates. */
import { X509Certificate } from "node:crypto";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import { checkNotRevoked, openRevocations } from "#net/pki/revocation.ts";
import { type Issued, makeAuthority } from "#test/support/certificates.ts";

const read = ({ certFile }: Issued): X509Certificate => new X509Certificate(readFileSync(certFile));

describe("a revocation list (needs openssl)", () => {
  test("in PEM or DER rejects only the listed certificates", async () => {
    const authority = makeAuthority();
    const good = authority.issue("good");
    const bad = authority.issue("bad");
    const { pem, der } = authority.revoke(bad);
    for (const file of [pem, der]) {
      const revoked = await openRevocations(file, silentLogger);
      expect(() => checkNotRevoked(revoked(), read(good))).not.toThrow();
      expect(() => checkNotRevoked(revoked(), read(bad))).toThrow(
        `transport: certificate serial ${read(bad).serialNumber.toLowerCase()} revoked`,
      );
    }
  });

  test("may be empty", async () => {
    const authority = makeAuthority();
    const revoked = await openRevocations(authority.revoke().pem, silentLogger);
    expect(revoked().size).toBe(0);
  });

  test("is reloaded when its file changes, and kept if the new file is malformed", async () => {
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

  test("that lists a CA also rejects the certificates that the CA issued", () => {
    const authority = makeAuthority();
    const leaf = read(authority.issue("leaf"));
    const above = new X509Certificate(readFileSync(authority.caFile));
    const chained = { serialNumber: leaf.serialNumber, issuerCertificate: above } as X509Certificate;
    expect(() => checkNotRevoked(new Set([BigInt(`0x${above.serialNumber}`)]), chained)).toThrow("revoked");
  });

  test("that is malformed fails with an error that names the file", async () => {
    const authority = makeAuthority();
    await expect(openRevocations(authority.caFile, silentLogger)).rejects.toThrow(
      /ca\.pem: expected a certificate revocation list/,
    );
  });
});

test("a missing revocation list fails with an error that names the file", async () => {
  await expect(openRevocations("/nowhere/crl.pem", silentLogger)).rejects.toThrow("/nowhere/crl.pem");
});
