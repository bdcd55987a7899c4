/** Lists of revoked certificates. */
import { X509Certificate } from "node:crypto";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import { parseRevokedSerials } from "#net/pki/parse-revocations.ts";
import { checkNotRevoked, openRevocations } from "#net/pki/revocation.ts";
import { type Issued, makeAuthority } from "#test/support/certificates.ts";

const read = ({ certFile }: Issued): X509Certificate => new X509Certificate(readFileSync(certFile));

describe("a revocation list (needs openssl)", () => {
  test("in PEM or DER rejects only the listed certificates", () => {
    const authority = makeAuthority();
    const good = authority.issue("good");
    const bad = authority.issue("bad");
    const { pem, der } = authority.revoke(bad);
    for (const file of [pem, der]) {
      const revoked = openRevocations(file, silentLogger);
      expect(() => checkNotRevoked(revoked(), read(good))).not.toThrow();
      expect(() => checkNotRevoked(revoked(), read(bad))).toThrow(
        `transport: certificate serial ${read(bad).serialNumber.toLowerCase()} revoked`,
      );
    }
  });

  describe("in a file with more than the list", () => {
    const listOne = (): { serial: bigint; pem: Buffer; der: Buffer } => {
      const authority = makeAuthority();
      const bad = authority.issue("bad");
      const { pem, der } = authority.revoke(bad);
      return {
        serial: BigInt(`0x${read(bad).serialNumber}`),
        pem: readFileSync(pem),
        der: readFileSync(der),
      };
    };
    const parse = (...parts: (Buffer | string)[]): bigint[] => {
      const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
      return [...parseRevokedSerials({ path: "crl", content })];
    };

    test("counts, and so does every other list", () => {
      const [one, two] = [listOne(), listOne()];
      const both = [one.serial, two.serial];
      expect(parse(one.der, "\n")).toEqual([one.serial]);
      expect(parse(one.der, two.der)).toEqual(both);
      expect(parse(one.der, "\r\n", two.der, "\r\n")).toEqual(both);
      expect(parse(one.pem, two.pem)).toEqual(both);
      expect(parse("Issuer: one\n", one.pem, "Issuer: two\n", two.pem)).toEqual(both);
      expect(parse(String(one.pem).replaceAll("\n", "\r\n"), two.pem)).toEqual(both);
    });

    test("is rejected if the rest could hide another list", () => {
      const { pem, der } = listOne();
      const error = "crl: expected a certificate revocation list";
      expect(() => parse(pem, der)).toThrow(error);
      expect(() => parse(der, pem)).toThrow(error);
      expect(() => parse(pem, pem.subarray(0, 100))).toThrow(error);
      expect(() => parse(pem.subarray(0, 100), "\n", pem)).toThrow(error);
      for (let length = 1; length < der.length; length += 1)
        expect(() => parse(der, der.subarray(0, length))).toThrow(error);
      expect(() => parse("")).toThrow(error);
      expect(() => parse(new X509Certificate(readFileSync(makeAuthority().caFile)).raw)).toThrow(error);
    });
  });

  test("may be empty", () => {
    const authority = makeAuthority();
    const revoked = openRevocations(authority.revoke().pem, silentLogger);
    expect(revoked().size).toBe(0);
  });

  test("is reloaded when its file changes, and kept if the new file is malformed", () => {
    const authority = makeAuthority();
    const one = authority.issue("one");
    const file = join(authority.folder, "used.pem");
    copyFileSync(authority.revoke().pem, file);
    const revoked = openRevocations(file, silentLogger);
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

  test("that is malformed fails with an error that names the file", () => {
    const authority = makeAuthority();
    expect(() => openRevocations(authority.caFile, silentLogger)).toThrow(
      /ca\.pem: expected a certificate revocation list/,
    );
  });
});

test("a missing revocation list fails with an error that names the file", () => {
  expect(() => openRevocations("/nowhere/crl.pem", silentLogger)).toThrow("/nowhere/crl.pem");
});
