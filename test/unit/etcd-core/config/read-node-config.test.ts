import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { NodeConfig, TlsFlags } from "#etcd-core/config/node-config.ts";
import { NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { buildNodeHelpGroups } from "#etcd-core/config/node-help.ts";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { describeFlags } from "#lib/flags/flags.ts";
import { createLogger } from "#lib/log/logger.ts";

interface Line {
  readonly level: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

function read(argv: readonly string[], environment: Record<string, string> = {}, host?: string) {
  const lines: Line[] = [];
  const log = createLogger("debug", (line) => lines.push(JSON.parse(line) as Line));
  const command = readNodeConfig(argv, environment, log, () => host);
  if (command.type !== "run") throw new Error(`it is ${command.type}`);
  return { config: command.config, lines, warnings: lines.filter(({ level }) => level === "warn") };
}

const config = (...argv: string[]): NodeConfig => read(argv).config;

function file(text: string): string {
  const path = join(mkdtempSync(join(tmpdir(), "config-")), "node.yaml");
  writeFileSync(path, text);
  return path;
}

test("without flags, a node has etcd's defaults", () => {
  const { config: found, warnings } = read([]);
  expect(found).toMatchObject({
    name: "default",
    dataDir: "default.etcd",
    snapshotCount: 100_000,
    snapshotCountSince36: 10_000,
    snapshotCatchUpEntries: 5000,
    maxSnapshots: 5,
    maxWals: 5,
    heartbeatMs: 100,
    electionMs: 1000,
    preVote: true,
    unsafeNoFsync: false,
    forceNewCluster: false,
    strictReconfigCheck: true,
    maxRequestBytes: 1_572_864,
    advertisePeerUrls: ["http://localhost:2380"],
    advertiseClientUrls: ["http://localhost:2379"],
    initialCluster: "default=http://localhost:2380",
    initialClusterState: "new",
    initialClusterToken: "etcd-cluster",
    discoveryFallback: "proxy",
    enableV2: false,
    uiWrite: false,
    v2Deprecation: "not-yet",
    cors: [],
    hostWhitelist: [],
    tlsMinVersion: "TLSv1.2",
    tlsMaxVersion: undefined,
    raftReadTimeoutMs: 5000,
    proxy: "off",
    proxyFailureWaitMs: 5000,
    logLevel: "info",
    logOutputs: ["stderr"],
  });
  expect(found.listenClientUrls).toEqual([
    { scheme: "http", host: "localhost", port: 2379, text: "http://localhost:2379" },
  ]);
  expect(warnings).toMatchObject([
    { msg: "'data-dir' was empty; using default", "data-dir": "default.etcd" },
  ]);
});

describe("derived settings", () => {
  test("the initial cluster follows the name and the advertised URLs", () => {
    const own = config("--name=a", "--initial-advertise-peer-urls=http://h:1,http://g:2");
    expect(own.initialCluster).toBe("a=http://g:2,a=http://h:1");
    expect(own.dataDir).toBe("a.etcd");
  });

  test("with the default name, the initial cluster ignores the advertised peer URLs", () => {
    expect(config("--initial-advertise-peer-urls=http://h:1").initialCluster).toBe(
      "default=http://localhost:2380",
    );
  });

  test.each(["--discovery=http://x/y", "--discovery-srv=example.com", "--discovery-srv-name=x"])(
    "%s clears the default initial cluster",
    (flag) => {
      expect(config("--name=a", flag).initialCluster).toBe("");
    },
  );

  test.for(["http://10.0.1.11", "http://[2001:db8::1]", "http://infra1.example.com"])(
    "a node that listens only on %s advertises its listen URLs",
    (origin) => {
      const listen = [`--listen-peer-urls=${origin}:12380`, `--listen-client-urls=${origin}:12379`];
      expect(config(...listen)).toMatchObject({
        advertisePeerUrls: [`${origin}:12380`],
        advertiseClientUrls: [`${origin}:12379`],
        initialCluster: `default=${origin}:12380`,
      });
      expect(config(...listen, "--name=a").initialCluster).toBe(`a=${origin}:12380`);
      expect(config(...listen, "--discovery=http://d/t").initialCluster).toBe("");
    },
  );

  test("advertised URLs and an initial cluster that are given win over the listen URLs", () => {
    const listen = "--listen-peer-urls=http://10.0.1.11:1";
    const advertised = { ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://localhost:2380" };
    expect(read([listen], advertised).config.advertisePeerUrls).toEqual(["http://localhost:2380"]);
    expect(config(listen, "--initial-cluster=a=http://h:1").initialCluster).toBe("a=http://h:1");
  });

  test.for([
    "http://0.0.0.0:1",
    "http://[::]:1",
    "http://[0::0]:1",
    "http://127.0.0.1:0",
    "http://10.0.1.11:1,http://127.0.0.1:1",
    "unix://socket:1",
  ])("a node does not guess what to advertise for %s", (urls) => {
    expect(config(`--listen-peer-urls=${urls}`).advertisePeerUrls).toEqual(["http://localhost:2380"]);
    expect(() => config(`--listen-client-urls=${urls}`)).toThrow("--advertise-client-urls is required");
  });

  test("the settings of real etcd never advertise the listen URLs", () => {
    const readAsEtcd = (flag: string) =>
      readNodeConfig(
        [flag],
        {},
        createLogger("error", () => {}),
        undefined,
        undefined,
        "etcd",
      );
    expect(readAsEtcd("--listen-peer-urls=http://10.0.1.11:1")).toMatchObject({
      config: { advertisePeerUrls: ["http://localhost:2380"] },
    });
    expect(() => readAsEtcd("--listen-client-urls=http://10.0.1.11:1")).toThrow("is required");
  });

  test("a node that listens on 0.0.0.0 advertises the machine's address", () => {
    const listen = ["--listen-peer-urls=http://0.0.0.0:1", "--listen-client-urls=http://0.0.0.0:2"];
    const { config: found } = read(
      [...listen, "--advertise-client-urls=http://localhost:2379"],
      {},
      "192.0.2.7",
    );
    expect(found.advertisePeerUrls).toEqual(["http://192.0.2.7:1"]);
    expect(found.advertiseClientUrls).toEqual(["http://192.0.2.7:2"]);
    const named = read(["--name=a", "--listen-peer-urls=http://0.0.0.0:1"], {}, "2001:db8::7").config;
    expect(named.initialCluster).toBe("a=http://[2001:db8::7]:1");
    expect(read(["--listen-peer-urls=http://0.0.0.0:1"]).config.advertisePeerUrls).toEqual([
      "http://localhost:2380",
    ]);
  });

  test("a peer timeout below 5 s is raised to 5 s", () => {
    const { config: found, lines } = read(["--raft-read-timeout=1s", "--raft-write-timeout=7s"]);
    expect([found.raftReadTimeoutMs, found.raftWriteTimeoutMs]).toEqual([5000, 7000]);
    expect(lines.map(({ msg }) => msg)).toContain("raft-read-timeout increased to minimum value: 5s");
  });

  test("zap's log levels, --debug, --log-outputs and the older --log-output are accepted", () => {
    expect(config("--log-level=WARN").logLevel).toBe("warn");
    expect(config("--log-level=dpanic").logLevel).toBe("panic");
    expect(config("--debug").logLevel).toBe("debug");
    expect(config("--log-outputs=stdout,/tmp/x,stdout").logOutputs).toEqual(["/tmp/x", "stdout"]);
    expect(config("--log-output=stdout").logOutputs).toEqual(["stdout"]);
  });
});

test.for<[string, Partial<NodeConfig>]>([
  ["--wal-dir=w --max-wals=2 --max-snapshots=3", { walDir: "w", maxWals: 2, maxSnapshots: 3 }],
  ["--snapshot-count=7", { snapshotCount: 7, snapshotCountSince36: 7 }],
  ["--heartbeat-interval=7 --election-timeout=70", { heartbeatMs: 7, electionMs: 70 }],
  ["--initial-election-tick-advance=false", { initialElectionTickAdvance: false }],
  ["--pre-vote=false", { preVote: false }],
  ["--unsafe-no-fsync", { unsafeNoFsync: true }],
  ["--socket-reuse-port", { socketReusePort: true }],
  ["--self-signed-cert-validity=7", { selfSignedCertValidityYears: 7 }],
  ["--tls-max-version=TLS1.3", { tlsMaxVersion: "TLSv1.3" }],
  ["--discovery-proxy=http://p:1", { discoveryProxy: "http://p:1" }],
  ["--name-server=192.0.2.1:54", { nameServers: [{ host: "192.0.2.1", port: 54 }] }],
  ["--proxy-failure-wait=1 --proxy-refresh-interval=2", { proxyFailureWaitMs: 1, proxyRefreshIntervalMs: 2 }],
  ["--proxy-read-timeout=1 --proxy-write-timeout=2", { proxyReadTimeoutMs: 1, proxyWriteTimeoutMs: 2 }],
  ["--proxy-dial-timeout=1", { proxyDialTimeoutMs: 1 }],
  ["--log-format=console --enable-log-rotation", { logFormat: "console", enableLogRotation: true }],
])("%s sets %j and nothing else", ([flags, changed]) => {
  expect(config(...flags.split(" "))).toEqual({ ...config(), ...changed });
});

test.for<[string, string, Partial<TlsFlags>]>([
  ["--cert-file=x", "--peer-cert-file=x", { certFile: "x" }],
  ["--key-file=x", "--peer-key-file=x", { keyFile: "x" }],
  ["--client-cert-file=x", "--peer-client-cert-file=x", { clientCertFile: "x" }],
  ["--client-key-file=x", "--peer-client-key-file=x", { clientKeyFile: "x" }],
  ["--client-cert-auth", "--peer-client-cert-auth", { clientCertAuth: true }],
  ["--trusted-ca-file=x", "--peer-trusted-ca-file=x", { trustedCaFile: "x" }],
  ["--client-crl-file=x", "--peer-crl-file=x", { crlFile: "x" }],
  ["--auto-tls", "--peer-auto-tls", { autoTls: true }],
  ["--client-cert-allowed-hostname=x", "--peer-cert-allowed-hostname=x", { allowedHostnames: ["x"] }],
])("%s applies only to clients, and %s only to peers", ([clientFlag, peerFlag, changed]) => {
  const defaults = config();
  expect(config(clientFlag)).toEqual({ ...defaults, clientTls: { ...defaults.clientTls, ...changed } });
  expect(config(peerFlag)).toEqual({ ...defaults, peerTls: { ...defaults.peerTls, ...changed } });
});

test("allowed common names come from a flag for peers, and from the config file for clients", () => {
  expect(config("--peer-cert-allowed-cn=a,b").peerTls.allowedCommonNames).toEqual(["a", "b"]);
  const path = file("client-transport-security: {allowed-cn: [app]}");
  expect(config(`--config-file=${path}`).clientTls.allowedCommonNames).toEqual(["app"]);
});

describe("the config file", () => {
  test("overrides all flags and variables, but an unknown flag is still rejected", () => {
    const path = file("name: f\nmax-wals: 1\n");
    const { config: found } = read([`--config-file=${path}`, "--name=x"], {
      ETCD_NAME: "y",
      ETCD_MAX_WALS: "z",
    });
    expect([found.name, found.maxWals, found.initialCluster]).toEqual(["f", 1, "f=http://localhost:2380"]);
    expect(() => read([`--config-file=${path}`, "--nonsense"])).toThrow("flag provided but not defined");
  });

  test("can be named with ETCD_CONFIG_FILE", () => {
    expect(read([], { ETCD_CONFIG_FILE: file("name: f") }).config.name).toBe("f");
  });

  test("needs no advertised client URLs", () => {
    const advertise = (listen: string) =>
      read([`--config-file=${file(`listen-client-urls: ${listen}`)}`]).config.advertiseClientUrls;
    expect(advertise("http://127.0.0.1:1")).toEqual(["http://127.0.0.1:1"]);
    expect(advertise("http://127.0.0.1:1,http://10.0.1.11:1")).toEqual(["http://localhost:2379"]);
  });

  test("is named in the error if it does not exist", () => {
    expect(() => read(["--config-file=/nonexistent"])).toThrow(
      "open /nonexistent: no such file or directory",
    );
  });

  test("discovery clears the default initial cluster, and conflicts with an explicit one", () => {
    const discovery = "discovery: http://x:1/y\n";
    expect(read([`--config-file=${file(discovery)}`]).config.initialCluster).toBe("");
    expect(() => read([`--config-file=${file(`${discovery}initial-cluster: a=http://h:1`)}`])).toThrow(
      "multiple discovery",
    );
  });
});

describe("no flag is ignored silently", () => {
  test("ineffective, obsolete and deprecated flags each log a warning", () => {
    const { warnings } = read([
      "--data-dir=d",
      "--enable-pprof",
      "--snapshot",
      "--v=3",
      "--debug",
      "--debug=true",
    ]);
    expect(warnings.map(({ msg }) => msg)).toEqual([
      expect.stringMatching(/^--enable-pprof has no effect: .*--cpu-prof/),
      "--debug is deprecated: use --log-level=debug",
      "flag is no longer supported - ignoring",
      "flag is no longer supported - ignoring",
    ]);
  });

  test("an unsupported flag is rejected", () => {
    expect(() => read(["--experimental-enable-v2v3=/v2"])).toThrow(
      /^--experimental-enable-v2v3 is not supported: /,
    );
  });
});

test("-h, --help and --version select help or the version instead of running a node", () => {
  const command = (...argv: string[]) =>
    readNodeConfig(argv, {}, createLogger("fatal"), () => undefined).type;
  expect([command("-h"), command("--help"), command("--version"), command("--version=true")]).toEqual([
    "help",
    "help",
    "version",
    "version",
  ]);
});

test("the help lists every flag with its environment variable", () => {
  const help = describeFlags(buildNodeHelpGroups());
  const missing = Object.keys(NODE_FLAGS).filter((name) => !help.includes(`--${name}`));
  expect(missing).toEqual([]);
  expect(help).toContain("ETCD_INITIAL_CLUSTER_STATE");
});

test.each(["--enable-log-rotation", "--log-rotation-config-json={}"])(
  "%s is accepted with a warning",
  (flag) => {
    let log = "";
    const logger = createLogger("warn", (line) => (log += line));
    expect(readNodeConfig([flag], {}, logger).type).toBe("run");
    expect(log).toMatch(/has no effect: .* logrotate/);
  },
);

describe("the settings of etcd 3.6 and 3.7", () => {
  /** The help describes these defaults instead of giving their values. Our `--log-format` is json except on a terminal. */
  const DESCRIBED = /^--(?:data-dir|max-concurrent-streams|log-format)=|=$/;
  /** etcd lets every website in. */
  const STRICTER = /^--(?:cors|host-whitelist)=/;

  test.each(["3.6.14", "3.7.1"])("every flag in the help of %s exists, with its default", (release) => {
    const recorded = readFileSync(join(import.meta.dirname, `recorded/etcd-${release}.txt`), "utf8");
    const pin = `--cluster-version=${release.slice(0, 3)}`;
    for (const line of recorded.trimEnd().split("\n")) {
      expect(Object.keys(NODE_FLAGS)).toContain(line.slice(2, line.indexOf("=")));
      if (DESCRIBED.test(line) || STRICTER.test(line)) continue;
      expect(config(pin, "--advertise-client-urls=http://localhost:2379", line)).toEqual(config(pin));
    }
  });

  test("flags, variables, the config file and the old experimental flags give the same settings", () => {
    const gates = "InitialCorruptCheck=true, LeaseCheckpoint=1";
    const expected = config(
      `--feature-gates=${gates}`,
      "--snapshot-catchup-entries=7",
      "--peer-skip-client-san-verification",
    );
    expect(expected).toMatchObject({
      snapshotCatchUpEntries: 7,
      peerTls: { skipClientSanVerification: true },
      v3: { initialCorruptCheck: true, leaseCheckpoint: true },
    });
    const variables = {
      ETCD_FEATURE_GATES: gates,
      ETCD_SNAPSHOT_CATCHUP_ENTRIES: "7",
      ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION: "true",
    };
    const yaml = `feature-gates: ${gates}\nsnapshot-catchup-entries: 7\npeer-transport-security: {skip-client-san-verification: true}`;
    const former = [
      "initial-corrupt-check",
      "enable-lease-checkpoint",
      "snapshot-catchup-entries=7",
      "peer-skip-client-san-verification",
    ];
    expect(read([], variables).config).toEqual(expected);
    expect(config(`--config-file=${file(yaml)}`)).toEqual(expected);
    expect(config(...former.map((name) => `--experimental-${name}`))).toEqual(expected);
  });

  test("repeated --feature-gates accumulate, and a named gate overrides AllAlpha", () => {
    const { features } = config("--feature-gates=CompactHashCheck=false", "--feature-gates=AllAlpha=true").v3;
    expect(features).toMatchObject({
      CompactHashCheck: false,
      LeaseCheckpoint: true,
      FastLeaseKeepAlive: true,
    });
  });

  test.each([
    ["--experimental-corrupt-check-time=1h", [/deprecated .* use --corrupt-check-time$/]],
    ["--experimental-initial-corrupt-check", [/use --feature-gates=InitialCorruptCheck=/]],
    ["--experimental-initial-corrupt-check --cluster-version=3.5", []],
    ["--memory-mlock", [/^--memory-mlock has no effect/]],
    ["--feature-gates=PriorityRequest=true,FastLeaseKeepAlive=true", [/PriorityRequest has no effect/]],
  ])("%s logs exactly the expected warnings", (line, expected) => {
    const { warnings } = read(["--data-dir=d", ...line.split(" ")]);
    expect(warnings.map(({ msg }) => msg)).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
  });

  test.each([
    ["--feature-gates=toString=true", "unrecognized feature gate: toString"],
    ["--feature-gates=LeaseCheckpoint", "missing bool value for LeaseCheckpoint"],
    ["--feature-gates=LeaseCheckpoint=yes", "invalid value of LeaseCheckpoint=yes"],
    ["--feature-gates=LeaseCheckpointPersist=true", "requires enabling feature gate LeaseCheckpoint"],
    [
      "--feature-gates=InitialCorruptCheck=true --experimental-initial-corrupt-check",
      "cannot specify both flags",
    ],
    ["--memory-mlock --experimental-memory-mlock", "please use --memory-mlock only"],
    ["--compact-hash-check-time=0", "--compact-hash-check-time must be >0"],
    ["--log-format=text", "unknown log format: text"],
    ["--max-learners=-1", "--max-learners must be >=0"],
  ])("%s is rejected", (line, message) => {
    expect(() => read(line.split(" "))).toThrow(message);
  });
});

test.for([
  [[], {}, "3.5.16"],
  [["--cluster-version=3.7"], {}, "3.7.1"],
  [[], { ETCD_CLUSTER_VERSION: "3.6" }, "3.6.14"],
  [["--cluster-version=auto"], { ETCD_CLUSTER_VERSION: "3.6" }, "3.5.16"],
] as const)("--version with %j and %j names etcd %s", ([argv, environment, etcdVersion]) => {
  const log = createLogger("debug", () => undefined);
  expect(readNodeConfig(["--version", ...argv], environment, log)).toEqual({ type: "version", etcdVersion });
});

test("--v2-deprecation=not-yet is rejected from --cluster-version 3.6 on, unless the v2 API is enabled", () => {
  for (const minor of ["3.6", "3.7"]) {
    const argv = [`--cluster-version=${minor}`, "--v2-deprecation=not-yet"];
    expect(() => config(...argv)).toThrow('invalid value "not-yet" for flag -v2-deprecation');
    expect(config(...argv, "--enable-v2").v2Deprecation).toBe("not-yet");
  }
});

test("a node reads the QUORATE_ variables of the flags that etcd lacks, unless something else sets the flag", () => {
  const environment = { QUORATE_CLUSTER_VERSION: "3.6", QUORATE_UI_WRITE: "true" };
  const expected = { pinnedVersion: "3.6", uiWrite: true };
  expect(read([], environment).config).toMatchObject(expected);
  expect(read([`--config-file=${file("name: a")}`], environment).config).toMatchObject(expected);
  const overridden = read(["--ui-write=false"], { ...environment, ETCD_CLUSTER_VERSION: "3.5" });
  expect(overridden.config).toMatchObject({ pinnedVersion: "3.5", uiWrite: false });
  expect(() => read([], { QUORATE_UI_WRITE: "soon" })).toThrow('"soon" for QUORATE_UI_WRITE');
});

test("a node warns of the variables that only quorate join reads", () => {
  const { config: found, warnings } = read(["--data-dir=d"], { QUORATE_DISCOVERY: "http://service/token" });
  expect([found.discovery, warnings]).toMatchObject(["", [{ variable: "QUORATE_DISCOVERY" }]]);
});

describe("an empty discovery setting", () => {
  const findEmpty = (argv: readonly string[], environment: Record<string, string> = {}) =>
    read(argv, environment).warnings.flatMap(({ msg }) => /^(\S+) is empty/.exec(msg)?.[1] ?? []);

  test.for(["discovery", "discovery-srv", "discovery-token"])("gets a warning: %s", (name) => {
    const variable = `ETCD_${name.toUpperCase().replace("-", "_")}`;
    expect(findEmpty([`--${name}`, ""])).toEqual([`--${name}`]);
    expect(findEmpty([], { [variable]: "" })).toEqual([variable]);
  });

  test("gets a warning in a configuration file, which hides the variables", () => {
    expect(findEmpty(["--config-file", file('discovery: ""')], { ETCD_DISCOVERY_SRV: "" })).toEqual([
      "--discovery",
    ]);
  });

  test.for(["--initial-cluster=default=http://localhost:2380", "--discovery-srv=example.com"])(
    "gets no warning beside %s",
    (flag) => {
      expect(findEmpty([flag], { ETCD_DISCOVERY: "" })).toEqual([]);
    },
  );
});
