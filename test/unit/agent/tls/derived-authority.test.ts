import { X509Certificate } from "node:crypto";
import { expect, it } from "vitest";
import { DerivedAuthority } from "#agent/tls/derived-authority.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { isSignedBy } from "#net/pki/key-pair.ts";

async function issue(digit: string) {
  const authority = new DerivedAuthority(new TokenKey(digit.repeat(64)), "peer CA");
  const { ca, cert } = await authority.issue({ commonName: "infra1", hosts: [], usages: ["server"] });
  return { ca: new X509Certificate(ca), cert: new X509Certificate(cert) };
}

it("lets machines verify each other's certificates only if they have the same secret", async () => {
  expect(isSignedBy((await issue("1")).cert, (await issue("1")).ca)).toBe(true);
  expect((await issue("1")).cert.verify((await issue("2")).ca.publicKey)).toBe(false);
});

it("derives certificates that are valid whatever the clock says", async () => {
  for (const { validFromDate, validToDate } of Object.values(await issue("1")))
    expect([validFromDate.getTime(), validToDate.getUTCFullYear()]).toEqual([0, 9999]);
});

it("derives the same CA in every version, so that an upgraded machine still reaches the others", async () => {
  const { subject, publicKey, raw } = (await issue("1")).ca;
  expect(subject).toBe("CN=quorate peer CA a953bbbc66d4");
  // Go compares names byte for byte, so the name must remain a UTF8String (tag 12).
  expect(raw.toString("latin1")).toContain("\x0c\x1cquorate peer CA");
  expect(publicKey.export({ type: "spki", format: "der" }).toString("hex")).toContain(
    "04a957f8980df33558ef897ee5da3b",
  );
});
