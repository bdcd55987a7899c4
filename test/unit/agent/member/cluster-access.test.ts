import { writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { rootCertificates, TLSSocket } from "node:tls";
import { expect, test } from "vitest";
import {
  type ClusterAccess,
  openClusterAccess,
  readEtcdctlCredentials,
} from "#agent/member/cluster-access.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const HTTPS = "--initial-advertise-peer-urls=https://10.0.0.1:2380";

function access(environment: Record<string, string>, ...flags: string[]): ClusterAccess {
  return openClusterAccess(
    buildNodeConfig(...flags),
    readEtcdctlCredentials({ ETCDCTL_USER: "root:se:cret", ...environment }),
  );
}

test.for<[string, Record<string, string>, string[]]>([
  ["plain HTTP", {}, []],
  ["only the system's CAs", {}, [HTTPS]],
  ["self-signed peers", {}, [HTTPS, "--peer-auto-tls", "--peer-trusted-ca-file=ca"]],
])("a password is rejected with %s", ([, environment, flags]) => {
  expect(() => access(environment, ...flags)).toThrow(
    /^the password of "root" would go to any machine(?!.*cret)/,
  );
});

test("a password is sent only over HTTPS that is verified against the given CA", () => {
  const ca = join(createTemporaryFolder(), "ca.pem");
  writeFileSync(ca, rootCertificates[0] ?? "");
  expect(["http://a:1", "https://a:1"].filter(access({ ETCDCTL_CACERT: ca }).allowsClient)).toEqual([
    "https://a:1",
  ]);
  expect(() => access({ ETCDCTL_CACERT: ca, ETCDCTL_INSECURE_SKIP_TLS_VERIFY: "true" })).toThrow(
    "would go to any machine",
  );
});

test("ETCDCTL_INSECURE_TRANSPORT allows a password over plain HTTP", () => {
  const { user, allowsClient } = access({ ETCDCTL_INSECURE_TRANSPORT: "true" });
  expect(user).toEqual({ name: "root", password: "se:cret" });
  expect(allowsClient("http://10.0.0.2:2379")).toBe(true);
});

test("a user without a password is rejected, because a service cannot prompt", () => {
  expect(() => access({ ETCDCTL_USER: "root" })).toThrow("set ETCDCTL_PASSWORD");
});

test("the agent shows its peers --peer-client-cert-file, or else --peer-cert-file", () => {
  const { issue } = makeAuthority();
  const server = issue("server");
  const client = issue("client");
  const readSubject = (...flags: string[]): string | undefined => {
    const { peerTls } = access({ ETCDCTL_USER: "" }, HTTPS, ...flags);
    const socket = new TLSSocket(new Socket(), peerTls.options());
    const subject = socket.getX509Certificate()?.subject;
    socket.destroy();
    return subject;
  };
  const serverFlags = [`--peer-cert-file=${server.certFile}`, `--peer-key-file=${server.keyFile}`];
  const clientFlags = [
    `--peer-client-cert-file=${client.certFile}`,
    `--peer-client-key-file=${client.keyFile}`,
  ];
  expect(readSubject(...serverFlags)).toBe("CN=server");
  expect(readSubject(...serverFlags, ...clientFlags)).toBe("CN=client");
});
