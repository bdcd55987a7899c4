/** The settings that `quorate restart` applies: how they are parsed, reported and passed on. */
import { mkdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { type JoinCommand, readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { writeRevocationFile } from "#agent/tls/revocation-file.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { type Environment, parseFlags } from "#lib/flags/parse.ts";
import { parseRevokedSerials } from "#net/pki/parse-revocations.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const JOIN_URL = formatJoinUrl("http://service", new TokenKey());

function read(variables: Environment, file?: string, args: readonly string[] = []): JoinCommand {
  const environment = { QUORATE_JOIN_URL: JOIN_URL, ...variables };
  const flags = parseFlags(JOIN_FLAGS, args, environment);
  const launch = { argv: file === undefined ? ["etcd"] : ["etcd", "--config-file=f"], environment };
  return readJoinCommand(flags, new EtcdCommand(launch, flags.values, () => file ?? ""), environment);
}

test("a machine reports the shared settings that differ from their defaults, from variables or from a file", () => {
  expect(read({}).settings.shared).toEqual({});
  const variables = {
    ETCD_QUOTA_BACKEND_BYTES: "8589934592",
    ETCD_HEARTBEAT_INTERVAL: "100",
    ETCD_PRE_VOTE: "0",
    QUORATE_REPLACE_AFTER: "900s",
    QUORATE_BACKUP_TO: "/mnt/infra1",
    QUORATE_REVOKED: "0B:0C, a",
  };
  expect(read(variables).settings.shared).toEqual({
    "--quota-backend-bytes": "8589934592",
    "--pre-vote": "false",
    "--replace-after": "15m",
    "--backup-to": "a directory",
    "--revoked": "a,b0c",
  });
  expect(read({}, "name: a\nsnapshot-count: 5").settings.shared).toEqual({ "--snapshot-count": "5" });
});

test("a machine reports no name, path, URL or secret, not even one that stands in the wrong place", () => {
  const names = ["NAME", "DATA_DIR", "AUTH_TOKEN", "DISCOVERY_PASSWORD", "ROOT_PASSWORD", "MAX_TXN_OPS"];
  const variables = { ETCDCTL_PASSWORD: "hunter2", AWS_SECRET_ACCESS_KEY: "hunter2" };
  const { shared } = read({
    ...variables,
    ...Object.fromEntries(names.map((name) => [`ETCD_${name}`, "hunter2"])),
  }).settings;
  expect(shared).toEqual({ "--max-txn-ops": "an invalid value" });
});

test("an invalid quota is left for the member to reject, but only on a machine with data", () => {
  const dataDir = createTemporaryFolder();
  const quota = { ETCD_QUOTA_BACKEND_BYTES: "8G" };
  const withVariable = (): JoinCommand => read({ ...quota, ETCD_DATA_DIR: dataDir });
  const withFlag = (): JoinCommand => read(quota, undefined, [`--data-dir=${dataDir}`]);
  for (const start of [withVariable, withFlag]) expect(start).toThrow("8G");
  mkdirSync(join(dataDir, "member/snap"), { recursive: true });
  for (const start of [withVariable, withFlag])
    expect(start().etcd.toRestartLaunch("").environment).toMatchObject(quota);
});

test("--tls-san takes names, wildcards and addresses", () => {
  const { extraHosts } = read({
    QUORATE_TLS_SAN: "Etcd.Example.com., *.example.com,10.0.1.100,[fd00::1]",
  }).settings;
  expect(extraHosts).toEqual(["etcd.example.com", "*.example.com", "10.0.1.100", "fd00::1"]);
});

test.for([
  ["QUORATE_TLS_SAN", "https://etcd.example.com", "without a scheme or a port"],
  ["QUORATE_TLS_SAN", "10.0.1.100:2379", "without a scheme or a port"],
  ["QUORATE_TLS_SAN", "10.0.1.300", "a host name or an IP address"],
  ["QUORATE_TLS_SAN", "bücher.example", "xn--bcher-kva.example"],
  ["QUORATE_REVOKED", "app", "serial numbers in hex"],
  ["QUORATE_REVOKED", "0", "serial numbers in hex"],
  ["QUORATE_MAINTENANCE_WINDOW", "nightly", "such as 02:00-04:00"],
] as const)("%s=%s is rejected with: %s", ([variable, value, message]) => {
  expect(() => read({ [variable]: value })).toThrow(message);
});

test("the revocation list has each serial number as a positive one, and is only written when it changes", async () => {
  const ETCD_DATA_DIR = createTemporaryFolder();
  const write = (QUORATE_REVOKED: string) =>
    writeRevocationFile(read({ ETCD_DATA_DIR, QUORATE_REVOKED }).settings);
  const path = await write("abc,ff01");
  const content = readFileSync(path);
  expect(parseRevokedSerials({ path, content })).toEqual(new Set([0xabcn, 0xff01n]));
  expect(content.toString("hex")).toContain("020300ff01");
  const { ino } = statSync(path);
  expect(statSync(await write("ff01,abc")).ino).toBe(ino);
  expect(parseRevokedSerials({ path, content: readFileSync(await write("1")) })).toEqual(new Set([1n]));
});
