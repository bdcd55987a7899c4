import { expect, test } from "vitest";
import { applyDefaults, wantsDefaults } from "#agent/member/settings/default-settings.ts";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { type JoinCommand, readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { withOwnCredentials } from "#agent/tls/own-credentials.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { makeAuthority } from "#test/support/certificates.ts";

const JOIN_URL = formatJoinUrl("http://service", new TokenKey());

function read(line: string, environment = {}, file = "", own: readonly string[] = []): JoinCommand {
  const flags = parseFlags(JOIN_FLAGS, [`--join-url=${JOIN_URL}`, ...own], environment);
  const launch = { argv: `etcd ${line}`.trim().split(" "), environment };
  return readJoinCommand(flags, new EtcdCommand(launch, flags.values, () => file), environment);
}

function apply(...args: Parameters<typeof read>): JoinCommand {
  return applyDefaults(read(...args), { name: "host", address: "10.0.0.7", tlsFolder: "/tls" });
}

test.for([
  ["", true],
  ["--peer-auto-tls", true],
  ["--listen-peer-urls=https://0.0.0.0:1", true],
  ["--listen-peer-urls=https://0.0.0.0:1 --peer-auto-tls", false],
  ["--listen-peer-urls=https://0.0.0.0:1 --peer-cert-file=a --peer-key-file=b", false],
  ["--listen-peer-urls=http://0.0.0.0:1 --initial-advertise-peer-urls=https://a:1", false],
] as const)("whether the defaults apply to `etcd %s` is %s", ([line, expected]) => {
  expect(wantsDefaults(read(line).etcd)).toBe(expected);
});

test.for([
  ["", "https://0.0.0.0:2379", "https://10.0.0.7:2379"],
  ["--initial-advertise-peer-urls=https://a.test:1", "https://0.0.0.0:2379", "https://a.test:2379"],
  ["--listen-peer-urls=https://[fd00::1]:1", "https://[fd00::1]:2379", "https://[fd00::1]:2379"],
  [
    "--listen-peer-urls=https://[fe80::1%25eth0]:1",
    "https://[fe80::1%25eth0]:2379",
    "https://[fe80::1%25eth0]:2379",
  ],
  ["--advertise-client-urls=https://a.test:1", "https://0.0.0.0:1", "https://a.test:1"],
  ["--advertise-client-urls=http://10.1.1.1:1", "http://10.1.1.1:1", "http://10.1.1.1:1"],
  [
    "--listen-client-urls=http://127.0.0.1:1,https://0.0.0.0:2",
    "http://127.0.0.1:1,https://0.0.0.0:2",
    "https://10.0.0.7:2",
  ],
] as const)("`etcd %s` serves clients on %s, and advertises %s", ([line, listening, advertised]) => {
  const { config } = apply(line);
  expect(config.listenClientUrls.map(({ text }) => text).join()).toBe(listening);
  expect(config.advertiseClientUrls).toEqual([advertised]);
});

test("the data directory does not depend on the host name, and etcd's own setting wins", () => {
  expect(apply("").config).toMatchObject({ name: "host", dataDir: "default.etcd" });
  expect(apply("", {}, "", ["--name=a"]).config).toMatchObject({ name: "a", dataDir: "a.etcd" });
  expect(apply("", { ETCD_DATA_DIR: "/old" }, "", ["--data-dir=/new"]).config.dataDir).toBe("/old");
  expect(apply("", { QUORATE_DATA_DIR: "/the-service" }).config.dataDir).toBe("default.etcd");
});

test.for([
  ["", "1h"],
  ["--auto-compaction-retention 0", undefined],
  ["--auto-compaction-mode=revision", undefined],
] as const)("`etcd %s` is given the retention %s", ([line, expected]) => {
  expect(apply(line).etcd.toRestartLaunch("").environment["ETCD_AUTO_COMPACTION_RETENTION"]).toBe(expected);
});

test.for([
  ["", { mode: "periodic", periodMs: 3_600_000 }],
  ["--auto-compaction-retention=8h", { mode: "periodic", periodMs: 8 * 3_600_000 }],
  ["--auto-compaction-retention=0", undefined],
  ["--auto-compaction-mode=revision --auto-compaction-retention=9", { mode: "revision", revisions: 9 }],
] as const)("the agent of `etcd %s` compacts with its member's retention, %j", ([line, expected]) => {
  expect(apply(line).settings.policy.retention).toEqual(expected);
});

test("a file's TLS section keeps its own certificate, while the other section is completed", () => {
  const file =
    "client-transport-security: {Cert-File: a, key-file: b}\npeer-transport-security: {cert-file: , allowed-hostname: [c]}";
  expect(apply("--config-file=f", { ETCD_NAME: "ignored" }, file).settings.member).toMatchObject({
    name: "host",
    derivedTls: { peer: true, client: false },
    clientTls: { certFile: "a", trustedCaFile: "" },
    peerTls: { certFile: "/tls/peer.pem", clientCertAuth: true, allowedHostnames: ["c"] },
  });
});

test("a CA without a certificate is rejected, because it would lock the agent out", () => {
  expect(() => apply("--trusted-ca-file=ca")).toThrow("--cert-file is not");
});

test("a proxy does not lend its certificate to a plain listener", () => {
  const line = "--discovery-fallback=proxy --listen-client-urls=http://0.0.0.0:1,https://0.0.0.0:2";
  expect(() => apply(line)).toThrow("use the cluster without a certificate");
  expect(() => apply(line)).toThrow("--proxy-lend-cert");
});

test("--proxy-lend-cert allows that, wherever it stands, and never reaches etcd", () => {
  const line = "--discovery-fallback=proxy --listen-client-urls=http://0.0.0.0:1,https://0.0.0.0:2";
  for (const { config, etcd } of [
    apply(`${line} --proxy-lend-cert`),
    apply(line, { ETCD_PROXY_LEND_CERT: "true" }),
    apply(line, { QUORATE_PROXY_LEND_CERT: "true" }),
    apply(line, {}, "", ["--proxy-lend-cert"]),
  ]) {
    expect(config.proxyLendsCert).toBe(true);
    expect(JSON.stringify(etcd.memberSettings)).not.toMatch(/proxy-lend|ETCD_PROXY_LEND/);
  }
});

test("the agent takes only those of etcd's files that fit, and its own flags win", () => {
  const { caFile, issue } = makeAuthority();
  const peer = issue("peer");
  const server = makeAuthority().issue("public");
  const line = `--trusted-ca-file=${caFile} --cert-file=${server.certFile} --key-file=${server.keyFile} --peer-cert-file=${peer.certFile} --peer-key-file=${peer.keyFile}`;
  expect(withOwnCredentials(read(line)).settings.credentials).toMatchObject({
    cacert: "",
    cert: peer.certFile,
  });
  expect(withOwnCredentials(read(line, { ETCDCTL_CERT: "own" })).settings.credentials.cert).toBe("own");
});
