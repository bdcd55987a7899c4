/** Creating and reusing the certificate of `--auto-tls`. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { syncPath } from "#lib/files/sync-directory.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { parseAlternativeNames } from "#net/pki/certificate-names.ts";
import { ensureSelfSigned } from "#net/pki/self-signed.ts";

vi.mock(import("node:fs"), async (original) => {
  const fs = await original();
  return { ...fs, writeFileSync: vi.fn<typeof writeFileSync>(fs.writeFileSync) };
});
vi.mock(import("#lib/files/sync-directory.ts"), { spy: true });

function emptyFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-auto-tls-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

const DAY_MS = 24 * 3_600_000;

test("--auto-tls creates a self-signed P-256 certificate for its hosts, with a key of mode 0600", async () => {
  const folder = join(emptyFolder(), "fixtures", "peer");
  const lines: string[] = [];
  const logger = createLogger("info", (line) => lines.push(line));
  const hosts = ["10.0.0.1", "::1", "localhost", ""];
  const { certFile, keyFile } = await ensureSelfSigned(folder, hosts, 2, logger);
  expect([certFile, keyFile]).toEqual([join(folder, "cert.pem"), join(folder, "key.pem")]);
  const certificate = new X509Certificate(readFileSync(certFile));
  const key = createPrivateKey(readFileSync(keyFile));
  expect(readFileSync(keyFile, "utf8")).toMatch(/^-----BEGIN EC PRIVATE KEY-----/);
  expect(key.asymmetricKeyDetails?.namedCurve).toBe("prime256v1");
  expect(certificate.checkPrivateKey(key)).toBe(true);
  expect(certificate.verify(certificate.publicKey)).toBe(true);
  expect(certificate.subject).toBe("O=etcd");
  expect(certificate.issuer).toBe("O=etcd");
  expect(certificate.ca).toBe(false);
  expect(certificate.keyUsage).toEqual(["1.3.6.1.5.5.7.3.1"]);
  expect(parseAlternativeNames(certificate)).toEqual({
    dns: ["localhost"],
    ip: ["10.0.0.1", "0:0:0:0:0:0:0:1"],
  });
  const lifetimeMs = certificate.validToDate.getTime() - certificate.validFromDate.getTime();
  expect(lifetimeMs).toBe(2 * 365 * DAY_MS);
  expect(certificate.serialNumber).toMatch(/^[4-7][0-9A-F]{31}$/);
  expect(statSync(folder).mode & 0o777).toBe(0o700);
  expect(statSync(keyFile).mode & 0o777).toBe(0o600);
  expect(lines.map((line) => (JSON.parse(line) as { msg: string }).msg)).toEqual([
    "automatically generate certificates",
    "created key file",
    "created cert file",
  ]);
});

test("--auto-tls reuses an existing pair, and replaces an incomplete one", async () => {
  const folder = emptyFolder();
  const { certFile, keyFile } = await ensureSelfSigned(folder, ["127.0.0.1"], 1, silentLogger);
  const first = readFileSync(certFile);
  await ensureSelfSigned(folder, ["127.0.0.1"], 1, silentLogger);
  expect(readFileSync(certFile).equals(first)).toBe(true);
  rmSync(certFile);
  await ensureSelfSigned(folder, ["127.0.0.1"], 1, silentLogger);
  expect(readFileSync(certFile).equals(first)).toBe(false);
  const pair = new X509Certificate(readFileSync(certFile));
  expect(pair.checkPrivateKey(createPrivateKey(readFileSync(keyFile)))).toBe(true);
});

test("--auto-tls syncs both files and their directory", async () => {
  const folder = emptyFolder();
  vi.mocked(writeFileSync).mockClear();
  await ensureSelfSigned(folder, [], 1, silentLogger);
  expect(vi.mocked(writeFileSync).mock.calls.map((call) => call[2])).toMatchObject([
    { flush: true },
    { flush: true },
  ]);
  expect(syncPath).toHaveBeenCalledWith(folder);
});

test.each(["certFile", "keyFile"] as const)(
  "--auto-tls replaces a pair whose %s is empty after a power failure",
  async (file) => {
    const folder = emptyFolder();
    const files = await ensureSelfSigned(folder, [], 1, silentLogger);
    writeFileSync(files[file], "");
    await ensureSelfSigned(folder, [], 1, silentLogger);
    const certificate = new X509Certificate(readFileSync(files.certFile));
    expect(certificate.checkPrivateKey(createPrivateKey(readFileSync(files.keyFile)))).toBe(true);
  },
);

test("a self-signed certificate without hosts has no alternative names", async () => {
  const { certFile } = await ensureSelfSigned(emptyFolder(), [], 1, silentLogger);
  expect(new X509Certificate(readFileSync(certFile)).subjectAltName).toBeUndefined();
});

test.each(["fe80::11%25lo", "fe80::11%eth0"])("--auto-tls leaves the zone of %s out", async (host) => {
  const { certFile } = await ensureSelfSigned(emptyFolder(), [host], 1, silentLogger);
  const { ip } = parseAlternativeNames(new X509Certificate(readFileSync(certFile)));
  expect(ip).toEqual(["FE80:0:0:0:0:0:0:11"]);
});

test("--auto-tls names the directory that it cannot create", async () => {
  const file = join(emptyFolder(), "file");
  writeFileSync(file, "");
  await expect(ensureSelfSigned(join(file, "peer"), [], 1, silentLogger)).rejects.toThrow(
    /cannot write the self-signed certificate to \S+\/file\/peer: ENOTDIR/,
  );
});
