/** Certificates for one test, made by openssl. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished, TestRunner } from "vitest";
import { findProgram, requireFound } from "./lab/binaries.ts";

export interface Issued {
  readonly certFile: string;
  readonly keyFile: string;
}

export interface TestAuthority {
  readonly folder: string;
  readonly caFile: string;
  /**
   * Issues a certificate for both server and client use.
   * @param name The common name.
   * @param days The validity period; negative for an expired certificate.
   * @param names The subject alternative names in openssl's syntax, or empty.
   */
  readonly issue: (name: string, days?: number, names?: string) => Issued;
  /** Writes a certificate revocation list, as PEM and as DER. */
  readonly revoke: (...certificates: readonly Issued[]) => { readonly pem: string; readonly der: string };
}

/** Returns the path of openssl, or skips the current test if openssl is not installed. */
export function requireOpenssl(): string {
  const test = TestRunner.getCurrentTest();
  if (test === undefined) throw new Error("only a running test can ask for openssl");
  return requireFound(test.context, findProgram("openssl"));
}

/** Skips the current test if openssl is not installed. */
export function makeAuthority(): TestAuthority {
  const program = requireOpenssl();
  const folder = mkdtempSync(join(tmpdir(), "quorate-tls-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = (name: string): string => join(folder, name);
  const openssl = (...args: string[]): Buffer => execFileSync(program, args, { stdio: "pipe" });
  const newKey = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];
  const ca = ["-keyout", file("ca.key"), "-out", file("ca.pem")];
  openssl("req", "-x509", ...newKey, "-subj", "/CN=test authority", "-days", "2", ...ca);
  return {
    folder,
    caFile: file("ca.pem"),
    issue(name, days = 2, names = "IP:127.0.0.1") {
      const key = file(`${name}.key`);
      const csr = file(`${name}.csr`);
      const cert = file(`${name}.pem`);
      openssl("req", ...newKey, "-subj", `/CN=${name}`, "-keyout", key, "-out", csr);
      const alternatives = names === "" ? "" : `subjectAltName=${names}\n`;
      writeFileSync(file("ext"), `extendedKeyUsage=serverAuth,clientAuth\n${alternatives}`);
      const signing = ["-CA", file("ca.pem"), "-CAkey", file("ca.key"), "-CAcreateserial"];
      const sign = (...validity: string[]): Buffer =>
        openssl("x509", "-req", "-in", csr, ...signing, ...validity, "-extfile", file("ext"), "-out", cert);
      try {
        sign("-days", String(days));
      } catch (error) {
        if (days >= 0) throw error;
        // Newer versions of OpenSSL reject negative days, and accept dates instead.
        sign("-not_before", "20200101000000Z", "-not_after", "20200102000000Z");
      }
      return { certFile: cert, keyFile: key };
    },
    revoke(...certificates) {
      const pem = file("crl.pem");
      const der = file("crl.der");
      const config = file("ca.cnf");
      writeFileSync(file("index.txt"), "");
      writeFileSync(
        config,
        `[ca]\ndefault_ca=one\n[one]\ndatabase=${file("index.txt")}\ndefault_md=sha256\ndefault_crl_days=1\n`,
      );
      const signing = ["-config", config, "-cert", file("ca.pem"), "-keyfile", file("ca.key")];
      for (const { certFile } of certificates) openssl("ca", ...signing, "-revoke", certFile);
      openssl("ca", ...signing, "-gencrl", "-out", pem);
      openssl("crl", "-in", pem, "-outform", "DER", "-out", der);
      return { pem, der };
    },
  };
}
