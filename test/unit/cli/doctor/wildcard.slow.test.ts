import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { tryWildcard } from "#cli/doctor/dry-run/wildcard.ts";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { makeAuthority } from "#test/support/certificates.ts";

test.for([
  ["DNS:*.a.test", "127.0.0.1", "--peer-client-cert-auth", ["error"]],
  ["DNS:*.a.test", "member.invalid", "--peer-client-cert-auth", ["unchecked"]],
  ["DNS:*.a.test,IP:127.0.0.1", "127.0.0.1", "--peer-client-cert-auth", []],
  ["DNS:*.a.test,DNS:localhost", "127.0.0.1", "--peer-client-cert-auth", []],
  ["DNS:*.a.test", "127.0.0.1", "--peer-client-cert-auth=false", []],
] as const)(
  "a peer certificate for %s at %s without a PTR record, with %s, gives %j",
  async ([names, host, flag, severities]) => {
    const { certFile: file } = makeAuthority().issue("member", 1, names);
    const certificate = new X509Certificate(readFileSync(file));
    const read = readNodeConfig(
      [`--initial-advertise-peer-urls=https://${host}:2380`, flag],
      {},
      silentLogger,
    );
    if (read.type !== "run") throw new Error("the flags were not read");
    const findings = await tryWildcard(
      [{ side: "peer", file, certificate, authorities: undefined }],
      read.config,
    );
    expect(findings.map(({ severity }) => severity)).toEqual(severities);
  },
);
