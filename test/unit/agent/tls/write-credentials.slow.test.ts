import { createPrivateKey, X509Certificate } from "node:crypto";
import { chmodSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DerivedAuthority } from "#agent/tls/derived-authority.ts";
import { writeCredentials } from "#agent/tls/write-credentials.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { issueCertificate } from "#net/pki/certificate.ts";
import { APPLICATION_ORGANIZATION } from "#net/pki/certificate-faults.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const KEY = new TokenKey();
const HOUR_MS = 3_600_000;

async function write(dir: string, name?: string, tokenKey = KEY, rekey = false) {
  const files = await writeCredentials(tokenKey, { dir, name, validityMs: HOUR_MS, rekey });
  const [ca = "", cert = "", key = ""] = [files.caFile, files.certFile, files.keyFile].map((file) =>
    readFileSync(file, "utf8"),
  );
  const certificate = new X509Certificate(cert);
  expect(certificate.checkPrivateKey(createPrivateKey(key))).toBe(true);
  expect(certificate.verify(new X509Certificate(ca).publicKey)).toBe(true);
  return { ...files, ca, cert, key, certificate };
}

test("an application's certificate is only for a client, is backdated, expires, and has a private key file", async () => {
  const { certificate, keyFile } = await write(createTemporaryFolder(), "app");
  expect(certificate).toMatchObject({
    ca: false,
    keyUsage: ["1.3.6.1.5.5.7.3.2"],
    subjectAltName: undefined,
  });
  expect(Number(certificate.validFromDate)).toBeLessThan(Date.now() - HOUR_MS);
  expect(Number(certificate.validToDate)).toBeLessThanOrEqual(Date.now() + HOUR_MS);
  expect(statSync(keyFile).mode & 0o777).toBe(0o600);
});

test("a renewal keeps the key, unless the key was deleted", async () => {
  const dir = createTemporaryFolder();
  const first = await write(dir, "app");
  const second = await write(dir, "app");
  expect(second.certificate.subject).toContain("CN=app");
  expect(second.key).toBe(first.key);
  expect(second.cert).not.toBe(first.cert);
  rmSync(first.keyFile);
  expect((await write(dir, "app")).key).not.toBe(first.key);
});

test("a renewal keeps the serial number, and a new key gets another one", async () => {
  const dir = createTemporaryFolder();
  const first = await write(dir, "app");
  expect(first.serial).toBe(first.certificate.serialNumber.toLowerCase());
  const renewed = await write(dir, "app");
  expect(renewed.certificate.serialNumber).toBe(first.certificate.serialNumber);
  expect(renewed.replacedSerial).toBeUndefined();
  const rekeyed = await write(dir, "app", KEY, true);
  expect(rekeyed.key).not.toBe(first.key);
  expect(rekeyed.certificate.serialNumber).not.toBe(first.certificate.serialNumber);
  expect(rekeyed.replacedSerial).toBe(first.serial);
});

test("a renewal never takes the serial number from a certificate that the cluster's CA has not signed", async () => {
  const dir = createTemporaryFolder();
  const { certFile, certificate, key } = await write(dir, "app");
  const period = { notBefore: new Date(0), notAfter: new Date(Date.now() + HOUR_MS) };
  const request = {
    commonName: "app",
    organization: APPLICATION_ORGANIZATION,
    hosts: [],
    key: createPrivateKey(key),
  };
  // The forgery names the real CA as its issuer.
  const issuer = { ...(await new DerivedAuthority(KEY, "client CA").createIssuer()), key: request.key };
  writeFileSync(
    certFile,
    await issueCertificate({ ...request, usages: ["client"], serial: "1234" }, period, issuer),
  );
  const renewed = await write(dir, "app");
  expect(["1234", certificate.serialNumber]).not.toContain(renewed.certificate.serialNumber);
  expect(renewed.key).not.toBe(key);
});

test("a renewal never takes the name from the certificate, which the application can replace", async () => {
  const dir = createTemporaryFolder();
  const { certFile } = await write(dir, "app");
  const planted = (await write(createTemporaryFolder(), "root")).cert;
  writeFileSync(certFile, planted);
  await expect(write(dir)).rejects.toThrow("--name is missing");
  expect(readFileSync(certFile, "utf8")).toBe(planted);
  expect((await write(dir, "app")).certificate.subject).toContain("CN=app");
  expect((await write(dir, "")).certificate.subject).not.toContain("CN=");
  expect((await write(dir)).certificate.subject).not.toContain("CN=");
});

test("while the secret is replaced, an application gets only the new CA, and a new key with the old mode", async () => {
  const dir = createTemporaryFolder();
  const old = await write(dir, "app");
  chmodSync(old.keyFile, 0o640);
  const next = new TokenKey(undefined, KEY);
  const { ca, cert, key, certificate, keyFile } = await write(dir, "app", next);
  expect((ca + cert).match(/BEGIN/g)).toHaveLength(2);
  expect(certificate.issuer).toContain(next.token.slice(0, 12));
  expect(key).not.toBe(old.key);
  expect(statSync(keyFile).mode & 0o777).toBe(0o640);
});

test("another cluster's credentials are not replaced", async () => {
  const dir = createTemporaryFolder();
  const { ca, caFile } = await write(dir);
  await expect(write(dir, undefined, new TokenKey())).rejects.toThrow(
    expect.objectContaining({ code: "other_cluster" }),
  );
  expect(readFileSync(caFile, "utf8")).toBe(ca);
});

test.for(["ca", "cert", "key"] as const)(
  "a foreign %s.pem, or a link, stops the command before any change",
  async (part) => {
    const foreign = await new DerivedAuthority(KEY, "peer CA").issue({
      commonName: "peer",
      hosts: [],
      usages: ["client"],
    });
    for (const text of [foreign[part], "notes", undefined]) {
      const dir = createTemporaryFolder();
      const path = join(dir, `${part}.pem`);
      if (text === undefined) symlinkSync("elsewhere", path);
      else writeFileSync(path, text);
      await expect(write(dir)).rejects.toThrow(expect.objectContaining({ code: "target_not_empty" }));
      expect(readdirSync(dir)).toEqual([`${part}.pem`]);
    }
  },
);
