/** Faults of a certificate and of the files in its folder. */
import { appendFileSync, chmodSync, copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Authority, createAuthority, getKeyPairFiles, issuePair, revoke } from "#net/pki/authority.ts";
import { findCertificateFaults } from "#net/pki/certificate-faults.ts";
import { inspectFile } from "#net/pki/inspect.ts";
import { readCertificates } from "#net/pki/key-pair.ts";

const DAY_MS = 24 * 3_600_000;
const NOW = new Date("2026-03-01T12:00:00Z");
const after = (days: number): Date => new Date(NOW.getTime() + days * DAY_MS);

interface Fixture {
  readonly folder: string;
  readonly authority: Authority;
  readonly issue: (name: string, usages?: readonly ("server" | "client")[]) => Promise<string>;
}

async function make(): Promise<Fixture> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-inspect-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const authority = await createAuthority(folder, "test authority", 1000 * DAY_MS, NOW);
  return {
    folder,
    authority,
    async issue(name, usages = ["server", "client"]) {
      const files = getKeyPairFiles(folder, name);
      await issuePair(authority, files, { commonName: name, hosts: ["10.0.0.1"], usages }, 100 * DAY_MS, NOW);
      return files.certFile;
    },
  };
}

const codes = (file: string, now = NOW): string[] =>
  inspectFile(file, now).flatMap(({ faults }) => faults.map(({ code }) => code));

test("inspectFile finds no fault in a new certificate or its CA", async () => {
  const { authority, issue } = await make();
  const peer = await issue("infra1-peer");
  expect([peer, authority.caFile].flatMap((file) => codes(file))).toEqual([]);
  expect(inspectFile(peer, NOW)).toMatchObject([
    {
      subject: "CN=infra1-peer",
      issuer: "CN=test authority",
      usages: ["server", "client"],
      names: ["10.0.0.1"],
    },
  ]);
});

test("inspectFile reports a certificate that is expiring, expired or not yet valid", async () => {
  const file = await (await make()).issue("infra1");
  expect(codes(file, after(69))).toEqual([]);
  expect(codes(file, after(70.5))).toEqual(["expires_soon"]);
  expect(codes(file, after(100))).toEqual(["expired"]);
  expect(codes(file, after(-1))).toEqual(["not_yet_valid"]);
});

test("certificate inspection reports a missing usage or host name", async () => {
  const { issue } = await make();
  expect(codes(await issue("infra1-peer", ["server"]))).toEqual(["usage_missing"]);
  const [certificate] = readCertificates(await issue("infra2"));
  if (certificate === undefined) throw new Error("none was made");
  const faults = findCertificateFaults(certificate, {
    now: NOW,
    usages: [],
    hosts: ["10.0.0.1", "a.example"],
  });
  expect(faults).toMatchObject([
    { code: "name_missing", what: "is not valid for a.example: its names are 10.0.0.1" },
  ]);
});

test.for(["8e9e05c52164694d.dns1.zone", "e9e05c52164694d-client.dns1.zone."])(
  "the advice for the SRV target %s names its domain, which is known in advance",
  async (host) => {
    const faults = readCertificates(await (await make()).issue("a")).flatMap((certificate) =>
      findCertificateFaults(certificate, { now: NOW, usages: [], hosts: [host] }),
    );
    expect(faults.map(({ fix }) => fix)).toEqual([expect.stringContaining("`--discovery-srv dns1.zone`")]);
  },
);

test("inspectFile reports a key that is world-readable or does not match", async () => {
  const { folder, issue } = await make();
  const one = await issue("one");
  const two = await issue("two");
  copyFileSync(join(folder, "one.key"), join(folder, "two.key"));
  chmodSync(join(folder, "one.key"), 0o644);
  expect([codes(one), codes(two)]).toEqual([["key_readable"], ["key_differs"]]);
});

test("inspectFile reports a revoked certificate, a foreign CA and a malformed revocation list", async () => {
  const { folder, authority, issue } = await make();
  const revoked = await issue("revoked");
  await revoke(authority, readCertificates(revoked), NOW);
  expect(codes(revoked)).toEqual(["revoked"]);
  const other = await make();
  const stray = join(folder, "stray.pem");
  copyFileSync(await other.issue("stray"), stray);
  expect(codes(stray)).toEqual(["other_authority"]);
  appendFileSync(authority.caFile, readCertificates(other.authority.caFile).join(""));
  expect(codes(stray)).toEqual([]);
  writeFileSync(authority.crlFile, "lost");
  expect(() => codes(stray)).toThrow(/crl\.der: expected a certificate revocation list/);
});
