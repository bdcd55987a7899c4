/**
 * Every flag of `quorate node`: those of etcd 3.5.16, those that only 3.4.23 has, and those that both ignore. How they
 * are read is etcd's to the letter; what becomes of each is its `standing`, and docs/flags.md lists it. Pure.
 * Source: etcd `server/etcdmain/{config,help}.go`, `server/embed/config.go`.
 */

import { valuesOf } from "../../lib/flags/go-flags.ts";
import type { ListenUrl } from "../../lib/flags/go-url.ts";
import {
  goBoolean,
  goChoice,
  goDuration,
  goInteger,
  goOrigins,
  goText,
  goTexts,
  goUrls,
} from "../../lib/flags/go-values.ts";
import { DISCOVERY_V3_FLAGS, type DiscoveryV3Settings } from "./discovery-v3-flags.ts";
import { does, idle, type NodeFlag, old, own, refused } from "./node-flag.ts";

export const DEFAULT_NAME = "default";
export const DEFAULT_PEER_URL = "http://localhost:2380";
export const DEFAULT_CLIENT_URL = "http://localhost:2379";
export const DEFAULT_LOG_OUTPUT = "default";

const NO_TRACING = "there is no tracing";
const NOT_BBOLT = "what it tunes is bbolt, which is not the node's own backend";

const FLAGS = {
  Member: {
    name: does(goText(DEFAULT_NAME, "NAME"), "human-readable name of this member"),
    "data-dir": does(goText("", "DIR"), "data directory; NAME.etcd unless given"),
    "wal-dir": does(goText("", "DIR"), "directory of its own for the write-ahead log"),
    "snapshot-count": does(goInteger("uint64", 100_000), "applied entries after which a snapshot is taken"),
    "heartbeat-interval": does(goInteger("uint", 100), "time between heartbeats, in milliseconds"),
    "election-timeout": does(
      goInteger("uint", 1000),
      "time without a leader until an election, in milliseconds; five heartbeats at least",
    ),
    "initial-election-tick-advance": does(
      goBoolean(true),
      "skip most of the first election timeout after a start",
    ),
    "listen-peer-urls": does(goUrls(DEFAULT_PEER_URL), "URLs to listen on for other members"),
    "listen-client-urls": does(goUrls(DEFAULT_CLIENT_URL), "URLs to listen on for clients"),
    "listen-client-http-urls": does(
      goUrls(""),
      "URLs to listen on for HTTP clients only; --listen-client-urls then serve gRPC alone",
    ),
    "max-snapshots": does(goInteger("uint", 5), "snapshot files that are kept; 0: all"),
    "max-wals": does(goInteger("uint", 5), "files of the write-ahead log that are kept; 0: all"),
    "quota-backend-bytes": does(
      goInteger("int64", 0),
      "size of the v3 keyspace at which writes are refused; 0: 2 GiB, negative: none",
    ),
    "backend-bbolt-freelist-type": idle(
      goText("map"),
      "how bbolt keeps its free pages: array or map",
      NOT_BBOLT,
    ),
    "backend-batch-interval": does(goDuration("0s"), "longest time until the v3 backend commits; 0: 100ms"),
    "backend-batch-limit": does(goInteger("int", 0), "changes after which the v3 backend commits; 0: 10000"),
    "max-txn-ops": does(goInteger("uint", 128), "operations that a v3 transaction may have"),
    "max-request-bytes": does(goInteger("uint", 1_572_864), "largest request that goes through the log"),
    "max-concurrent-streams": does(
      goInteger("uint32", 4_294_967_295),
      "requests at a time on one gRPC connection, and of all clients of the JSON gateway; 0: no limit",
    ),
    "enable-grpc-gateway": does(goBoolean(true), "serve the v3 API as JSON, too"),
    "grpc-keepalive-min-time": does(
      goDuration("5s"),
      "pings from a client that come faster end its connection",
    ),
    "grpc-keepalive-interval": does(goDuration("2h0m0s"), "time between pings to a silent client; 0: none"),
    "grpc-keepalive-timeout": does(
      goDuration("20s"),
      "a ping without an answer for this long ends the connection",
    ),
    "socket-reuse-port": does(
      goBoolean(false),
      "let other processes listen on the same ports (SO_REUSEPORT)",
    ),
    "socket-reuse-address": does(
      goBoolean(false),
      "listen on addresses in TIME_WAIT (SO_REUSEADDR)",
      "always on: Node.js sets it on every listener",
    ),
    "raft-read-timeout": does(goDuration("5s"), "a peer connection silent for this long ends; 5s at least"),
    "raft-write-timeout": does(
      goDuration("5s"),
      "a write to a peer that takes longer ends its connection; 5s at least",
    ),
  },
  Clustering: {
    "initial-advertise-peer-urls": does(goUrls(DEFAULT_PEER_URL), "own URLs that the other members are told"),
    "initial-cluster": does(
      goText(`${DEFAULT_NAME}=${DEFAULT_PEER_URL}`, "NAME=URL"),
      "the first members; each name with its peer URLs",
    ),
    "initial-cluster-state": does(
      goChoice(["new", "existing"], "new"),
      "new, or existing to join a cluster that runs; without effect once there is data",
    ),
    "initial-cluster-token": does(goText("etcd-cluster"), "tells clusters apart that have the same URLs"),
    "advertise-client-urls": does(goUrls(DEFAULT_CLIENT_URL), "own URLs that clients are told"),
    discovery: does(goText("", "URL"), "discovery URL for the first start, as `quorate new` prints it"),
    "discovery-fallback": does(
      goChoice(["proxy", "exit"], "proxy"),
      "what a node becomes that comes after the token's last member",
    ),
    "discovery-proxy": does(goText("", "URL"), "HTTP proxy on the way to the discovery service"),
    ...DISCOVERY_V3_FLAGS,
    "discovery-srv": does(goText("", "DOMAIN"), "domain whose SRV records name the first members"),
    "discovery-srv-name": does(goText("", "NAME"), "suffix of the SRV service names"),
    "strict-reconfig-check": does(goBoolean(true), "refuse changes of membership that would lose the quorum"),
    "pre-vote": does(goBoolean(true), "ask before an election whether it could be won"),
    "auto-compaction-retention": does(
      goText("0"),
      "v3 history that is kept; 0: all, a number: hours or revisions",
    ),
    "auto-compaction-mode": does(
      goText("periodic"),
      "unit of --auto-compaction-retention: periodic (time) or revision",
    ),
    "enable-v2": does(goBoolean(false), "serve the v2 API"),
    "v2-deprecation": does(
      goChoice(
        ["not-yet", "write-only", "write-only-drop-data", "gone"],
        "not-yet",
        (given) => `invalid value ${JSON.stringify(given)}`,
      ),
      "from write-only on, a snapshot with v2 keys of clients is refused at the start",
    ),
  },
  Security: {
    "cert-file": does(goText("", "FILE"), "certificate of the client listeners (PEM)"),
    "key-file": does(goText("", "FILE"), "its private key"),
    "client-cert-file": does(goText("", "FILE"), "certificate towards members' client listeners, as a proxy"),
    "client-key-file": does(goText("", "FILE"), "its private key"),
    "client-cert-auth": does(goBoolean(false), "accept only clients with a certificate of --trusted-ca-file"),
    "client-crl-file": does(goText("", "FILE"), "revoked client certificates"),
    "client-cert-allowed-hostname": does(
      goTexts([], { unique: false }),
      "names of which a client's certificate must have one",
    ),
    "trusted-ca-file": does(
      goText("", "FILE"),
      "authorities of client certificates; given, they are required",
    ),
    "auto-tls": does(goBoolean(false), "make a self-signed certificate for the client listeners"),
    "peer-cert-file": does(goText("", "FILE"), "certificate of the peer listeners, and towards peers (PEM)"),
    "peer-key-file": does(goText("", "FILE"), "its private key"),
    "peer-client-cert-file": does(goText("", "FILE"), "certificate towards peers, if another one"),
    "peer-client-key-file": does(goText("", "FILE"), "its private key"),
    "peer-client-cert-auth": does(
      goBoolean(false),
      "accept only peers with a certificate of --peer-trusted-ca-file",
    ),
    "peer-trusted-ca-file": does(goText("", "FILE"), "authorities of peers' certificates"),
    "peer-cert-allowed-cn": does(
      goTexts([], { unique: false }),
      "common names of which a peer's certificate must have one",
    ),
    "peer-cert-allowed-hostname": does(
      goTexts([], { unique: false }),
      "names of which a peer's certificate must have one",
    ),
    "peer-auto-tls": does(goBoolean(false), "make a self-signed certificate for the peer listeners"),
    "peer-crl-file": does(goText("", "FILE"), "revoked peer certificates"),
    "self-signed-cert-validity": does(goInteger("uint", 1), "years that self-signed certificates are valid"),
    "cipher-suites": does(
      goTexts([], { unique: false }),
      "TLS 1.2 cipher suites that are accepted, by Go's names; the runtime's choice unless given",
    ),
    "tls-min-version": does(goText("TLS1.2"), "lowest TLS version: TLS1.2 or TLS1.3"),
    "tls-max-version": does(goText(""), "highest TLS version: TLS1.2 or TLS1.3"),
    cors: does(goOrigins(), "origins of web pages that may ask; *: all"),
    "host-whitelist": does(
      goTexts(["*"], { unique: true }),
      "host names that HTTP requests may have where there is no TLS; * or empty: all",
    ),
  },
  Auth: {
    "auth-token": does(goText("simple"), "v3 token: simple, or jwt with its options"),
    "bcrypt-cost": does(
      goInteger("uint", 10),
      "cost of hashing v3 passwords, 4 to 31",
      "passwords of the v2 API always cost 10, as in etcd",
    ),
    "auth-token-ttl": does(goInteger("uint", 300), "seconds that a simple v3 token lives"),
  },
  "Profiling and monitoring": {
    "enable-pprof": idle(
      goBoolean(false),
      "serve /debug/pprof/",
      "it is Go's; use Node.js' --cpu-prof or --inspect in NODE_OPTIONS",
    ),
    metrics: does(goText("basic"), "basic, or extensive with histograms of every gRPC call"),
    "listen-metrics-urls": does(goUrls(""), "more URLs that serve /metrics and /health"),
  },
  Logging: {
    logger: does(goText("zap"), "zap is the only one"),
    "log-outputs": does(
      goTexts([DEFAULT_LOG_OUTPUT], { unique: true }),
      "where the log goes: stderr, stdout, systemd/journal, or files",
      "default and systemd/journal are standard error, which systemd reads",
    ),
    "log-level": does(goText("info"), "least level that is logged: debug, info, warn, error, panic or fatal"),
    "enable-log-rotation": does(goBoolean(false), "rotate the one file in --log-outputs"),
    "log-rotation-config-json": does(
      goText('{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}', "JSON"),
      "MB after which the file is rotated, days and number of old files that are kept (0: all), names in local time, gzip",
    ),
  },
  "Distributed tracing": {
    "experimental-enable-distributed-tracing": idle(goBoolean(false), "trace with OpenTelemetry", NO_TRACING),
    "experimental-distributed-tracing-address": idle(goText("localhost:4317"), "the collector", NO_TRACING),
    "experimental-distributed-tracing-service-name": idle(goText("etcd"), "name of the service", NO_TRACING),
    "experimental-distributed-tracing-instance-id": idle(goText(""), "name of the instance", NO_TRACING),
    "experimental-distributed-tracing-sampling-rate": idle(
      goInteger("int", 0),
      "samples of a million spans",
      NO_TRACING,
    ),
  },
  Proxy: {
    proxy: does(goChoice(["off", "readonly", "on"], "off"), "serve as a proxy to the cluster's members"),
    "proxy-failure-wait": does(goInteger("uint", 5000), "milliseconds that a failed endpoint is left alone"),
    "proxy-refresh-interval": does(goInteger("uint", 30_000), "milliseconds between looks at the membership"),
    "proxy-dial-timeout": does(goInteger("uint", 1000), "milliseconds to connect to a member"),
    "proxy-write-timeout": does(goInteger("uint", 5000), "milliseconds to write to a member"),
    "proxy-read-timeout": does(
      goInteger("uint", 0),
      "milliseconds to wait for a member's bytes; 0: for ever",
    ),
  },
  Experimental: {
    "experimental-initial-corrupt-check": does(
      goBoolean(false),
      "compare v3 data with the other members' before serving",
    ),
    "experimental-corrupt-check-time": does(goDuration("0s"), "time between comparisons of v3 data; 0: none"),
    "experimental-compact-hash-check-enabled": does(
      goBoolean(false),
      "compare v3 data with the other members' at compactions",
    ),
    "experimental-compact-hash-check-time": does(goDuration("1m0s"), "time between those comparisons"),
    "experimental-enable-v2v3": refused(
      goText("", "PREFIX"),
      "serve the v2 API from v3 keys below a prefix",
      "it is not emulated; --enable-v2 serves the v2 API from its own tree, as etcd does by default",
    ),
    "experimental-enable-lease-checkpoint": does(
      goBoolean(false),
      "tell the others how long leases still live",
    ),
    "experimental-enable-lease-checkpoint-persist": does(
      goBoolean(false),
      "keep that; needs --experimental-enable-lease-checkpoint",
    ),
    "experimental-compaction-batch-limit": does(goInteger("int", 1000), "v3 revisions deleted in one batch"),
    "experimental-compaction-sleep-interval": does(goDuration("10ms"), "pause between those batches"),
    "experimental-peer-skip-client-san-verification": does(
      goBoolean(false),
      "do not compare names in peers' certificates with their addresses",
    ),
    "experimental-watch-progress-notify-interval": does(
      goDuration("10m0s"),
      "time between notes of progress to silent watchers",
    ),
    "experimental-downgrade-check-time": does(
      goDuration("5s"),
      "time between looks at the state of a downgrade",
    ),
    "experimental-memory-mlock": idle(
      goBoolean(false),
      "keep the process in memory",
      "Node.js cannot lock its memory; turn swap off instead",
    ),
    "experimental-warning-apply-duration": does(goDuration("100ms"), "a request that takes longer is logged"),
    "experimental-txn-mode-write-with-shared-buffer": idle(
      goBoolean(true),
      "share the read buffer in transactions that write",
      NOT_BBOLT,
    ),
    "experimental-bootstrap-defrag-threshold-megabytes": does(
      goInteger("uint", 0),
      "defragment the v3 backend at the start if that frees as much; 0: never",
    ),
    "experimental-stop-grpc-service-on-defrag": does(
      goBoolean(false),
      "refuse gRPC calls while the v3 backend is defragmented",
    ),
    "experimental-snapshot-catchup-entries": does(
      goInteger("uint64", 5000),
      "entries that stay in the log behind a snapshot, for slow followers",
    ),
  },
  Unsafe: {
    "force-new-cluster": does(goBoolean(false), "start the data directory as a cluster of this one member"),
    "unsafe-no-fsync": does(goBoolean(false), "do not wait for the disk: a crash of the machine loses data"),
  },
  Other: {
    "config-file": does(
      goText("", "FILE"),
      "YAML or JSON file with the settings; then all other flags are ignored",
    ),
    version: does(goBoolean(false), "say which version this is, and exit"),
  },
  "Only in etcd 3.4": {
    debug: does(goBoolean(false), "log from level debug on", "deprecated: --log-level=debug"),
    "log-package-levels": idle(goText(""), "levels by package", "the log has one level: --log-level"),
    "log-output": does(goText(DEFAULT_LOG_OUTPUT), "where the log goes", "deprecated: --log-outputs"),
    "experimental-backend-bbolt-freelist-type": idle(
      goText("array"),
      "how bbolt keeps its free pages: array or map",
      NOT_BBOLT,
    ),
  },
  "Ignored by etcd, too": {
    "cluster-active-size": old(),
    "cluster-remove-delay": old(),
    "cluster-sync-interval": old(),
    config: old(),
    force: old(),
    "max-result-buffer": old(),
    "max-retry-attempts": old(),
    "peer-heartbeat-interval": old(),
    "peer-election-timeout": old(),
    "retry-interval": old(),
    snapshot: old(),
    v: old(),
    vv: old(),
    "test.coverprofile": old(),
    "test.outputdir": old(),
  },
  "Only in quorate": {
    "ui-write": own(goBoolean(false), "let people change keys on the pages below /ui/, not just read them"),
  },
} as const;

export const NODE_FLAGS: Readonly<Record<string, Readonly<Record<string, NodeFlag<unknown>>>>> = FLAGS;

/** The values that something is made of; the others are only checked. Durations are milliseconds unless said otherwise. */
export interface NodeSettings extends DiscoveryV3Settings {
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
  readonly enablePprof: boolean;
  readonly metrics: string;
  readonly logger: string;
  readonly logOutputs: readonly string[];
  readonly logLevel: string;
  readonly enableLogRotation: boolean;
  readonly logRotationConfigJson: string;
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

/** @param found Flags that were given, by name; the others have their defaults. */
export function nodeSettings(found: ReadonlyMap<string, unknown>): NodeSettings {
  return valuesOf(FLAGS, found);
}
