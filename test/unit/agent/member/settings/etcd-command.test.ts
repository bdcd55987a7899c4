import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { EtcdCommand, NO_QUOTA } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { type JoinCommand, readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { formatJoinUrl, toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const TOKEN_URL = "http://service/token";
const STATE = { "initial-cluster-state": "existing" };

const command = (line: string, environment = {}, discovery = TOKEN_URL): EtcdCommand =>
  new EtcdCommand({ argv: line.split(" "), environment }, { discovery });

const JOIN_URL = formatJoinUrl("http://service", new TokenKey());

function readJoin(etcd: EtcdCommand, ...flags: string[]): JoinCommand {
  return readJoinCommand(parseFlags(JOIN_FLAGS, flags, {}), etcd, {});
}

test("join reads etcd's settings from flags and variables, skipping unknown flags", () => {
  const { config } = command("etcd --new-switch -name a --max-learners 2 --v2-deprecation=new", {
    ETCD_DATA_DIR: "/d",
  });
  expect(config).toMatchObject({ name: "a", dataDir: "/d", discovery: TOKEN_URL });
});

test("the proxy of join gets the settings for web pages", () => {
  const { config } = command("etcd --cors http://a:1 --host-whitelist a,b");
  expect(config).toMatchObject({ cors: ["http://a:1"], hostWhitelist: ["a", "b"] });
});

test("etcd gets no discovery settings, and no flag that shadows a variable", () => {
  const etcd = command(
    "etcd --discovery-fallback proxy --initial-cluster-state new --name a",
    { ETCD_DISCOVERY: TOKEN_URL, HOME: "/" },
    "",
  );
  expect([etcd.config.discovery, readJoin(etcd).fallsBackToProxy]).toEqual([TOKEN_URL, true]);
  expect(etcd.withSettings(STATE, "")).toEqual({
    argv: ["etcd", "--name", "a"],
    environment: { HOME: "/", ETCD_INITIAL_CLUSTER_STATE: "existing" },
  });
  expect(etcd.toRestartLaunch("").environment).toEqual({ HOME: "/" });
});

test("join prefers etcd's configuration file to flags, and changes only a copy of it", () => {
  const folder = createTemporaryFolder();
  const file = join(folder, "etcd.yaml");
  const copy = join(folder, "etcd-settings.yaml");
  const kept = 'name: "no"\nfuture-setting: 9223372036854775807\n';
  writeFileSync(file, `${kept}Initial-Cluster-State: new\ndiscovery: http://old/token\n`);
  const etcd = command("etcd --name a", { ETCD_CONFIG_FILE: file });
  expect(etcd.config).toMatchObject({ name: "no", discovery: TOKEN_URL });
  expect(etcd.withSettings(STATE, folder)).toEqual({
    argv: ["etcd", "--name", "a", `--config-file=${copy}`],
    environment: {},
  });
  expect(readFileSync(copy, "utf8")).toBe(`${kept}initial-cluster-state: existing\n`);
});

test.for([
  ["--initial-cluster a=http://a:1", "multiple discovery or bootstrap flags"],
  ["--version", "would not start with --version"],
  ["--config-file /missing", "no such file"],
])("join rejects the etcd flags %s", ([flags, message]) => {
  expect(() => command(`etcd ${flags}`)).toThrow(message);
});

test("join passes unknown arguments to etcd unchanged", async () => {
  const word = fc
    .tuple(fc.constantFrom("x", "-x", "--x", "--x=", "---"), fc.string())
    .map((parts) => parts.join(""));
  await fc.assert(
    fc.property(fc.array(word), (argv) => {
      expect(
        new EtcdCommand({ argv, environment: {} }, { discovery: TOKEN_URL }).toRestartLaunch("").argv,
      ).toEqual(argv);
    }),
  );
});

test("with a join URL, join ignores how an adopted cluster began", () => {
  const etcd = command("etcd --initial-cluster a=http://a:1", { ETCD_DISCOVERY_SRV: "old" }, JOIN_URL);
  expect(etcd.config).toMatchObject({ discovery: toPageUrl(JOIN_URL), discoverySrv: "" });
  expect(etcd.discovery.text).toBe(JOIN_URL);
});

test.for([
  ["etcd", TOKEN_URL],
  [`etcd --discovery ${TOKEN_URL}`, ""],
  ["etcd --discovery-srv example.com", ""],
  ["etcd --discovery-token t --discovery-endpoints http://service:1", ""],
] as const)(
  "`%s` under --discovery %j ignores an inherited join URL, and does not pass it on",
  ([line, flag]) => {
    const etcd = command(line, { QUORATE_JOIN_URL: JOIN_URL }, flag);
    expect(readJoin(etcd).hasJoinUrl).toBe(false);
    expect(etcd.toRestartLaunch("")).toEqual({ argv: ["etcd"], environment: {} });
  },
);

test("a member inherits neither the bucket's key nor the agent's password", () => {
  const secrets = {
    AWS_SECRET_ACCESS_KEY: "k",
    AWS_SESSION_TOKEN: "t",
    RCLONE_CONFIG_AZURE_KEY: "k",
    ETCDCTL_USER: "root:p",
    ETCDCTL_PASSWORD: "p",
  };
  const etcd = command("etcd", { ...secrets, QUORATE_JOIN_URL: JOIN_URL, GOGC: "50" }, "");
  for (const launch of [etcd.toRestartLaunch(""), etcd.withSettings({}, "")])
    expect(launch.environment).toEqual({ GOGC: "50" });
});

test("QUORATE_JOIN_URL beats the variables that an adopted cluster began with, and --secret-file beats both", () => {
  const variables = { QUORATE_JOIN_URL: JOIN_URL, ETCD_DISCOVERY: TOKEN_URL };
  expect(readJoin(command("etcd", variables, "")).settings.token.joinUrl).toBe(JOIN_URL);
  const { token } = readJoin(command("etcd --secret-file /url", variables, "")).settings;
  expect(token).toMatchObject({ joinUrl: undefined, secretFile: "/url" });
});

test("a lifted quota replaces the operator's flag, and is a number in a configuration file", () => {
  expect(command("etcd --quota-backend-bytes 5000", {}).toRestartLaunch("", NO_QUOTA)).toEqual({
    argv: ["etcd"],
    environment: { ETCD_QUOTA_BACKEND_BYTES: "-1" },
  });
  const folder = createTemporaryFolder();
  const file = join(folder, "etcd.yaml");
  writeFileSync(file, "quota-backend-bytes: 5000\n");
  command(`etcd --config-file ${file}`, {}).toRestartLaunch(folder, NO_QUOTA);
  expect(readFileSync(join(folder, "etcd-settings.yaml"), "utf8")).toBe("quota-backend-bytes: -1\n");
});

test("a restart keeps a file's secret from etcd even if the data directory cannot be written", () => {
  const folder = createTemporaryFolder();
  vi.stubEnv("TMPDIR", folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  const file = join(folder, "etcd.yaml");
  writeFileSync(file, `name: a\ndiscovery: ${JOIN_URL}\n`);
  const etcd = command(`etcd --config-file ${file}`, {}, "");
  const restart = (): string => etcd.toRestartLaunch(join(folder, "missing")).argv[1]?.split("=")[1] ?? "";
  expect(readFileSync(restart(), "utf8")).toBe("name: a\n");
  // A member on a full disk is started again and again, and each start must not leave a folder behind.
  restart();
  expect(readdirSync(folder)).toHaveLength(2);
  vi.stubEnv("TMPDIR", join(folder, "missing"));
  expect(restart).toThrow("cannot write to data directory");
});

test("join also finds its flags among the member's settings, and passes none of them on", () => {
  const variables = {
    ETCD_JOIN_ONLY: "true",
    ETCD_BACKUP_TO: "/b",
    QUORATE_DISCOVERY: JOIN_URL,
    QUORATE_JOIN_URL: "damaged",
    QUORATE_PREVIOUS_JOIN_URL: "damaged",
    ANY_NAME: JOIN_URL,
  };
  const etcd = command("quorate node --rejoin --replace-after 7s --backup-keep=2", variables, JOIN_URL);
  expect(readJoin(etcd, "--backup-keep=24").settings).toMatchObject({
    policy: { joinOnly: true, rejoin: true, replaceAfterMs: 7000 },
    backup: { to: "/b", keep: 24 },
    agentPort: undefined,
  });
  expect(etcd.toRestartLaunch("")).toEqual({ argv: ["quorate", "node"], environment: {} });
});

test.for([
  [2379, "--listen-client-urls"],
  [2380, "--listen-peer-urls"],
  [2381, "--listen-metrics-urls"],
  [2384, "--agent-port"],
] as const)("--listen-status cannot take port %i away from %s", ([port, flag]) => {
  const etcd = command("etcd --listen-metrics-urls http://127.0.0.1:2381", {}, JOIN_URL);
  expect(() => readJoin(etcd, `--listen-status=:${port}`)).toThrow(`the same port as ${flag}`);
});

test("an agent's settings survive JSON, even without a quota", () => {
  const etcd = command("etcd --quota-backend-bytes=-1 --tls-min-version TLS1.3", {}, JOIN_URL);
  const { settings } = readJoin(etcd, "--agent-port=2384");
  expect(settings).toMatchObject({
    agentPort: 2384,
    member: { quotaBytes: Number.MAX_SAFE_INTEGER, tlsMinVersion: "TLSv1.3" },
  });
  expect(JSON.parse(JSON.stringify(settings))).toEqual(settings);
});

test("with a join URL, etcd gets --force-new-cluster from neither a flag, a variable nor a file", () => {
  const folder = createTemporaryFolder();
  const signed = JOIN_URL;
  const forced = { ETCD_FORCE_NEW_CLUSTER: "true" };
  const file = join(folder, "etcd.yaml");
  const plain = { argv: ["etcd"], environment: {} };
  expect(command("etcd --force-new-cluster", {}, signed).toRestartLaunch(folder)).toEqual(plain);
  expect(command("etcd", forced, signed).toRestartLaunch(folder)).toEqual(plain);
  writeFileSync(file, "name: a\nforce-new-cluster: true\n");
  command(`etcd --config-file ${file}`, {}, signed).toRestartLaunch(folder);
  expect(readFileSync(join(folder, "etcd-settings.yaml"), "utf8")).toBe("name: a\n");
  expect(command("etcd", forced).toRestartLaunch(folder).environment).toEqual(forced);
});

test("a file may tell a machine to wait, and etcd never sees that value", () => {
  const folder = createTemporaryFolder();
  const file = join(folder, "etcd.yaml");
  writeFileSync(file, "name: a\ndiscovery-fallback: wait\n");
  const { values } = parseFlags(JOIN_FLAGS, ["--join-url", JOIN_URL], {});
  const etcd = command(`etcd --config-file ${file}`, {}, values.joinUrl);
  expect(readJoin(etcd).settings.policy.isSpare).toBe(true);
  const [, flag = ""] = etcd.toRestartLaunch(folder).argv;
  expect(readFileSync(flag.replace("--config-file=", ""), "utf8")).toBe("name: a\n");
});

test("join rejects a watchdog that is too short for a busy member", () => {
  expect(() => readJoin(command("etcd"), "--watchdog=2999ms")).toThrow("--watchdog 2.999s would kill");
  expect(readJoin(command("etcd"), "--watchdog=3s").watchdogMs).toBe(3000);
});

test.for([
  ["--join-only", { joinOnly: true }],
  ["--rejoin", { rejoin: true }],
  ["--discovery-fallback=wait", { isSpare: true }],
  ["--discovery-fallback=proxy", {}],
  ["--backup-to=/b", { takesBackups: true }],
  ["--backup-to=none", { declinesBackups: true }],
  ["--manage-space=false", { managesSpace: false }],
  ["--maintenance-window=2:00-4:00", { maintenanceWindow: { text: "2:00-4:00", start: 120, end: 240 } }],
  ["--exit-to-restart", { exitsToRestart: true }],
] as const)("join %s changes only %j in the agent's policy", ([flag, change]) => {
  const etcd = command("etcd --quota-backend-bytes=5000", {}, JOIN_URL);
  expect(readJoin(etcd, flag).settings.policy).toEqual({
    joinOnly: false,
    rejoin: false,
    isSpare: false,
    isProxy: false,
    replaceAfterMs: 300_000,
    takesBackups: false,
    declinesBackups: false,
    managesSpace: true,
    exitsToRestart: false,
    quotaBytes: 5000,
    ...change,
  });
});

test.for([
  [
    "--backup-interval=2m --backup-piece-interval=3s",
    { backup: { intervalMs: 120_000, pieceIntervalMs: 3000 } },
  ],
  ["--backup-to=none --backup-piece-interval=off", { backup: { to: "", pieceIntervalMs: 0 } }],
  ["--discovery-cacert=a", { token: { tls: { caFile: "a" }, proxy: "http://proxy:1" } }],
  ["--discovery-cert=b --discovery-key=c", { token: { tls: { certFile: "b", keyFile: "c" } } }],
  ["--cacert=a --cert=b --key=c", { credentials: { cacert: "a", cert: "b", key: "c" } }],
  ["--user=a --password=b", { credentials: { user: "a", password: "b" } }],
  ["--insecure-transport", { credentials: { insecureTransport: true, insecureSkipTlsVerify: false } }],
  ["--insecure-skip-tls-verify", { credentials: { insecureTransport: false, insecureSkipTlsVerify: true } }],
  ["--name-server=10.0.0.1:54", { nameServers: [{ host: "10.0.0.1", port: 54 }] }],
] as const)("join %s gives the agent the settings %j", ([flags, expected]) => {
  const etcd = command("etcd --discovery-proxy=http://proxy:1", {}, JOIN_URL);
  expect(readJoin(etcd, ...flags.split(" ")).settings).toMatchObject(expected);
});

test.for([
  "--address=eth0",
  "--join-only",
  "--rejoin",
  "--agent-port=2384",
  "--listen-status=:2385",
  "--tls-san=a",
  "--revoked=a",
  "--maintenance-window=2:00-4:00",
])("with an open token, join rejects %s instead of ignoring it", (flag) => {
  expect(() => readJoin(command("etcd"), flag)).toThrow(`${flag.split("=")[0]} needs a join URL`);
});

test("with SRV records, the agent knows which cluster the member would found or join", () => {
  const argv = ["etcd", "--discovery-srv=example.com", "--initial-cluster-state=existing"];
  const { config } = new EtcdCommand({ argv, environment: { ETCD_INITIAL_CLUSTER_TOKEN: "blue" } }, {});
  expect(config).toMatchObject({ initialClusterState: "existing", initialClusterToken: "blue" });
});
