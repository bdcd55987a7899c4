/** Certificates from a CA folder are accepted by Node, and by openssl if it is installed. */
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  type Authority,
  createAuthority,
  getKeyPairFiles,
  isRevoked,
  issuePair,
  listCertificateFiles,
  openAuthority,
  renewCertificate,
  revoke,
} from "#net/pki/authority.ts";
import type { KeyPairFiles } from "#net/pki/key-pair.ts";
import { readCertificates } from "#net/pki/key-pair.ts";
import { parseRevokedSerials } from "#net/pki/parse-revocations.ts";
import { createRevocationList } from "#net/pki/revocation-list.ts";
import { requireOpenssl } from "#test/support/certificates.ts";

const DAY_MS = 24 * 3_600_000;
const NOW = new Date("2026-03-01T12:00:00Z");

function emptyFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-authority-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

const authorityIn = (folder: string, days = 100, now = NOW): Promise<Authority> =>
  createAuthority(folder, "test authority", days * DAY_MS, now);

async function issue(
  authority: Authority,
  folder: string,
  name: string,
  days = 10,
  now = NOW,
): Promise<KeyPairFiles> {
  const files = getKeyPairFiles(folder, name);
  const wanted = {
    commonName: name,
    hosts: ["a.example", "10.0.0.1"],
    usages: ["server", "client"],
  } as const;
  await issuePair(authority, files, wanted, days * DAY_MS, now);
  return files;
}

const only = (file: string): X509Certificate => {
  const [certificate, ...more] = readCertificates(file);
  if (certificate === undefined || more.length > 0)
    throw new Error(`${file} holds ${more.length + 1} certificates`);
  return certificate;
};

test("an issued certificate is signed by the CA, names its hosts, and has a key with mode 0600", async () => {
  const folder = join(emptyFolder(), "pki");
  const { certFile, keyFile } = await issue(await authorityIn(folder), folder, "infra1");
  const certificate = only(certFile);
  const authority = only(join(folder, "ca.pem"));
  expect(certificate.verify(authority.publicKey)).toBe(true);
  expect([authority.ca, certificate.ca]).toEqual([true, false]);
  expect(certificate.subject).toBe("CN=infra1");
  expect(certificate.checkHost("a.example")).toBe("a.example");
  expect(certificate.checkIP("10.0.0.1")).toBe("10.0.0.1");
  expect(certificate.validToDate).toEqual(new Date(NOW.getTime() + 10 * DAY_MS));
  expect([folder, keyFile, join(folder, "ca.key")].map((path) => statSync(path).mode & 0o777)).toEqual([
    0o700, 0o600, 0o600,
  ]);
  expect(listCertificateFiles(folder)).toEqual([join(folder, "ca.pem"), certFile]);
});

test("the CA never overwrites an existing certificate or key", async () => {
  const folder = emptyFolder();
  const authority = await authorityIn(folder);
  const { certFile, keyFile } = await issue(authority, folder, "infra1");
  const before = [certFile, keyFile, authority.caFile].map((file) => readFileSync(file, "utf8"));
  await expect(issue(authority, folder, "infra1")).rejects.toThrow(/infra1\.pem already exists/);
  await expect(authorityIn(folder)).rejects.toThrow(/ca\.pem already exists; keep using this CA/);
  rmSync(certFile);
  await expect(issue(authority, folder, "infra1")).rejects.toThrow(/infra1\.key already exists/);
  expect(existsSync(certFile)).toBe(false);
  expect([keyFile, authority.caFile].map((file) => readFileSync(file, "utf8"))).toEqual(before.slice(1));
  await expect(authorityIn(keyFile)).rejects.toThrow(/cannot write \S+infra1\.key\/ca\.key: EEXIST/);
});

test("a new CA is not created beside an old CA's revocation list", async () => {
  const folder = emptyFolder();
  const { crlFile, caFile } = await authorityIn(folder);
  rmSync(caFile);
  rmSync(getKeyPairFiles(folder, "ca").keyFile);
  await expect(authorityIn(folder)).rejects.toThrow(`${crlFile} already exists; remove it`);
  expect(existsSync(caFile)).toBe(false);
});

test("a renewed certificate keeps its validity period, names, key and file mode", async () => {
  const folder = emptyFolder();
  const authority = await authorityIn(folder);
  const { certFile } = await issue(authority, folder, "infra1");
  chmodSync(certFile, 0o644);
  // This imitates root having a stricter umask than the file's owner.
  const umask = process.umask(0o077);
  onTestFinished(() => void process.umask(umask));
  const before = only(certFile);
  const later = new Date(NOW.getTime() + 9 * DAY_MS);
  const after = await renewCertificate(authority, certFile, later);
  expect(only(certFile).raw).toEqual(after.raw);
  expect(after.validToDate).toEqual(new Date(later.getTime() + 10 * DAY_MS));
  expect(after.serialNumber).not.toBe(before.serialNumber);
  expect(after.publicKey.equals(before.publicKey)).toBe(true);
  expect([after.subject, after.subjectAltName, after.keyUsage]).toEqual([
    before.subject,
    before.subjectAltName,
    before.keyUsage,
  ]);
  expect(statSync(certFile).mode & 0o777).toBe(0o644);
  const other = emptyFolder();
  await expect(renewCertificate(await authorityIn(other), certFile, later)).rejects.toThrow(
    /was signed by CN=test authority, not/,
  );
});

test("renewal keeps a private key that is stored in the certificate's file", async () => {
  const folder = emptyFolder();
  const authority = await authorityIn(folder);
  const { certFile, keyFile } = await issue(authority, folder, "infra1");
  const key = readFileSync(keyFile, "utf8");
  appendFileSync(certFile, key);
  const renewed = await renewCertificate(authority, certFile, NOW);
  expect(readFileSync(certFile, "utf8")).toBe(String(renewed) + key);
});

test("no certificate outlives its CA, and a renewed CA still verifies earlier certificates", async () => {
  const folder = emptyFolder();
  const authority = await authorityIn(folder, 5);
  const { certFile } = await issue(authority, folder, "infra1");
  expect(only(certFile).validToDate).toEqual(authority.certificate.validToDate);
  const later = new Date(NOW.getTime() + 6 * DAY_MS);
  await expect(issue(authority, folder, "infra2", 10, later)).rejects.toThrow(
    /expired on 2026-03-06; run `quorate pki renew/,
  );
  const renewed = await renewCertificate(authority, authority.caFile, later);
  expect(renewed.validToDate).toEqual(new Date(later.getTime() + 5 * DAY_MS));
  expect(only(certFile).verify(renewed.publicKey)).toBe(true);
  await issue(openAuthority(folder), folder, "infra2", 1, later);
});

test("revoked certificates stay on the revocation list when more are added", async () => {
  const folder = emptyFolder();
  const authority = await authorityIn(folder);
  const [one, two] = await Promise.all(
    ["one", "two"].map(async (name) => only((await issue(authority, folder, name)).certFile)),
  );
  const listed = (): bigint[] => {
    const { crlFile: path } = authority;
    return [...parseRevokedSerials({ path, content: readFileSync(path) })];
  };
  const serials = [one, two].map((each) => BigInt(`0x${each?.serialNumber}`));
  expect(listed()).toEqual([]);
  await revoke(authority, one === undefined ? [] : [one], NOW);
  await revoke(
    authority,
    [one, two].flatMap((each) => each ?? []),
    NOW,
  );
  expect(listed()).toEqual(serials);
  rmSync(authority.crlFile);
  await revoke(authority, two === undefined ? [] : [two], NOW);
  expect(listed()).toEqual(serials.slice(1));
});

test("a revocation list can exceed the library's default limit of 10,000 ASN.1 values", async () => {
  const authority = await authorityIn(emptyFolder());
  const certificates = Array.from({ length: 1500 }, (_, at) => ({
    serialNumber: (0x1000 + at).toString(16),
  }));
  const { pem } = await createRevocationList(authority, certificates, NOW, []);
  const before = { path: "crl.pem", content: Buffer.from(pem) };
  expect(parseRevokedSerials(before).size).toBe(1500);
  const { der } = await createRevocationList(authority, [{ serialNumber: "01" }], NOW, [before]);
  expect(parseRevokedSerials({ path: "crl.der", content: Buffer.from(der) }).size).toBe(1501);
});

test("a new revocation list keeps the entries of every list in the old file", async () => {
  const authority = await authorityIn(emptyFolder());
  const one = await createRevocationList(authority, [{ serialNumber: "01" }], NOW, []);
  const two = await createRevocationList(authority, [{ serialNumber: "02" }], NOW, []);
  writeFileSync(authority.crlFile, one.pem + two.pem);
  await revoke(authority, [], NOW);
  const { crlFile: path } = authority;
  expect([...parseRevokedSerials({ path, content: readFileSync(path) })]).toEqual([1n, 2n]);
});

test("revoking a certificate also revokes the ones that it was renewed from", async () => {
  const folder = emptyFolder();
  const authority = await authorityIn(folder);
  const { certFile } = await issue(authority, folder, "infra1");
  const other = only((await issue(authority, folder, "infra2")).certFile);
  const first = only(certFile);
  const second = await renewCertificate(authority, certFile, NOW);
  const third = await renewCertificate(authority, certFile, NOW);
  await revoke(authority, [second], NOW);
  expect([first, second, third, other].map((each) => isRevoked(authority, each))).toEqual([
    true,
    true,
    false,
    false,
  ]);
  await revoke(authority, [third, third], NOW);
  expect([first, second, third, other].map((each) => isRevoked(authority, each))).toEqual([
    true,
    true,
    true,
    false,
  ]);
  const { crlFile: path } = authority;
  expect(parseRevokedSerials({ path, content: readFileSync(path) }).size).toBe(3);
});

test("a revoked certificate cannot be renewed, and a CA revokes only certificates that it issued", async () => {
  const folder = emptyFolder();
  const other = emptyFolder();
  const authority = await authorityIn(folder);
  const { certFile } = await issue(authority, folder, "infra1");
  const certificate = only(certFile);
  const otherCa = await authorityIn(other);
  await expect(revoke(otherCa, [certificate], NOW)).rejects.toThrow(/CN=infra1 was not signed by the CA in/);
  await expect(revoke(otherCa, [otherCa.certificate], NOW)).rejects.toThrow(/is a CA and cannot be revoked/);
  await revoke(authority, [certificate], NOW);
  expect(isRevoked(authority, certificate)).toBe(true);
  await expect(renewCertificate(authority, certFile, NOW)).rejects.toThrow(/infra1\.pem was revoked/);
  expect(only(certFile).raw).toEqual(certificate.raw);
});

test("openAuthority explains a missing CA, a mismatched key and a non-CA certificate", async () => {
  const folder = emptyFolder();
  expect(() => openAuthority(folder)).toThrow(/no CA found in .*create one with `quorate pki init`/);
  const authority = await authorityIn(folder);
  const { certFile, keyFile } = await issue(authority, folder, "infra1");
  copyFileSync(keyFile, join(folder, "ca.key"));
  expect(() => openAuthority(folder)).toThrow(
    /ca\.key is not the key of the first certificate in \S+ca\.pem/,
  );
  copyFileSync(certFile, join(folder, "ca.pem"));
  expect(() => openAuthority(folder)).toThrow(/is not a CA certificate \(subject CN=infra1/);
});

test("the CA writes its revocation list as DER, the only format that etcd 3.6 reads", async () => {
  const folder = emptyFolder();
  const authority = await authorityIn(folder);
  const sequenceTag = 0x30;
  expect(readFileSync(authority.crlFile)[0]).toBe(sequenceTag);
  await revoke(authority, [only((await issue(authority, folder, "bad")).certFile)], NOW);
  expect(readFileSync(authority.crlFile)[0]).toBe(sequenceTag);
});

test("the CA carries the entries of a crl.pem over to crl.der, and keeps both current", async () => {
  const folder = emptyFolder();
  const authority = await authorityIn(folder);
  const first = only((await issue(authority, folder, "first")).certFile);
  await revoke(authority, [first], NOW);
  const der = join(folder, "crl.der");
  const pem = join(folder, "crl.pem");
  appendFileSync(pem, `-----BEGIN X509 CRL-----\n${readFileSync(der, "base64")}\n-----END X509 CRL-----\n`);
  rmSync(der);
  expect(isRevoked(authority, first)).toBe(true);
  const count = (path: string): number => parseRevokedSerials({ path, content: readFileSync(path) }).size;
  const second = only((await issue(authority, folder, "second")).certFile);
  expect(count(der)).toBe(1);
  await revoke(authority, [second], NOW);
  expect([count(der), count(pem)]).toEqual([2, 2]);
  expect(readFileSync(pem, "utf8")).toMatch(/^-----BEGIN X509 CRL/);
});

describe("with openssl", () => {
  const openssl = (folder: string, ...args: string[]): string =>
    execFileSync(requireOpenssl(), args, { cwd: folder, encoding: "utf8", stdio: "pipe" });

  test("certificates and revocation lists pass strict verification", async () => {
    const folder = emptyFolder();
    const now = new Date();
    const authority = await authorityIn(folder, 100, now);
    await issue(authority, folder, "good", 10, now);
    await revoke(authority, [only((await issue(authority, folder, "bad", 10, now)).certFile)], now);
    openssl(folder, "crl", "-inform", "DER", "-in", "crl.der", "-out", "list.pem");
    const strict = ["verify", "-x509_strict", "-crl_check", "-CRLfile", "list.pem", "-CAfile", "ca.pem"];
    for (const purpose of ["sslserver", "sslclient"])
      expect(openssl(folder, ...strict, "-purpose", purpose, "good.pem")).toBe("good.pem: OK\n");
    expect(() => openssl(folder, ...strict, "bad.pem")).toThrow(/certificate revoked/);
  });

  test.for([
    ["P-384", "ec -pkeyopt ec_paramgen_curve:P-384"],
    ["P-521", "ec -pkeyopt ec_paramgen_curve:P-521"],
    ["RSA", "rsa:2048"],
    ["Ed25519", "ed25519"],
  ] as const)("an external %s CA issues, renews and revokes certificates", async ([, kind]) => {
    const folder = emptyFolder();
    const create = `req -x509 -newkey ${kind} -nodes -subj /C=DE/CN=root -days 20000 -keyout ca.key -out ca.pem`;
    openssl(folder, ...create.split(" "));
    const now = new Date();
    const authority = openAuthority(folder);
    // Dates after 2049 have another encoding.
    const { certFile } = await issue(authority, folder, "leaf", 15_000, now);
    const renewed = await renewCertificate(authority, certFile, now);
    expect(openssl(folder, "verify", "-CAfile", "ca.pem", "leaf.pem")).toBe("leaf.pem: OK\n");
    await revoke(authority, [renewed], now);
    openssl(folder, "crl", "-inform", "DER", "-in", "crl.der", "-out", "list.pem");
    const check = "verify -crl_check -CRLfile list.pem -CAfile ca.pem leaf.pem";
    expect(() => openssl(folder, ...check.split(" "))).toThrow(/certificate revoked/);
  });

  test("an external RSA intermediate CA issues certificates that verify against its root", async () => {
    const folder = emptyFolder();
    const rsa = ["-newkey", "rsa:2048", "-nodes"];
    openssl(
      folder,
      "req",
      "-x509",
      ...rsa,
      "-subj",
      "/CN=root",
      "-days",
      "9",
      "-keyout",
      "root.key",
      "-out",
      "root.crt",
    );
    openssl(folder, "req", ...rsa, "-subj", "/O=Company/CN=middle", "-keyout", "ca.key", "-out", "ca.csr");
    appendFileSync(join(folder, "ext"), "basicConstraints=critical,CA:TRUE\n");
    const signing = [
      "-CA",
      "root.crt",
      "-CAkey",
      "root.key",
      "-CAcreateserial",
      "-days",
      "9",
      "-extfile",
      "ext",
    ];
    openssl(folder, "x509", "-req", "-in", "ca.csr", ...signing, "-out", "ca.pem");
    appendFileSync(join(folder, "ca.pem"), readFileSync(join(folder, "root.crt")));
    await issue(openAuthority(folder), folder, "leaf", 10, new Date());
    // The appended chain lets a client that trusts only the root verify the leaf.
    expect(readCertificates(join(folder, "leaf.pem")).map(({ subject }) => subject)).toEqual([
      "CN=leaf",
      "O=Company\nCN=middle",
    ]);
    const verify = ["verify", "-CAfile", "root.crt", "-untrusted", "leaf.pem", "leaf.pem"];
    expect(openssl(folder, ...verify)).toBe("leaf.pem: OK\n");
  });
});
