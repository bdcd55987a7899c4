import { createPrivateKey, X509Certificate } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import type { ProtectionLevel } from "#discovery-api/signed/protection.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { KEY } from "#test/unit/agent/api/test-port.ts";
import { makeMember } from "#test/unit/agent/rules/builders.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { openAgent } from "../support/open-agent.ts";

interface Secret {
  readonly type: string;
  readonly metadata: object;
  readonly data: Readonly<Record<"ca.crt" | "tls.crt" | "tls.key", string>>;
}

function issue(dir: string, ...flags: string[]) {
  return runHere([
    "credentials",
    `--join-url=${formatJoinUrl("http://127.0.0.1:1", KEY)}`,
    ...(dir === "" ? [] : [`--dir=${dir}`]),
    ...flags,
  ]);
}

/** Returns the flag that names a machine whose cluster has a voter with these URLs, and a learner. */
async function openCluster(client: ProtectionLevel, ...clientUrls: string[]): Promise<string> {
  const members = [
    makeMember(1, { clientUrls }),
    makeMember(2, { clientUrls: ["https://b:1"], isLearner: true }),
  ];
  const { dataDir } = await openAgent({
    member: { role: "leader", cluster: { clusterId: "c1", members } },
    protection: { peer: "derived", client },
  });
  return `--data-dir=${dataDir}`;
}

test("credentials follows --name, --validity and --rekey, even while the discovery service is down", async () => {
  const dir = createTemporaryFolder();
  const read = () => new X509Certificate(readFileSync(join(dir, "cert.pem")));
  await issue(dir, "--name=app", "--validity=3d");
  const { subject, validToDate, serialNumber } = read();
  expect(subject).toContain("CN=app");
  expect((Number(validToDate) - Date.now()) / 86_400_000).toBeCloseTo(3, 1);
  expect((await issue(dir)).code, "a renewal that forgets the name").not.toBe(0);
  await issue(dir, "--name=app");
  expect(read().serialNumber).toBe(serialNumber);
  const { stderr } = await issue(dir, "--name=app", "--rekey");
  expect(read().serialNumber).not.toBe(serialNumber);
  expect(BigInt(`0x${/add (\w+) to QUORATE_REVOKED/.exec(stderr)?.[1]}`)).toBe(BigInt(`0x${serialNumber}`));
});

test("credentials prints its files and the voters' URLs that have TLS", async () => {
  const dir = createTemporaryFolder();
  const { stdout } = await issue(
    dir,
    "--format=json",
    await openCluster("derived", "http://a:1", "https://a:2"),
  );
  expect(JSON.parse(stdout)).toEqual({
    ETCDCTL_ENDPOINTS: "https://a:2",
    ETCDCTL_CACERT: join(dir, "ca.pem"),
    ETCDCTL_CERT: join(dir, "cert.pem"),
    ETCDCTL_KEY: join(dir, "key.pem"),
  });
});

test.for([
  ["serves its clients in plain text", "http://a:1"],
  ["has its own certificates", "https://a:1"],
] as const)("credentials writes nothing if the cluster %s", async ([reason, url]) => {
  const dir = createTemporaryFolder();
  expect((await issue(dir, await openCluster("own-ca", url))).stderr).toContain(reason);
  expect(readdirSync(dir)).toEqual([]);
});

test.for([
  [64, 0],
  [65, 2],
] as const)("credentials with a name of %i characters exits with %i", async ([length, code]) => {
  expect(await issue(createTemporaryFolder(), `--name=${"a".repeat(length)}`)).toMatchObject({ code });
});

test("credentials issues a certificate if the members also have a plain client port", async () => {
  const cluster = await openCluster("plain", "https://a:1");
  expect(await issue(createTemporaryFolder(), cluster)).toMatchObject({ code: 0 });
});

test("credentials --format secret prints a TLS Secret whose annotations describe its certificate", async () => {
  const print = async (...flags: string[]) =>
    parse((await issue("", "--format=secret", ...flags)).stdout) as Secret;
  const { type, metadata, data } = await print("--name=app", "--validity=3d");
  const certificate = new X509Certificate(atob(data["tls.crt"]));
  expect(type).toBe("kubernetes.io/tls");
  expect(certificate.subject).toContain("CN=app");
  expect(certificate.verify(new X509Certificate(atob(data["ca.crt"])).publicKey)).toBe(true);
  expect(certificate.checkPrivateKey(createPrivateKey(atob(data["tls.key"])))).toBe(true);
  expect(metadata).toEqual({
    name: "app-etcd",
    annotations: {
      "quorate/serial": certificate.serialNumber.toLowerCase(),
      "quorate/expires": certificate.validToDate.toISOString().replace(".000", ""),
    },
  });
  expect((await print("--secret-name=123")).metadata).toMatchObject({ name: "123" });
});

test.for([
  ["--format=secret --name=app --dir=/dev/null/tls", "leave out --dir"],
  ["--format=secret --name=App@example", "set --secret-name"],
  ["--format=secret", "set --secret-name"],
  [`--format=secret --secret-name=${"a".repeat(254)}`, "cannot name a Kubernetes Secret"],
  ["--secret-name=app --dir=/dev/null/tls", "needs --format secret"],
] as const)("credentials rejects %s", async ([flags, reason]) => {
  const { code, stdout, stderr } = await issue("", ...flags.split(" "));
  expect(stderr).toContain(reason);
  expect({ code, stdout }).toEqual({ code: 2, stdout: "" });
});
