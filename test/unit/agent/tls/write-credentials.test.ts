import { createPrivateKey, X509Certificate } from "node:crypto";
import { chmodSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DerivedAuthority } from "#agent/tls/derived-authority.ts";
import { writeCredentials } from "#agent/tls/write-credentials.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { issueCertificate } from "#wire/pki/certificate.ts";
import { APPLICATION_ORGANIZATION } from "#wire/pki/certificate-faults.ts";
import { TokenKey } from "#wire/signed/token-key.ts";

const KEY = new TokenKey();
const HOUR_MS = 3_600_000;

function write(dir: string, name?: string, tokenKey = KEY, rekey = false) {
  const files = writeCredentials(tokenKey, { dir, name, validityMs: HOUR_MS, rekey });
  const [ca = "", cert = "", key = ""] = [files.caFile, files.certFile, files.keyFile].map((file) =>
    readFileSync(file, "utf8"),
  );
  const certificate = new X509Certificate(cert);
  expect(certificate.checkPrivateKey(createPrivateKey(key))).toBe(true);
  expect(certificate.verify(new X509Certificate(ca).publicKey)).toBe(true);
  return { ...files, ca, cert, key, certificate };
}

test("an application's certificate is only for a client, is backdated, expires, and has a private key file", () => {
  const { certificate, keyFile } = write(createTemporaryFolder(), "app");
  expect(certificate).toMatchObject({
    ca: false,
    keyUsage: ["1.3.6.1.5.5.7.3.2"],
    subjectAltName: undefined,
  });
  expect(Number(certificate.validFromDate)).toBeLessThan(Date.now() - HOUR_MS);
  expect(Number(certificate.validToDate)).toBeLessThanOrEqual(Date.now() + HOUR_MS);
  expect(statSync(keyFile).mode & 0o777).toBe(0o600);
});

test("a renewal keeps the key, unless the key was deleted", () => {
  const dir = createTemporaryFolder();
  const first = write(dir, "app");
  const second = write(dir, "app");
  expect(second.certificate.subject).toContain("CN=app");
  expect(second.key).toBe(first.key);
  expect(second.cert).not.toBe(first.cert);
  rmSync(first.keyFile);
  expect(write(dir, "app").key).not.toBe(first.key);
});

test("a renewal keeps the serial number, and a new key gets another one", () => {
  const dir = createTemporaryFolder();
  const first = write(dir, "app");
  expect(first.serial).toBe(first.certificate.serialNumber.toLowerCase());
  const renewed = write(dir, "app");
  expect(renewed.certificate.serialNumber).toBe(first.certificate.serialNumber);
  expect(renewed.replacedSerial).toBeUndefined();
  const rekeyed = write(dir, "app", KEY, true);
  expect(rekeyed.key).not.toBe(first.key);
  expect(rekeyed.certificate.serialNumber).not.toBe(first.certificate.serialNumber);
  expect(rekeyed.replacedSerial).toBe(first.serial);
});

test("a renewal never takes the serial number from a certificate that the cluster's CA has not signed", () => {
  const dir = createTemporaryFolder();
  const { certFile, certificate, key } = write(dir, "app");
  const period = { notBefore: new Date(0), notAfter: new Date(Date.now() + HOUR_MS) };
  const request = {
    commonName: "app",
    organization: APPLICATION_ORGANIZATION,
    hosts: [],
    key: createPrivateKey(key),
  };
  // The forgery names the real CA as its issuer.
  const issuer = { certificate: new DerivedAuthority(KEY, "client CA").issuer.certificate, key: request.key };
  writeFileSync(
    certFile,
    issueCertificate({ ...request, usages: ["client"], serial: "1234" }, period, issuer),
  );
  const renewed = write(dir, "app");
  expect(["1234", certificate.serialNumber]).not.toContain(renewed.certificate.serialNumber);
  expect(renewed.key).not.toBe(key);
});

test("a renewal never takes the name from the certificate, which the application can replace", () => {
  const dir = createTemporaryFolder();
  const { certFile } = write(dir, "app");
  const planted = write(createTemporaryFolder(), "root").cert;
  writeFileSync(certFile, planted);
  expect(() => write(dir)).toThrow("--name is missing");
  expect(readFileSync(certFile, "utf8")).toBe(planted);
  expect(write(dir, "app").certificate.subject).toContain("CN=app");
  expect(write(dir, "").certificate.subject).not.toContain("CN=");
  expect(write(dir).certificate.subject).not.toContain("CN=");
});

test("while the secret is replaced, an application gets only the new CA, and a new key with the old mode", () => {
  const dir = createTemporaryFolder();
  const old = write(dir, "app");
  chmodSync(old.keyFile, 0o640);
  const next = new TokenKey(undefined, KEY);
  const { ca, cert, key, certificate, keyFile } = write(dir, "app", next);
  expect((ca + cert).match(/BEGIN/g)).toHaveLength(2);
  expect(certificate.issuer).toContain(next.token.slice(0, 12));
  expect(key).not.toBe(old.key);
  expect(statSync(keyFile).mode & 0o777).toBe(0o640);
});

test("another cluster's credentials are not replaced", () => {
  const dir = createTemporaryFolder();
  const { ca, caFile } = write(dir);
  expect(() => write(dir, undefined, new TokenKey())).toThrow(
    expect.objectContaining({ code: "other_cluster" }),
  );
  expect(readFileSync(caFile, "utf8")).toBe(ca);
});

test.for(["ca", "cert", "key"] as const)(
  "a foreign %s.pem, or a link, stops the command before any change",
  (part) => {
    const foreign = new DerivedAuthority(KEY, "peer CA").issue({
      commonName: "peer",
      hosts: [],
      usages: ["client"],
    });
    for (const text of [foreign[part], "notes", undefined]) {
      const dir = createTemporaryFolder();
      const path = join(dir, `${part}.pem`);
      if (text === undefined) symlinkSync("elsewhere", path);
      else writeFileSync(path, text);
      expect(() => write(dir)).toThrow(expect.objectContaining({ code: "target_not_empty" }));
      expect(readdirSync(dir)).toEqual([`${part}.pem`]);
    }
  },
);
