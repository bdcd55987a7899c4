import { expect, test } from "vitest";
import type { DiscoveryV3Config } from "#discovery-api/client/v3/config.ts";
import { readNodeFile } from "#etcd-core/config/node-file.ts";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { silentLogger } from "#lib/log/logger.ts";

function read(
  text: string,
  environment: Readonly<Record<string, string>> = {},
): DiscoveryV3Config | undefined {
  const command = readNodeConfig(
    text === "" ? [] : text.split(" "),
    environment,
    silentLogger,
    () => undefined,
  );
  if (command.type !== "run") throw new Error("not a node");
  return command.config.discoveryV3;
}

const BOTH = "--discovery-token=T --discovery-endpoints=http://h:1";

test("v3 discovery is not configured without --discovery-token", () => {
  expect(read("")).toBeUndefined();
});

test("v3 discovery has etcd 3.6's defaults, whether set with flags or environment variables", () => {
  const expected = {
    token: "T",
    endpoints: ["a:1", "http://h:1"],
    dialTimeoutMs: 2000,
    requestTimeoutMs: 5000,
    keepaliveTimeMs: 2000,
    keepaliveTimeoutMs: 6000,
    useTls: false,
    insecureSkipTlsVerify: false,
    certFile: "",
    keyFile: "",
    caFile: "",
    serverName: "",
    user: "",
    password: "",
  };
  expect(read("--discovery-token=T --discovery-endpoints=http://h:1,a:1,a:1")).toEqual(expected);
  const variables = { ETCD_DISCOVERY_TOKEN: "T", ETCD_DISCOVERY_ENDPOINTS: "http://h:1,a:1" };
  expect(read("", variables)).toEqual(expected);
});

test("the default of --initial-cluster does not conflict with v3 discovery", () => {
  const command = readNodeConfig(BOTH.split(" "), {}, silentLogger, () => undefined);
  expect(command).toMatchObject({ config: { initialCluster: "" } });
});

test.each([
  ["--discovery-insecure-transport=false", { useTls: true }],
  ["--discovery-cacert=ca.pem", { useTls: true, caFile: "ca.pem" }],
  ["--discovery-cert=c --discovery-key=k", { useTls: true, certFile: "c", keyFile: "k" }],
  ["--discovery-insecure-skip-tls-verify", { insecureSkipTlsVerify: true, useTls: false }],
  ["--discovery-user=u:p", { user: "", password: "" }],
  ["--discovery-user=u:p --discovery-password=x", { user: "u:p", password: "x" }],
  [
    "--discovery-dial-timeout=1s --discovery-request-timeout=1m",
    { dialTimeoutMs: 1000, requestTimeoutMs: 60_000 },
  ],
  [
    "--discovery-keepalive-time=9s --discovery-keepalive-timeout=1s",
    { keepaliveTimeMs: 9000, keepaliveTimeoutMs: 1000 },
  ],
])("v3 discovery interprets %s", (flags, expected) => {
  expect(read(`${BOTH} ${flags}`)).toMatchObject(expected);
});

test.each([
  ["--discovery-token=T", "both --discovery-token and --discovery-endpoints must be set"],
  ["--discovery-endpoints=http://h:1", "both --discovery-token and --discovery-endpoints must be set"],
  [
    "--discovery-token=T --discovery-endpoints=a:1,,b:1",
    "--discovery-endpoints must not contain empty endpoints",
  ],
  [`${BOTH} --discovery=http://x/y`, "multiple discovery or bootstrap flags are set"],
  [`${BOTH} --discovery-srv=example.com`, "multiple discovery or bootstrap flags are set"],
  [`${BOTH} --initial-cluster=a=http://h:1`, "multiple discovery or bootstrap flags are set"],
  [`${BOTH} --discovery-proxy=http://p:1`, "both v2 discovery settings (discovery, discovery-proxy) and v3"],
  [`${BOTH} --proxy=on`, "--proxy cannot be used with --discovery-token"],
  [`${BOTH} --discovery-cert=c`, "--discovery-cert and --discovery-key must be set together"],
])("v3 discovery rejects %s", (flags, message) => {
  expect(() => read(flags)).toThrow(message);
});

test("the config file's discovery-config section is read with etcd 3.6's nested keys", () => {
  const { given, fileOnly, notes } = readNodeFile(`
discovery-config:
  token: T
  client:
    endpoints: [http://h:1]
    dial-timeout: 1000000000
    secure: { cert: c, key: k, cacert: ca, server-name: name.x, insecure-transport: false, insecure-skip-tls-verify: true }
    auth: { username: u, password: p }
    max-recv-bytes: 7
`);
  expect(Object.fromEntries(given)).toEqual({
    "discovery-token": "T",
    "discovery-endpoints": ["http://h:1"],
    "discovery-dial-timeout": 1000,
    "discovery-cert": "c",
    "discovery-key": "k",
    "discovery-cacert": "ca",
    "discovery-insecure-transport": false,
    "discovery-insecure-skip-tls-verify": true,
    "discovery-user": "u",
    "discovery-password": "p",
  });
  expect(fileOnly.discoveryServerName).toBe("name.x");
  expect(notes.map(({ fields }) => fields?.["key"])).toEqual(["discovery-config.client.max-recv-bytes"]);
  expect(() => readNodeFile("discovery-config: { client: { endpoints: 7 } }")).toThrow(
    "cannot unmarshal number 7 into discovery-config.client.endpoints",
  );
});
