/**
 * Every flag of `quorate node`: those of etcd 3.4.23, 3.5.16, 3.6.14 and 3.7.1. A test compares
 * this table with docs/commands/node.md. Pure.
 * Source: etcd `server/etcdmain/{config,help}.go`, `server/embed/config.go`.
 */

import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { boolean, type FlagValues, mergeFlagGroups, text, withAlias, withChoices } from "#lib/flags/flags.ts";
import { goChoice, goDuration, goInteger, goList, goOrigins, goUrls } from "#lib/flags/go-values.ts";
import { NAME_SERVER_FLAG } from "#lib/flags/name-server-flag.ts";
import { type GivenFlags, resolveFlagValues } from "#lib/flags/parse.ts";
import { LOG_FORMAT_FLAG, LOG_FORMATS } from "#lib/log/log-format-flag.ts";
import { USE_JOIN } from "./agent-only.ts";
import type { SettingRules } from "./etcd-dialect.ts";
import { FEATURE_GATES_FLAG, type Features, resolveFeatures } from "./feature-gates.ts";
import { declareFormerFlags, withCurrentNames } from "./former-flags.ts";
import { LEND_CERT_FLAG } from "./lend-certificate.ts";
import { defaultOnly, extensionFlag, type NodeFlag, noEffect, OBSOLETE, withNote } from "./node-flag.ts";

const FALLBACK_FLAG = goChoice(
  "action to take if the cluster is already full; the default is exit from --cluster-version 3.6 on",
  ["proxy", "exit"],
  "proxy",
);

export const DEFAULT_NAME = "default";
export const DEFAULT_PEER_URL = "http://localhost:2380";
export const DEFAULT_CLIENT_URL = "http://localhost:2379";
/** Means `stderr`, but cannot be combined with other outputs. */
export const DEFAULT_LOG_OUTPUT = "default";

const TLS_VERSIONS = ["TLS1.2", "TLS1.3"];
const NO_ROTATION = "quorate does not rotate its log; use logrotate with copytruncate";
const NO_TRACING = "quorate does not support tracing";
const NOT_BBOLT = "quorate does not store its data in bbolt";

const GROUPS = {
  Member: {
    name: text("human-readable name of this member", DEFAULT_NAME, "NAME"),
    "data-dir": text("data directory; defaults to NAME.etcd", "", "DIR"),
    "wal-dir": text("write-ahead log directory, if separate from the data directory", "", "DIR"),
    "snapshot-count": goInteger(
      "maximum number of entries between snapshots; the default is 10000 from --cluster-version 3.6 on",
      100_000,
      "uint64",
    ),
    "heartbeat-interval": goInteger("time between heartbeats, in milliseconds", 100, "uint"),
    "election-timeout": goInteger(
      "election timeout in milliseconds; at least five heartbeat intervals",
      1000,
      "uint",
    ),
    "initial-election-tick-advance": boolean("shorten the first election timeout after startup", true),
    "listen-peer-urls": goUrls("URLs to listen on for other members", DEFAULT_PEER_URL),
    "listen-client-urls": goUrls("URLs to listen on for clients", DEFAULT_CLIENT_URL),
    "listen-client-http-urls": goUrls(
      "URLs to listen on for HTTP clients only; --listen-client-urls then serve gRPC alone",
    ),
    "max-snapshots": goInteger("number of snapshot files to keep; 0 keeps all", 5, "uint"),
    "max-wals": goInteger("number of write-ahead log files to keep; 0 keeps all", 5, "uint"),
    "quota-backend-bytes": goInteger(
      "database size at which writes are rejected; 0 means 2 GiB, negative is unlimited",
      0,
      "int64",
    ),
    "backend-bbolt-freelist-type": noEffect(text("bbolt freelist type: array or map", "map"), NOT_BBOLT),
    "backend-batch-interval": goDuration("maximum time between database commits; 0 means 100ms", "0s"),
    "backend-batch-limit": goInteger("maximum changes per database commit; 0 means 10000", 0, "int"),
    "max-txn-ops": goInteger("maximum operations per transaction", 128, "uint"),
    "max-request-bytes": goInteger("maximum size of a write request, in bytes", 1_572_864, "uint"),
    "max-concurrent-streams": goInteger(
      "maximum concurrent requests per gRPC connection; 0 is unlimited",
      4_294_967_295,
      "uint32",
    ),
    "enable-grpc-gateway": boolean("also serve the v3 API as JSON", true),
    "grpc-keepalive-min-time": goDuration(
      "minimum time between a client's pings; faster clients are disconnected",
      "5s",
    ),
    "grpc-keepalive-interval": goDuration("how often to ping an idle client; 0 disables pings", "2h0m0s"),
    "grpc-keepalive-timeout": goDuration("how long to wait for a ping response before disconnecting", "20s"),
    "socket-reuse-port": boolean("let other processes listen on the same ports (SO_REUSEPORT)"),
    "socket-reuse-address": withNote(
      boolean("listen on addresses in TIME_WAIT (SO_REUSEADDR)"),
      "always on: Node.js sets it on every listener",
    ),
    "raft-read-timeout": goDuration("read timeout for peer connections; at least 5s", "5s"),
    "raft-write-timeout": goDuration("write timeout for peer connections; at least 5s", "5s"),
  },
  Clustering: {
    "initial-advertise-peer-urls": goUrls(
      "peer URLs to advertise to other members; follows --listen-peer-urls if that names one address",
      DEFAULT_PEER_URL,
    ),
    // The list is parsed later, by etcd's rules: white space around a URL is dropped, and around a name it counts.
    "initial-cluster": {
      ...text(
        "names and peer URLs of the initial members",
        `${DEFAULT_NAME}=${DEFAULT_PEER_URL}`,
        "NAME=URL",
      ),
      isVerbatim: true,
    },
    "initial-cluster-state": goChoice(
      "create a new cluster, or join an existing one",
      ["new", "existing"],
      "new",
    ),
    "initial-cluster-token": text("name that distinguishes clusters with the same peer URLs", "etcd-cluster"),
    "advertise-client-urls": goUrls(
      "URLs to advertise to clients; follows --listen-client-urls if that names one address",
      DEFAULT_CLIENT_URL,
    ),
    discovery: text("discovery URL, as printed by `quorate new`", "", "URL"),
    "discovery-fallback": {
      ...FALLBACK_FLAG,
      parse(value: string) {
        if (value === "wait") throw new Error(`a node cannot wait as a spare by itself; ${USE_JOIN}`);
        return FALLBACK_FLAG.parse(value);
      },
    },
    "discovery-proxy": text("HTTP proxy for requests to the discovery service", "", "URL"),
    "discovery-token": text("token for v3 discovery; needs --discovery-endpoints", "", "TOKEN"),
    "discovery-endpoints": goList(
      "client URLs of the v3 discovery service: `quorate serve`, or any etcd cluster",
      [],
      { unique: true },
    ),
    "discovery-dial-timeout": goDuration("timeout for logging in to the v3 discovery service", "2s"),
    "discovery-request-timeout": goDuration("timeout for each v3 discovery request", "5s"),
    "discovery-keepalive-time": goDuration(
      "how often to ping an idle v3 discovery connection; at least 10s",
      "2s",
    ),
    "discovery-keepalive-timeout": goDuration(
      "how long to wait for the v3 discovery service's ping response",
      "6s",
    ),
    "discovery-insecure-transport": boolean(
      "allow plaintext to v3 discovery endpoints without a scheme; false forces TLS",
      true,
    ),
    "discovery-insecure-skip-tls-verify": boolean("do not verify the v3 discovery service's certificate"),
    "discovery-cert": text("client certificate for the discovery service (PEM)", "", "FILE"),
    "discovery-key": text("private key for --discovery-cert (PEM)", "", "FILE"),
    "discovery-cacert": text("CA bundle to verify the discovery service with (PEM)", "", "FILE"),
    "discovery-user": text("user name for v3 discovery; needs --discovery-password", "", "NAME"),
    "discovery-password": text("password for --discovery-user", "", "PASSWORD"),
    "discovery-srv": text("domain whose SRV records list the initial members", "", "DOMAIN"),
    "discovery-srv-name": text("suffix of the SRV service names", "", "NAME"),
    "name-server": extensionFlag(NAME_SERVER_FLAG),
    "cluster-version": extensionFlag(
      goChoice(
        "etcd version to act as; auto starts as 3.5 and follows newer members",
        ["auto", "3.4", "3.5", "3.6", "3.7"],
        "auto",
      ),
    ),
    "strict-reconfig-check": boolean("reject membership changes that would lose quorum", true),
    "max-learners": goInteger(
      "maximum number of learners, from cluster version 3.6 on; must be the same on all members",
      1,
      "int",
    ),
    "pre-vote": boolean("check that an election can be won before starting it", true),
    "auto-compaction-retention": text("history to keep, as hours, a duration or revisions; 0 keeps all", "0"),
    "auto-compaction-mode": withChoices(
      ["periodic", "revision"],
      text("unit of --auto-compaction-retention: periodic (time) or revision", "periodic"),
    ),
    "enable-v2": boolean("serve the v2 API"),
    "v2-deprecation": goChoice(
      "v2 deprecation stage; except at not-yet and write-only-skip-check, the node does not start with v2 user keys in its snapshot",
      ["not-yet", "write-only", "write-only-skip-check", "write-only-drop-data", "gone"],
      "not-yet",
      (given) => `invalid value ${JSON.stringify(given)}`,
    ),
  },
  Security: {
    "cert-file": text("server certificate for client connections (PEM)", "", "FILE"),
    "key-file": text("private key for --cert-file (PEM)", "", "FILE"),
    "client-cert-file": text("client certificate that a proxy presents to members (PEM)", "", "FILE"),
    "client-key-file": text("private key for --client-cert-file (PEM)", "", "FILE"),
    "client-cert-auth": boolean("require client certificates signed by --trusted-ca-file"),
    "client-crl-file": text("revocation list for client certificates", "", "FILE"),
    "client-cert-allowed-hostname": goList("allowed host names in client certificates", [], {
      dropsEmpty: true,
    }),
    "trusted-ca-file": text(
      "CA bundle to verify clients with (PEM); makes client certificates mandatory",
      "",
      "FILE",
    ),
    "auto-tls": boolean("use a self-signed certificate for client connections"),
    "peer-cert-file": text("certificate for peer connections (PEM)", "", "FILE"),
    "peer-key-file": text("private key for --peer-cert-file (PEM)", "", "FILE"),
    "peer-client-cert-file": text("separate certificate for outgoing peer connections (PEM)", "", "FILE"),
    "peer-client-key-file": text("private key for --peer-client-cert-file (PEM)", "", "FILE"),
    "peer-client-cert-auth": boolean("require peer certificates signed by --peer-trusted-ca-file"),
    "peer-trusted-ca-file": text("CA bundle to verify peers with (PEM)", "", "FILE"),
    "peer-cert-allowed-cn": goList("allowed common names in peer certificates", [], {
      dropsEmpty: true,
    }),
    "peer-cert-allowed-hostname": goList("allowed host names in peer certificates", [], {
      dropsEmpty: true,
    }),
    "peer-auto-tls": boolean("use a self-signed certificate for peer connections"),
    "peer-crl-file": text("revocation list for peer certificates", "", "FILE"),
    "self-signed-cert-validity": goInteger("lifetime of self-signed certificates, in years", 1, "uint"),
    "cipher-suites": goList("allowed TLS 1.2 cipher suites, using Go's names", [], { dropsEmpty: true }),
    "tls-min-version": withChoices(TLS_VERSIONS, text("lowest TLS version: TLS1.2 or TLS1.3", "TLS1.2")),
    "tls-max-version": withChoices(TLS_VERSIONS, text("highest TLS version: TLS1.2 or TLS1.3")),
    cors: goOrigins("origins of other web pages that may use the API; * allows all"),
    "host-whitelist": goList(
      "allowed Host headers without TLS; * allows all; empty only limits browsers",
      [],
      {
        unique: true,
        dropsEmpty: true,
      },
    ),
  },
  Auth: {
    "auth-token": text("auth token type: simple, or jwt with options", "simple"),
    "bcrypt-cost": withNote(
      goInteger("bcrypt cost for v3 passwords, from 4 to 31", 10, "uint"),
      "v2 passwords always use cost 10",
    ),
    "auth-token-ttl": goInteger("lifetime of a simple auth token, in seconds", 300, "uint"),
  },
  "Profiling and monitoring": {
    "enable-pprof": noEffect(
      boolean("serve /debug/pprof/"),
      "use --cpu-prof or --inspect in NODE_OPTIONS instead",
    ),
    metrics: withChoices(
      ["basic", "extensive"],
      text("level of detail: basic, or extensive to add gRPC histograms", "basic"),
    ),
    "listen-metrics-urls": goUrls("additional URLs to serve /metrics and /health on"),
  },
  Logging: {
    logger: text("logger type; must be zap", "zap"),
    "log-outputs": withNote(
      goList("log destinations: stderr, stdout, systemd/journal or files", [DEFAULT_LOG_OUTPUT], {
        unique: true,
        dropsEmpty: true,
      }),
      "default and systemd/journal write to standard error",
    ),
    "log-level": withChoices(
      ["debug", "info", "warn", "error", "panic", "fatal"],
      text("minimum log level: debug, info, warn, error, panic or fatal", "info"),
    ),
    // As in etcd, an unknown format is rejected later, with exit code 1.
    "log-format": withChoices(
      LOG_FORMATS,
      text(LOG_FORMAT_FLAG.help, LOG_FORMAT_FLAG.fallback, LOG_FORMAT_FLAG.placeholder),
    ),
    "warning-unary-request-duration": goDuration(
      "log a warning for gRPC calls that take longer than this",
      "300ms",
    ),
    "enable-log-rotation": noEffect(boolean("rotate the log file"), NO_ROTATION),
    "log-rotation-config-json": noEffect(
      text(
        "log rotation settings",
        '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
        "JSON",
      ),
      NO_ROTATION,
    ),
  },
  "Distributed tracing": {
    "enable-distributed-tracing": noEffect(boolean("trace with OpenTelemetry"), NO_TRACING),
    "distributed-tracing-address": noEffect(
      text("address of the trace collector", "localhost:4317"),
      NO_TRACING,
    ),
    "distributed-tracing-service-name": noEffect(text("service name in traces", "etcd"), NO_TRACING),
    "distributed-tracing-instance-id": noEffect(text("instance ID in traces"), NO_TRACING),
    "distributed-tracing-sampling-rate": noEffect(
      goInteger("samples per million spans", 0, "int"),
      NO_TRACING,
    ),
  },
  Proxy: {
    proxy: goChoice("run as a proxy instead of a member", ["off", "readonly", "on"], "off"),
    "proxy-lend-cert": extensionFlag(LEND_CERT_FLAG),
    "proxy-failure-wait": goInteger("how long to avoid a failed endpoint, in milliseconds", 5000, "uint"),
    "proxy-refresh-interval": goInteger(
      "how often to refresh the member list and check health, in milliseconds",
      // etcd's default is 30 s, in which a script can replace every member that the proxy knows.
      5000,
      "uint",
    ),
    "proxy-dial-timeout": goInteger("timeout for connecting to a member, in milliseconds", 1000, "uint"),
    "proxy-write-timeout": goInteger("timeout for writing to a member, in milliseconds", 5000, "uint"),
    "proxy-read-timeout": goInteger(
      "timeout for reading from a member, in milliseconds; 0 is unlimited",
      0,
      "uint",
    ),
  },
  Features: {
    "feature-gates": FEATURE_GATES_FLAG,
    "corrupt-check-time": goDuration(
      "how often to compare data hashes with peers; 0 disables the check",
      "0s",
    ),
    "compact-hash-check-time": goDuration("how often to compare compaction hashes", "1m0s"),
    "experimental-enable-v2v3": defaultOnly(
      text("serve the v2 API from v3 keys below a prefix", "", "PREFIX"),
      "use --enable-v2, which keeps v2 keys in a separate store",
    ),
    "compaction-batch-limit": goInteger("maximum revisions per compaction batch", 1000, "int"),
    "compaction-sleep-interval": goDuration("pause between compaction batches", "10ms"),
    "peer-skip-client-san-verification": boolean("do not check a peer's address against its certificate"),
    "watch-progress-notify-interval": goDuration(
      "how often to send progress notifications to idle watchers",
      "10m0s",
    ),
    "downgrade-check-time": goDuration("how often to check the status of a downgrade", "5s"),
    "memory-mlock": noEffect(
      boolean("keep the process in memory"),
      "Node.js cannot lock its memory; turn swap off instead",
    ),
    "warning-apply-duration": goDuration("log a warning for requests that take longer than this", "100ms"),
    "bootstrap-defrag-threshold-megabytes": goInteger(
      "defragment at startup if that frees at least this many megabytes; 0 disables it",
      0,
      "uint",
    ),
    "snapshot-catchup-entries": goInteger(
      "log entries to keep for slow followers after a snapshot",
      5000,
      "uint64",
    ),
  },
  Unsafe: {
    "force-new-cluster": boolean("keep the data, but remove all other members from the cluster"),
    "unsafe-no-fsync": boolean("disable fsync; a machine crash then loses data"),
  },
  Other: {
    "config-file": text(
      "YAML or JSON configuration file; other flags and variables are then ignored",
      "",
      "FILE",
    ),
    version: boolean("print the version and exit"),
  },
  "Only in etcd 3.4": {
    debug: withNote(boolean("enable debug logging"), "deprecated: use --log-level=debug"),
    "log-package-levels": noEffect(text("log levels per package"), "use --log-level"),
    "log-output": withNote(text("log destination", DEFAULT_LOG_OUTPUT), "deprecated: use --log-outputs"),
    "experimental-backend-bbolt-freelist-type": noEffect(
      text("bbolt freelist type: array or map", "array"),
      NOT_BBOLT,
    ),
  },
  "Also ignored by etcd": {
    "cluster-active-size": OBSOLETE,
    "cluster-remove-delay": OBSOLETE,
    "cluster-sync-interval": OBSOLETE,
    config: OBSOLETE,
    force: OBSOLETE,
    "max-result-buffer": OBSOLETE,
    "max-retry-attempts": OBSOLETE,
    "peer-heartbeat-interval": OBSOLETE,
    "peer-election-timeout": OBSOLETE,
    "retry-interval": OBSOLETE,
    snapshot: OBSOLETE,
    v: OBSOLETE,
    vv: OBSOLETE,
    "test.coverprofile": OBSOLETE,
    "test.outputdir": OBSOLETE,
  },
  "Only in quorate": {
    "ui-write": extensionFlag(boolean("allow editing keys in the web interface at /ui/")),
  },
} as const;

const FLAGS = mergeFlagGroups(GROUPS);
const FORMER_FLAGS = declareFormerFlags(FLAGS);
/** The flags, grouped under etcd's section titles. `buildNodeHelpGroups` rearranges them for the help. */
export const NODE_FLAG_GROUPS: Readonly<Record<string, typeof NODE_FLAGS>> = {
  ...GROUPS,
  "Names before etcd 3.6": FORMER_FLAGS,
};
export const NODE_FLAGS: Readonly<Record<string, NodeFlag<unknown>>> = { ...FLAGS, ...FORMER_FLAGS };

/**
 * The flags that each set of rules knows. etcd 2 called the CA flags differently. Their old variables stay without
 * effect, because a forgotten one would lock out the clients of a member that moves from etcd 3.4 to quorate.
 */
export const FLAGS_BY_RULES: Readonly<Record<SettingRules, typeof NODE_FLAGS>> = {
  etcd: NODE_FLAGS,
  quorate: {
    ...NODE_FLAGS,
    "trusted-ca-file": withAlias("ca-file", FLAGS["trusted-ca-file"]),
    "peer-trusted-ca-file": withAlias("peer-ca-file", FLAGS["peer-trusted-ca-file"]),
  },
};

const SNAPSHOT_COUNT_SINCE_36 = 10_000;

/** The values of the flags. Each flag's help text gives its unit, and a Go duration is in milliseconds. */
export type NodeSettings = FlagValues<typeof FLAGS> & {
  /** The resolved state of every gate. `featureGates` holds only the gates that the flag lists. */
  readonly features: Features;
  readonly snapshotCountSince36: number;
};

/** Applies the defaults of the flags that are not in `given`. */
export function resolveNodeSettings(given: GivenFlags): NodeSettings {
  const { clusterVersion, enableV2, featureGates, snapshotCount } = resolveFlagValues(FLAGS, given);
  const defaults = isVersionAtLeast(clusterVersion, "3.6")
    ? {
        "snapshot-count": SNAPSHOT_COUNT_SINCE_36,
        "discovery-fallback": "exit",
        ...(!enableV2 && { "v2-deprecation": "write-only" }),
      }
    : {};
  const all = new Map([...Object.entries(defaults), ...withCurrentNames(given)]);
  return {
    ...resolveFlagValues(FLAGS, all),
    features: resolveFeatures(featureGates, given),
    snapshotCountSince36: given.has("snapshot-count") ? snapshotCount : SNAPSHOT_COUNT_SINCE_36,
  };
}
