/** HTTPS: reloading certificates while the service runs, and client certificate authentication. */
import { copyFileSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { describe, expect, test } from "vitest";
import { EnvironmentError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { openServerTls } from "#net/pki/server-tls.ts";
import type { ServerTls } from "#net/pki/tls.ts";
import { type Issued, makeAuthority, type TestAuthority } from "#test/support/certificates.ts";
import { openServer, type ServerHarness } from "./socket.ts";

function open(files: Issued & { readonly trustedCaFile?: string }): { tls: ServerTls; lines: string[] } {
  const lines: string[] = [];
  const logger = createLogger("info", (line) => lines.push(line));
  return { tls: openServerTls({ files, trustedCaFile: files.trustedCaFile }, logger), lines };
}

/** Opens a new connection, and returns the common name of the server's certificate. */
async function fetchCommonName(harness: ServerHarness, authority: TestAuthority): Promise<string> {
  const wire = await harness.connect({ ca: readFileSync(authority.caFile) });
  const { CN } = (wire.socket as TLSSocket).getPeerCertificate().subject;
  return String(CN);
}

describe("with certificates (needs openssl)", () => {
  test("the service serves HTTPS and returns https discovery URLs", async () => {
    const authority = makeAuthority();
    const { tls } = open(authority.issue("one"));
    const harness = await openServer({}, { tls });
    const wire = await harness.connect({ ca: readFileSync(authority.caFile) });
    wire.write("GET /new HTTP/1.1\r\nHost: d.test:8087\r\n\r\n");
    expect(await wire.waitFor(/https:\S+\/[0-9a-f]{32}$/)).toMatch(
      /\r\n\r\nhttps:\/\/d\.test:8087\/[0-9a-f]{32}$/,
    );
    expect(harness.url).toMatch(/^https:/);
  });

  test("a renewed certificate is used for new connections, and existing connections stay open", async () => {
    const authority = makeAuthority();
    const one = authority.issue("one");
    const two = authority.issue("two");
    const { tls, lines } = open(one);
    const harness = await openServer({}, { tls });
    const old = await harness.connect({ ca: readFileSync(authority.caFile) });
    expect(await fetchCommonName(harness, authority)).toBe("one");
    // The key is replaced after the certificate. In between, the two do not match, so the old pair stays in use.
    renameSync(two.certFile, one.certFile);
    expect(await fetchCommonName(harness, authority)).toBe("one");
    expect(await fetchCommonName(harness, authority)).toBe("one");
    expect(lines.filter((line) => line.includes("the old ones stay in use"))).toHaveLength(1);
    renameSync(two.keyFile, one.keyFile);
    expect(await fetchCommonName(harness, authority)).toBe("two");
    old.write("GET /version HTTP/1.1\r\nHost: q\r\n\r\n");
    expect(await old.waitFor(/\}$/)).toContain("200 OK");
    const before = lines.length;
    expect(await fetchCommonName(harness, authority)).toBe("two");
    expect(lines).toHaveLength(before);
  });

  test("the certificate is reloaded when its symlink is swapped, as Kubernetes updates a secret", async () => {
    const authority = makeAuthority();
    const at = (...parts: string[]): string => join(authority.folder, ...parts);
    for (const name of ["one", "two"]) {
      const issued = authority.issue(name);
      mkdirSync(at(`data-${name}`));
      copyFileSync(issued.certFile, at(`data-${name}`, "tls.crt"));
      copyFileSync(issued.keyFile, at(`data-${name}`, "tls.key"));
    }
    symlinkSync("data-one", at("..data"));
    symlinkSync("..data/tls.crt", at("tls.crt"));
    symlinkSync("..data/tls.key", at("tls.key"));
    const { tls } = open({ certFile: at("tls.crt"), keyFile: at("tls.key") });
    const harness = await openServer({}, { tls });
    expect(await fetchCommonName(harness, authority)).toBe("one");
    symlinkSync("data-two", at("..data.new"));
    renameSync(at("..data.new"), at("..data"));
    expect(await fetchCommonName(harness, authority)).toBe("two");
  });

  test("a missing or invalid certificate file leaves the old certificate in use", async () => {
    const authority = makeAuthority();
    const one = authority.issue("one");
    const { tls, lines } = open(one);
    const harness = await openServer({}, { tls });
    renameSync(one.certFile, `${one.certFile}.away`);
    expect(await fetchCommonName(harness, authority)).toBe("one");
    writeFileSync(one.certFile, "nonsense");
    expect(await fetchCommonName(harness, authority)).toBe("one");
    expect(lines.filter((line) => line.includes('"level":"error"'))).toHaveLength(2);
  });

  test("--client-cert-auth accepts only clients with a certificate from the trusted CA", async () => {
    const authority = makeAuthority();
    const otherCa = makeAuthority();
    const { tls } = open({ ...authority.issue("server"), trustedCaFile: authority.caFile });
    const harness = await openServer({}, { tls });
    const requestAs = async (issued: Issued | undefined): Promise<string> => {
      const own =
        issued === undefined
          ? {}
          : { cert: readFileSync(issued.certFile), key: readFileSync(issued.keyFile) };
      const wire = await harness.connect({ ca: readFileSync(authority.caFile), ...own });
      wire.write("GET /version HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n");
      return wire.closed;
    };
    expect(await requestAs(authority.issue("client"))).toContain("200 OK");
    expect(await requestAs(undefined)).toBe("");
    expect(await requestAs(otherCa.issue("client"))).toBe("");
  });

  test("plain HTTP on the TLS port closes only that connection", async () => {
    const authority = makeAuthority();
    const { tls } = open(authority.issue("one"));
    const harness = await openServer({}, { tls });
    const plain = await harness.connect();
    plain.write("GET /version HTTP/1.1\r\nHost: q\r\n\r\n");
    await plain.closed;
    expect(await fetchCommonName(harness, authority)).toBe("one");
  });

  test("a certificate and a key that do not match are rejected at the start", () => {
    const authority = makeAuthority();
    const one = authority.issue("one");
    const two = authority.issue("two");
    expect(() => open({ certFile: one.certFile, keyFile: two.keyFile })).toThrow(EnvironmentError);
    expect(() => open({ certFile: one.certFile, keyFile: two.keyFile })).toThrow(
      /two\.key: the key does not match the certificate in \S+one\.pem/,
    );
  });

  test("an empty certificate, key or CA file is rejected at the start", () => {
    const { issue, folder } = makeAuthority();
    const one = issue("one");
    const empty = join(folder, "empty.pem");
    writeFileSync(empty, "");
    expect(() => open({ ...one, certFile: empty })).toThrow(/empty\.pem: expected a PEM certificate/);
    expect(() => open({ ...one, keyFile: empty })).toThrow(/empty\.pem: expected a PEM private key/);
    expect(() => open({ ...one, trustedCaFile: empty })).toThrow(/empty\.pem: expected a PEM certificate/);
  });

  test("a certificate file that is empty during a rewrite leaves the old certificate in use", async () => {
    const authority = makeAuthority();
    const one = authority.issue("one");
    const { tls, lines } = open(one);
    const harness = await openServer({}, { tls });
    writeFileSync(one.certFile, "");
    expect(await fetchCommonName(harness, authority)).toBe("one");
    expect(lines.join("")).toContain("the old ones stay in use");
  });

  test("an expired certificate is loaded, and the log says that it has expired", () => {
    const authority = makeAuthority();
    const { lines } = open(authority.issue("late", -1));
    expect(lines.join("")).toMatch(/the certificate has expired or is not yet valid.*"not-after":"\d{4}-/);
  });
});

test("the error for a missing certificate file names the file", () => {
  expect(() => open({ certFile: "/nowhere/cert.pem", keyFile: "/nowhere/key.pem" })).toThrow(
    "cannot read a certificate file: ENOENT: no such file or directory, open '/nowhere/cert.pem'",
  );
});
