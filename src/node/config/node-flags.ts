/**
 * Every flag of `quorate node`: those of etcd 3.5.16 and 3.4.23, and the v3 discovery flags of 3.6. A test compares
 * this table with docs/flags.md. Pure.
 * Source: etcd `server/etcdmain/{config,help}.go`, `server/embed/config.go`.
 */

import { boolean, type FlagGroups, flagsOf, text } from "../../lib/flags/flags.ts";
import type { ListenUrl } from "../../lib/flags/go-url.ts";
import { goChoice, goDuration, goInteger, goList, goOrigins, goUrls } from "../../lib/flags/go-values.ts";
import { type GivenFlags, valuesOf } from "../../lib/flags/parse.ts";
import { extension, type NodeFlag, noEffect, OBSOLETE, refused, withNote } from "./node-flag.ts";

export const DEFAULT_NAME = "default";
export const DEFAULT_PEER_URL = "http://localhost:2380";
export const DEFAULT_CLIENT_URL = "http://localhost:2379";
export const DEFAULT_LOG_OUTPUT = "default";

const NO_ROTATION = "quorate does not rotate its log; use logrotate with copytruncate";
const NO_TRACING = "quorate does not support tracing";
const NOT_BBOLT = "quorate does not store its data in bbolt";

const GROUPS = {
  Member: {
    name: text("human-readable name of this member", DEFAULT_NAME, "NAME"),
    "data-dir": text("data directory; NAME.etcd unless given", "", "DIR"),
    "wal-dir": text("directory of its own for the write-ahead log", "", "DIR"),
    "snapshot-count": goInteger("applied entries after which a snapshot is taken", 100_000, "uint64"),
    "heartbeat-interval": goInteger("time between heartbeats, in milliseconds", 100, "uint"),
    "election-timeout": goInteger(
      "time without a leader until an election, in milliseconds; five heartbeats at least",
      1000,
      "uint",
    ),
    "initial-election-tick-advance": boolean("skip most of the first election timeout after a start", true),
    "listen-peer-urls": goUrls("URLs to listen on for other members", DEFAULT_PEER_URL),
    "listen-client-urls": goUrls("URLs to listen on for clients", DEFAULT_CLIENT_URL),
    "listen-client-http-urls": goUrls(
      "URLs to listen on for HTTP clients only; --listen-client-urls then serve gRPC alone",
    ),
    "max-snapshots": goInteger("snapshot files that are kept; 0: all", 5, "uint"),
    "max-wals": goInteger("files of the write-ahead log that are kept; 0: all", 5, "uint"),
    "quota-backend-bytes": goInteger(
      "size of the v3 keyspace at which writes are refused; 0: 2 GiB, negative: none",
      0,
      "int64",
    ),
    "backend-bbolt-freelist-type": noEffect(
      text("how bbolt keeps its free pages: array or map", "map"),
      NOT_BBOLT,
    ),
    "backend-batch-interval": goDuration("longest time until the v3 backend commits; 0: 100ms", "0s"),
    "backend-batch-limit": goInteger("changes after which the v3 backend commits; 0: 10000", 0, "int"),
    "max-txn-ops": goInteger("operations that a v3 transaction may have", 128, "uint"),
    "max-request-bytes": goInteger("largest request that goes through the log", 1_572_864, "uint"),
    "max-concurrent-streams": goInteger(
      "requests at a time on one gRPC connection, and of all clients of the JSON gateway; 0: no limit",
      4_294_967_295,
      "uint32",
    ),
    "enable-grpc-gateway": boolean("also serve the v3 API as JSON", true),
    "grpc-keepalive-min-time": goDuration("pings from a client that come faster end its connection", "5s"),
    "grpc-keepalive-interval": goDuration("time between pings to a silent client; 0: none", "2h0m0s"),
    "grpc-keepalive-timeout": goDuration("a ping without an answer for this long ends the connection", "20s"),
    "socket-reuse-port": boolean("let other processes listen on the same ports (SO_REUSEPORT)"),
    "socket-reuse-address": withNote(
      boolean("listen on addresses in TIME_WAIT (SO_REUSEADDR)"),
      "always on: Node.js sets it on every listener",
    ),
    "raft-read-timeout": goDuration("a peer connection silent for this long ends; 5s at least", "5s"),
    "raft-write-timeout": goDuration(
      "a write to a peer that takes longer ends its connection; 5s at least",
      "5s",
    ),
  },
  Clustering: {
    "initial-advertise-peer-urls": goUrls("peer URLs to advertise to other members", DEFAULT_PEER_URL),
    "initial-cluster": text(
      "the first members; each name with its peer URLs",
      `${DEFAULT_NAME}=${DEFAULT_PEER_URL}`,
      "NAME=URL",
    ),
    "initial-cluster-state": goChoice(
      "new, or existing to join a cluster that runs; without effect once there is data",
      ["new", "existing"],
      "new",
    ),
    "initial-cluster-token": text("tells clusters apart that have the same URLs", "etcd-cluster"),
    "advertise-client-urls": goUrls("URLs to advertise to clients", DEFAULT_CLIENT_URL),
    discovery: text("discovery URL for the first start, as `quorate new` prints it", "", "URL"),
    "discovery-fallback": goChoice(
      "what a node becomes that comes after the token's last member",
      ["proxy", "exit"],
      "proxy",
    ),
    "discovery-proxy": text("HTTP proxy on the way to the discovery service", "", "URL"),
    "discovery-token": text(
      "token of a v3 discovery service, as etcd 3.6 has it; with --discovery-endpoints",
      "",
      "TOKEN",
    ),
    "discovery-endpoints": goList(
      "client URLs of the v3 discovery service: `quorate serve`, or any etcd cluster",
      [],
      { unique: true },
    ),
    "discovery-dial-timeout": goDuration("time to log in at the v3 discovery service", "2s"),
    "discovery-request-timeout": goDuration("time for each request to the v3 discovery service", "5s"),
    "discovery-keepalive-time": goDuration(
      "the v3 discovery service is pinged after this long without a sign of it; 10s at least",
      "2s",
    ),
    "discovery-keepalive-timeout": goDuration("a ping to it that takes longer ends the connection", "6s"),
    "discovery-insecure-transport": boolean(
      "false: TLS to endpoints without a scheme, even without --discovery-cert and --discovery-cacert",
      true,
    ),
    "discovery-insecure-skip-tls-verify": boolean("accept any certificate of the v3 discovery service"),
    "discovery-cert": text("certificate to show to the v3 discovery service", "", "FILE"),
    "discovery-key": text("key of --discovery-cert", "", "FILE"),
    "discovery-cacert": text(
      "authorities that the v3 discovery service's certificate is checked by",
      "",
      "FILE",
    ),
    "discovery-user": text("user at the v3 discovery service; with --discovery-password", "", "NAME"),
    "discovery-password": text("password of --discovery-user", "", "PASSWORD"),
    "discovery-srv": text("domain whose SRV records name the first members", "", "DOMAIN"),
    "discovery-srv-name": text("suffix of the SRV service names", "", "NAME"),
    "strict-reconfig-check": boolean("refuse changes of membership that would lose the quorum", true),
    "pre-vote": boolean("ask before an election whether it could be won", true),
    "auto-compaction-retention": text("v3 history that is kept; 0: all, a number: hours or revisions", "0"),
    "auto-compaction-mode": text(
      "unit of --auto-compaction-retention: periodic (time) or revision",
      "periodic",
    ),
    "enable-v2": boolean("serve the v2 API"),
    "v2-deprecation": goChoice(
      "from write-only on, a snapshot with v2 keys of clients is refused at the start",
      ["not-yet", "write-only", "write-only-drop-data", "gone"],
      "not-yet",
      (given) => `invalid value ${JSON.stringify(given)}`,
    ),
  },
  Security: {
    "cert-file": text("certificate of the client listeners (PEM)", "", "FILE"),
    "key-file": text("its private key", "", "FILE"),
    "client-cert-file": text("certificate towards members' client listeners, as a proxy", "", "FILE"),
    "client-key-file": text("its private key", "", "FILE"),
    "client-cert-auth": boolean("accept only clients with a certificate of --trusted-ca-file"),
    "client-crl-file": text("revoked client certificates", "", "FILE"),
    "client-cert-allowed-hostname": goList("names of which a client's certificate must have one", [], {
      dropsEmpty: true,
    }),
    "trusted-ca-file": text("authorities of client certificates; given, they are required", "", "FILE"),
    "auto-tls": boolean("make a self-signed certificate for the client listeners"),
    "peer-cert-file": text("certificate of the peer listeners, and towards peers (PEM)", "", "FILE"),
    "peer-key-file": text("its private key", "", "FILE"),
    "peer-client-cert-file": text("certificate towards peers, if another one", "", "FILE"),
    "peer-client-key-file": text("its private key", "", "FILE"),
    "peer-client-cert-auth": boolean("accept only peers with a certificate of --peer-trusted-ca-file"),
    "peer-trusted-ca-file": text("authorities of peers' certificates", "", "FILE"),
    "peer-cert-allowed-cn": goList("common names of which a peer's certificate must have one", [], {
      dropsEmpty: true,
    }),
    "peer-cert-allowed-hostname": goList("names of which a peer's certificate must have one", [], {
      dropsEmpty: true,
    }),
    "peer-auto-tls": boolean("make a self-signed certificate for the peer listeners"),
    "peer-crl-file": text("revoked peer certificates", "", "FILE"),
    "self-signed-cert-validity": goInteger("years that self-signed certificates are valid", 1, "uint"),
    "cipher-suites": goList(
      "TLS 1.2 cipher suites that are accepted, by Go's names; the runtime's choice unless given",
      [],
      { dropsEmpty: true },
    ),
    "tls-min-version": text("lowest TLS version: TLS1.2 or TLS1.3", "TLS1.2"),
    "tls-max-version": text("highest TLS version: TLS1.2 or TLS1.3"),
    cors: goOrigins("origins of web pages that may ask; *: all"),
    "host-whitelist": goList(
      "host names that HTTP requests may have where there is no TLS; * or empty: all",
      ["*"],
      { unique: true, dropsEmpty: true },
    ),
  },
  Auth: {
    "auth-token": text("v3 token: simple, or jwt with its options", "simple"),
    "bcrypt-cost": withNote(
      goInteger("cost of hashing v3 passwords, 4 to 31", 10, "uint"),
      "passwords of the v2 API always cost 10, as in etcd",
    ),
    "auth-token-ttl": goInteger("seconds that a simple v3 token lives", 300, "uint"),
  },
  "Profiling and monitoring": {
    "enable-pprof": noEffect(
      boolean("serve /debug/pprof/"),
      "use --cpu-prof or --inspect in NODE_OPTIONS instead",
    ),
    metrics: text("basic, or extensive with histograms of every gRPC call", "basic"),
    "listen-metrics-urls": goUrls("more URLs that serve /metrics and /health"),
  },
  Logging: {
    logger: text("zap is the only one", "zap"),
    "log-outputs": withNote(
      goList("where the log goes: stderr, stdout, systemd/journal, or files", [DEFAULT_LOG_OUTPUT], {
        unique: true,
        dropsEmpty: true,
      }),
      "default and systemd/journal are standard error, which systemd reads",
    ),
    "log-level": text("least level that is logged: debug, info, warn, error, panic or fatal", "info"),
    "enable-log-rotation": noEffect(boolean("rotate the one file in --log-outputs"), NO_ROTATION),
    "log-rotation-config-json": noEffect(
      text(
        "settings of that rotation",
        '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
        "JSON",
      ),
      NO_ROTATION,
    ),
  },
  "Distributed tracing": {
    "experimental-enable-distributed-tracing": noEffect(boolean("trace with OpenTelemetry"), NO_TRACING),
    "experimental-distributed-tracing-address": noEffect(text("the collector", "localhost:4317"), NO_TRACING),
    "experimental-distributed-tracing-service-name": noEffect(
      text("name of the service", "etcd"),
      NO_TRACING,
    ),
    "experimental-distributed-tracing-instance-id": noEffect(text("name of the instance"), NO_TRACING),
    "experimental-distributed-tracing-sampling-rate": noEffect(
      goInteger("samples of a million spans", 0, "int"),
      NO_TRACING,
    ),
  },
  Proxy: {
    proxy: goChoice("serve as a proxy to the cluster's members", ["off", "readonly", "on"], "off"),
    "proxy-failure-wait": goInteger("milliseconds that a failed endpoint is left alone", 5000, "uint"),
    "proxy-refresh-interval": goInteger("milliseconds between looks at the membership", 30_000, "uint"),
    "proxy-dial-timeout": goInteger("milliseconds to connect to a member", 1000, "uint"),
    "proxy-write-timeout": goInteger("milliseconds to write to a member", 5000, "uint"),
    "proxy-read-timeout": goInteger("milliseconds to wait for a member's bytes; 0: no limit", 0, "uint"),
  },
  Experimental: {
    "experimental-initial-corrupt-check": boolean("compare v3 data with the other members' before serving"),
    "experimental-corrupt-check-time": goDuration("time between comparisons of v3 data; 0: none", "0s"),
    "experimental-compact-hash-check-enabled": boolean(
      "compare v3 data with the other members' at compactions",
    ),
    "experimental-compact-hash-check-time": goDuration("time between those comparisons", "1m0s"),
    "experimental-enable-v2v3": refused(
      text("serve the v2 API from v3 keys below a prefix", "", "PREFIX"),
      "use --enable-v2, which keeps v2 keys in a separate store",
    ),
    "experimental-enable-lease-checkpoint": boolean("tell the others how long leases still live"),
    "experimental-enable-lease-checkpoint-persist": boolean(
      "keep that; needs --experimental-enable-lease-checkpoint",
    ),
    "experimental-compaction-batch-limit": goInteger("v3 revisions deleted in one batch", 1000, "int"),
    "experimental-compaction-sleep-interval": goDuration("pause between those batches", "10ms"),
    "experimental-peer-skip-client-san-verification": boolean(
      "do not compare names in peers' certificates with their addresses",
    ),
    "experimental-watch-progress-notify-interval": goDuration(
      "time between notes of progress to silent watchers",
      "10m0s",
    ),
    "experimental-downgrade-check-time": goDuration("time between looks at the state of a downgrade", "5s"),
    "experimental-memory-mlock": noEffect(
      boolean("keep the process in memory"),
      "Node.js cannot lock its memory; turn swap off instead",
    ),
    "experimental-warning-apply-duration": goDuration("a request that takes longer is logged", "100ms"),
    "experimental-txn-mode-write-with-shared-buffer": noEffect(
      boolean("share the read buffer in transactions that write", true),
      NOT_BBOLT,
    ),
    "experimental-bootstrap-defrag-threshold-megabytes": goInteger(
      "defragment the v3 backend at the start if that frees as much; 0: never",
      0,
      "uint",
    ),
    "experimental-stop-grpc-service-on-defrag": boolean(
      "refuse gRPC calls while the v3 backend is defragmented",
    ),
    "experimental-snapshot-catchup-entries": goInteger(
      "entries that stay in the log behind a snapshot, for slow followers",
      5000,
      "uint64",
    ),
  },
  Unsafe: {
    "force-new-cluster": boolean("start the data directory as a cluster of this one member"),
    "unsafe-no-fsync": boolean("do not wait for the disk: a crash of the machine loses data"),
  },
  Other: {
    "config-file": text("YAML or JSON file with the settings; then all other flags are ignored", "", "FILE"),
    version: boolean("say which version this is, and exit"),
  },
  "Only in etcd 3.4": {
    debug: withNote(boolean("log from level debug on"), "deprecated: use --log-level=debug"),
    "log-package-levels": noEffect(text("levels by package"), "use --log-level"),
    "log-output": withNote(text("where the log goes", DEFAULT_LOG_OUTPUT), "deprecated: use --log-outputs"),
    "experimental-backend-bbolt-freelist-type": noEffect(
      text("how bbolt keeps its free pages: array or map", "array"),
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
    "ui-write": extension(boolean("let people change keys on the pages below /ui/, not just read them")),
  },
} as const;

export const NODE_FLAG_GROUPS: FlagGroups = GROUPS;
const FLAGS = flagsOf(GROUPS);
export const NODE_FLAGS: Readonly<Record<string, NodeFlag<unknown>>> = FLAGS;

/** The values of the flags that the node uses. Durations are in milliseconds unless noted. */
export interface NodeSettings {
  readonly name: string;
  readonly dataDir: string;
  readonly walDir: string;
  readonly snapshotCount: number;
  readonly heartbeatInterval: number;
  readonly electionTimeout: number;
  readonly initialElectionTickAdvance: boolean;
  readonly listenPeerUrls: readonly ListenUrl[];
  readonly listenClientUrls: readonly ListenUrl[];
  readonly listenClientHttpUrls: readonly ListenUrl[];
  readonly listenMetricsUrls: readonly ListenUrl[];
  readonly maxSnapshots: number;
  readonly maxWals: number;
  readonly maxRequestBytes: number;
  readonly quotaBackendBytes: number;
  readonly backendBatchInterval: number;
  readonly backendBatchLimit: number;
  readonly maxTxnOps: number;
  readonly maxConcurrentStreams: number;
  readonly enableGrpcGateway: boolean;
  readonly grpcKeepaliveMinTime: number;
  readonly grpcKeepaliveInterval: number;
  readonly grpcKeepaliveTimeout: number;
  readonly socketReusePort: boolean;
  readonly raftReadTimeout: number;
  readonly raftWriteTimeout: number;
  readonly initialAdvertisePeerUrls: readonly ListenUrl[];
  readonly advertiseClientUrls: readonly ListenUrl[];
  readonly initialCluster: string;
  readonly initialClusterState: "new" | "existing";
  readonly initialClusterToken: string;
  readonly discovery: string;
  readonly discoveryFallback: "proxy" | "exit";
  readonly discoveryProxy: string;
  readonly discoveryToken: string;
  readonly discoveryEndpoints: readonly string[];
  readonly discoveryDialTimeout: number;
  readonly discoveryRequestTimeout: number;
  readonly discoveryKeepaliveTime: number;
  readonly discoveryKeepaliveTimeout: number;
  readonly discoveryInsecureTransport: boolean;
  readonly discoveryInsecureSkipTlsVerify: boolean;
  readonly discoveryCert: string;
  readonly discoveryKey: string;
  readonly discoveryCacert: string;
  readonly discoveryUser: string;
  readonly discoveryPassword: string;
  readonly discoverySrv: string;
  readonly discoverySrvName: string;
  readonly strictReconfigCheck: boolean;
  readonly preVote: boolean;
  readonly autoCompactionMode: string;
  readonly autoCompactionRetention: string;
  readonly enableV2: boolean;
  readonly uiWrite: boolean;
  readonly v2Deprecation: "not-yet" | "write-only" | "write-only-drop-data" | "gone";
  readonly certFile: string;
  readonly keyFile: string;
  readonly clientCertFile: string;
  readonly clientKeyFile: string;
  readonly clientCertAuth: boolean;
  readonly clientCrlFile: string;
  readonly clientCertAllowedHostname: readonly string[];
  readonly trustedCaFile: string;
  readonly autoTls: boolean;
  readonly peerCertFile: string;
  readonly peerKeyFile: string;
  readonly peerClientCertFile: string;
  readonly peerClientKeyFile: string;
  readonly peerClientCertAuth: boolean;
  readonly peerTrustedCaFile: string;
  readonly peerCertAllowedCn: readonly string[];
  readonly peerCertAllowedHostname: readonly string[];
  readonly peerAutoTls: boolean;
  readonly peerCrlFile: string;
  /** Years. */
  readonly selfSignedCertValidity: number;
  readonly cipherSuites: readonly string[];
  readonly tlsMinVersion: string;
  readonly tlsMaxVersion: string;
  readonly cors: readonly string[];
  readonly hostWhitelist: readonly string[];
  readonly authToken: string;
  readonly bcryptCost: number;
  /** Seconds. */
  readonly authTokenTtl: number;
  readonly metrics: string;
  readonly logger: string;
  readonly logOutputs: readonly string[];
  readonly enableLogRotation: boolean;
  readonly logLevel: string;
  readonly experimentalEnableDistributedTracing: boolean;
  readonly experimentalDistributedTracingSamplingRate: number;
  readonly experimentalEnableLeaseCheckpoint: boolean;
  readonly experimentalEnableLeaseCheckpointPersist: boolean;
  readonly experimentalInitialCorruptCheck: boolean;
  readonly experimentalCorruptCheckTime: number;
  readonly experimentalCompactHashCheckEnabled: boolean;
  readonly experimentalCompactHashCheckTime: number;
  readonly experimentalCompactionBatchLimit: number;
  readonly experimentalCompactionSleepInterval: number;
  readonly experimentalWatchProgressNotifyInterval: number;
  readonly experimentalDowngradeCheckTime: number;
  readonly experimentalWarningApplyDuration: number;
  readonly experimentalBootstrapDefragThresholdMegabytes: number;
  readonly experimentalStopGrpcServiceOnDefrag: boolean;
  readonly experimentalEnableV2v3: string;
  readonly experimentalPeerSkipClientSanVerification: boolean;
  readonly experimentalSnapshotCatchupEntries: number;
  readonly proxy: "off" | "readonly" | "on";
  readonly proxyFailureWait: number;
  readonly proxyRefreshInterval: number;
  readonly proxyDialTimeout: number;
  readonly proxyWriteTimeout: number;
  readonly proxyReadTimeout: number;
  readonly forceNewCluster: boolean;
  readonly unsafeNoFsync: boolean;
  readonly configFile: string;
  readonly version: boolean;
  readonly debug: boolean;
  readonly logOutput: string;
}

/** Applies the defaults of the flags that are not in `given`. */
export function nodeSettings(given: GivenFlags): NodeSettings {
  return valuesOf(FLAGS, given);
}
