/** The name, the address and the certificates that a machine chooses before its member starts. */
import { X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { completeSettings, pinToken } from "#agent/start/complete-settings.ts";
import { CertificateFiles } from "#agent/tls/certificate-files.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { EnvironmentError } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { KEY, storeMember } from "../backup/jobs/stored-machine.ts";
import { readJoin, SERVICE } from "../open-machine.ts";

const LOCAL = "--address=127.0.0.1";
const BOTH_SECRETS = { QUORATE_PREVIOUS_JOIN_URL: formatJoinUrl(SERVICE, new TokenKey()) };

beforeEach(() => {
  vi.spyOn(SignedToken.prototype, "readDomains").mockImplementation(function (this: SignedToken) {
    return Promise.resolve([this.key.token === KEY.token ? "new.test" : "old.test"]);
  });
});

async function prepare(dataDir: string, line: string, variables: Environment = {}) {
  const given = readJoin(`--data-dir=${dataDir} ${line}`, variables);
  const ended = new AbortController();
  const context = { logger: silentLogger, signal: ended.signal, isDry: line.includes("--dry-run") };
  const { command, issue } = await completeSettings(
    { ...given, settings: pinToken(given.settings) },
    context,
  );
  await issue().finally(() => ended.abort());
  return command.settings.member;
}

/** Returns the data directory of a member that has run while its secret was being replaced. */
async function runWithBothSecrets(): Promise<string> {
  const dataDir = createTemporaryFolder();
  await prepare(dataDir, `${LOCAL} --name=first --tls-san=balancer.test`, BOTH_SECRETS);
  mkdirSync(join(dataDir, "member/snap"), { recursive: true });
  return dataDir;
}

const readPem = (dataDir: string, name: string): string =>
  readFileSync(join(dataDir, `agent/tls/${name}.pem`), "utf8");

function listHosts(dataDir: string, name: string): string[] {
  const certificate = new X509Certificate(readPem(dataDir, name));
  return ["balancer.test", "new.test", "a.new.test", "old.test"].filter((host) =>
    certificate.checkHost(host),
  );
}

test("only the server certificate has --tls-san and the tokens' domains, and only the agent's names a user", async () => {
  const dataDir = await runWithBothSecrets();
  expect(listHosts(dataDir, "server")).toEqual(["balancer.test", "new.test", "a.new.test", "old.test"]);
  expect(listHosts(dataDir, "peer")).toEqual([]);
  const subjects = ["peer", "server", "root"].map(
    (name) => new X509Certificate(readPem(dataDir, name)).subject,
  );
  expect(subjects).toEqual(["O=quorate member", "O=quorate member", "CN=root"]);
});

test("a restart without the previous secret drops its CAs and its domain, and keeps the member's name", async () => {
  const dataDir = await runWithBothSecrets();
  const countCas = () =>
    ["peer-ca", "client-ca"].map((name) => readPem(dataDir, name).match(/BEGIN CERTIFICATE/g)?.length);
  expect(countCas()).toEqual([2, 2]);
  expect(await prepare(dataDir, LOCAL)).toMatchObject({ name: "first" });
  expect(countCas()).toEqual([1, 1]);
  expect(listHosts(dataDir, "server")).toEqual(["new.test", "a.new.test"]);
});

test("a member that cannot issue certificates starts with its last ones, unless they trust a removed secret", async () => {
  const dataDir = await runWithBothSecrets();
  await prepare(dataDir, LOCAL, { QUORATE_JOIN_URL: formatJoinUrl(SERVICE, KEY).slice(0, 50) });
  vi.spyOn(CertificateFiles.prototype, "write").mockRejectedValue(
    new EnvironmentError("data_dir", "disk full"),
  );
  await prepare(dataDir, LOCAL, BOTH_SECRETS);
  await expect(prepare(dataDir, LOCAL)).rejects.toThrow("disk full");
});

test("a member only listens on its --address", async () => {
  expect(await prepare(createTemporaryFolder(), LOCAL)).toMatchObject({
    listenPeerUrls: [{ text: "https://127.0.0.1:2380" }],
    listenClientUrls: [{ text: "https://127.0.0.1:2379" }],
  });
});

test("a dry run leaves the data directory empty, and removes its certificates", async () => {
  const dataDir = createTemporaryFolder();
  const { peerTls } = await prepare(dataDir, `${LOCAL} --dry-run`);
  expect([readdirSync(dataDir), existsSync(peerTls.certFile)]).toEqual([[], false]);
});

test("a member that has run without TLS keeps its plain URLs", async () => {
  const { location } = await storeMember({});
  expect((await prepare(location.dataDir, "")).advertisePeerUrls).toEqual(["http://localhost:2380"]);
});

test.for([
  `${LOCAL} -- etcd --listen-peer-urls=http://127.0.0.1:1`,
  "--tls-san=a -- etcd --listen-peer-urls=http://127.0.0.1:1",
  `--tls-san=a ${LOCAL} -- etcd --cert-file=a --key-file=b`,
])("`quorate join %s` is rejected, because its first flag would have no effect", async (line) => {
  await expect(prepare(createTemporaryFolder(), line)).rejects.toThrow(
    `${line.split("=")[0]} would have no effect`,
  );
});
