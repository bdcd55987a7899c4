import { expect, test } from "vitest";
import { readEtcdFlags } from "#etcd-core/config/etcd-dialect.ts";
import { checkNodeSettings } from "#etcd-core/config/node-checks.ts";
import { NODE_FLAGS, resolveNodeSettings } from "#etcd-core/config/node-flags.ts";

function check(argv: readonly string[], rules: "etcd" | "quorate" = "quorate"): void {
  const found = readEtcdFlags(NODE_FLAGS, argv);
  if (found === "help") throw new Error("help");
  checkNodeSettings(resolveNodeSettings(found), found, rules);
}

test.each(["peer", "client", "client-http", "metrics"])(
  "a host name in --listen-%s-urls is rejected only by etcd's rules",
  (kind) => {
    const argv = [`--listen-${kind}-urls=http://example.com:1`];
    expect(() => check(argv)).not.toThrow();
    expect(() => check(argv, "etcd")).toThrow("expected IP in URL for binding (http://example.com:1)");
  },
);

test.each([
  ["--listen-peer-urls=http://:1", "expected IP in URL for binding (http://:1)"],
  [
    "--advertise-client-urls=http://:1",
    '--advertise-client-urls "http://:1" must be "host:port" (unexpected empty host (http://:1))',
  ],
  ["--initial-advertise-peer-urls=http://:1", "--initial-advertise-peer-urls"],
  ["--discovery=http://x/y --initial-cluster=a=http://h:1", "multiple discovery or bootstrap flags are set"],
  [
    "--initial-cluster= --discovery=http://x/y --discovery-srv=d",
    "multiple discovery or bootstrap flags are set",
  ],
  ["--heartbeat-interval=0", "--heartbeat-interval must be >0 (set to 0ms)"],
  ["--election-timeout=0", "--election-timeout must be >0 (set to 0ms)"],
  [
    "--heartbeat-interval=201",
    "--election-timeout[1000ms] should be at least as 5 times as --heartbeat-interval[201ms]",
  ],
  [
    "--election-timeout=50001",
    "--election-timeout[50001ms] is too long, and should be set less than 50000ms",
  ],
  ["--logger=capnslog", "--logger=capnslog is removed in v3.5"],
  ["--logger=x", 'unknown logger option "x"'],
  ["--log-level=loud", 'unrecognized level: "loud"'],
  ["--log-outputs=stderr,default", 'multi logoutput for "default" is not supported yet'],
  ["--log-outputs=stderr,systemd/journal", "running with systemd/journal but other '--log-outputs' values"],
  ["--auto-compaction-mode=x", 'unknown auto-compaction-mode "x"'],
  ["--auto-compaction-retention=x", 'error parsing CompactionRetention: time: invalid duration "x"'],
  ["--experimental-enable-lease-checkpoint-persist", "requires experimental-enable-lease-checkpoint"],
  [
    "--experimental-compact-hash-check-time=0",
    "--experimental-compact-hash-check-time must be >0 (set to 0s)",
  ],
  ["--tls-min-version=TLS1.1", 'unexpected TLS version "TLS1.1" (must be one of: TLS1.2, TLS1.3)'],
  [
    "--tls-min-version=TLS1.3 --tls-max-version=TLS1.2",
    "min version (TLS1.3) is greater than max version (TLS1.2)",
  ],
  [
    "--tls-min-version=TLS1.3 --cipher-suites=X",
    "cipher suites cannot be configured when only TLS1.3 is enabled",
  ],
  [
    "--experimental-enable-distributed-tracing --experimental-distributed-tracing-sampling-rate=-1",
    "must be positive",
  ],
  [
    "--experimental-enable-distributed-tracing --experimental-distributed-tracing-sampling-rate=1000001",
    "less than 1000000",
  ],
  [
    "--listen-client-urls=https://127.0.0.1:1",
    "must be provided for client url https://127.0.0.1:1 with HTTPS scheme",
  ],
  ["--listen-metrics-urls=https://127.0.0.1:1", "must be provided for metrics secure url"],
  ["--listen-peer-urls=https://127.0.0.1:1", "KeyFile and CertFile are not presented"],
  [
    "--listen-client-http-urls=http://localhost:2379",
    "cannot bind both --client-listen-urls and --client-listen-http-urls",
  ],
  ["--enable-v2 --v2-deprecation=gone", "--enable-v2 and --v2-deprecation=gone are mutually exclusive"],
  ["--metrics=x", 'unknown --metrics "x"'],
])("the settings check rejects %s", (flags, message) => {
  expect(() => check(flags.split(" "))).toThrow(message);
});

test.each([
  "",
  "--listen-client-urls=http://[::1]:1,unix://localhost:2379",
  "--election-timeout=50000 --heartbeat-interval=10000",
  "--auto-compaction-retention=5m",
  "--auto-compaction-retention=10 --auto-compaction-mode=revision",
  "--enable-log-rotation --log-outputs=/a,stderr",
  "--listen-client-urls=https://127.0.0.1:1 --auto-tls",
  "--listen-peer-urls=https://127.0.0.1:1 --peer-cert-file=c --peer-key-file=k",
  "--listen-peer-urls=https://127.0.0.1:1 --proxy=on",
  "--v2-deprecation=gone",
  "--log-level=DEBUG",
  "--max-learners=0",
  "--tls-min-version=TLS1.3 --tls-max-version=TLS1.3",
])("the settings check accepts %j", (flags) => {
  expect(() => check(flags.split(" ").filter((flag) => flag !== ""))).not.toThrow();
});

test("every flag's displayed default parses to its actual default", () => {
  for (const [name, flag] of Object.entries(NODE_FLAGS)) {
    if (flag.support === "obsolete") continue;
    expect([name, flag.parse(flag.shown)]).toEqual([name, flag.fallback]);
  }
});
