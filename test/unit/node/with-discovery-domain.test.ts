import type { PeerCertificate } from "node:tls";
import { expect, test } from "vitest";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { createLogger } from "#lib/log/logger.ts";
import { withDiscoveryDomain } from "#node/start.ts";

/** Fakes a certificate for these names, with only the field that the check reads. */
const fakeCertificate = (...names: string[]): PeerCertificate =>
  ({ subjectaltname: names.join(" ") }) as PeerCertificate;
const checkServerIdentity = (host: string, { subjectaltname = "" }: PeerCertificate): Error | undefined =>
  subjectaltname.split(" ").includes(host) ? undefined : new Error(`not for ${host}`);

function check(host: string, certificate: PeerCertificate, ...argv: string[]): string | undefined {
  const command = readNodeConfig(argv, {}, createLogger("fatal"), () => undefined);
  if (command.type !== "run") throw new Error(command.type);
  const options = withDiscoveryDomain(
    () => ({ rejectUnauthorized: true, checkServerIdentity }),
    command.config,
  )();
  expect(options.rejectUnauthorized).toBe(true);
  return options.checkServerIdentity?.(host, certificate)?.message;
}

const SRV = "--discovery-srv=d.test";

test("with --discovery-srv, a peer's certificate may name its host or the discovery domain", () => {
  expect(check("a.d.test", fakeCertificate("a.d.test"), SRV)).toBeUndefined();
  expect(check("a.d.test", fakeCertificate("d.test"), SRV)).toBeUndefined();
  expect(check("a.d.test", fakeCertificate("b.d.test"), SRV)).toBe("not for a.d.test");
});

test("with the system's CAs, a forged SRV target outside the domain cannot use a certificate of its own", () => {
  expect(check("evil.test", fakeCertificate("evil.test"), SRV)).toBe("not for d.test");
  expect(check("other.test", fakeCertificate("d.test"), SRV)).toBeUndefined();
});

test("a short domain does not admit the hosts of a top-level domain with the same name", () => {
  expect(check("evil.dev", fakeCertificate("evil.dev"), "--discovery-srv=dev")).toBe("not for dev");
  expect(check("a.dev.d.test", fakeCertificate("dev"), "--discovery-srv=dev")).toBeUndefined();
  expect(check("a.lab", fakeCertificate("a.lab"), "--discovery-srv=lab.")).toBeUndefined();
});

test.each([
  ["without --discovery-srv", []],
  ["with --peer-trusted-ca-file", [SRV, "--peer-trusted-ca-file=ca"]],
])("%s, a peer's certificate must name its host", (_when, argv) => {
  expect(check("a.d.test", fakeCertificate("a.d.test"), ...argv)).toBeUndefined();
  expect(check("a.d.test", fakeCertificate("d.test"), ...argv)).toBe("not for a.d.test");
});
