/** A node's validated configuration, with all defaults applied. `readNodeConfig` builds it once. Pure. */

import type { DiscoveryV3Config } from "#discovery-api/client/v3/config.ts";
import type { MinorVersion } from "#etcd-api/proto/etcd-version.ts";
import type { ListenUrl } from "#lib/flags/go-url.ts";
import type { HostPort } from "#lib/host-port.ts";
import type { LogFormat } from "#lib/log/log-format-flag.ts";
import type { V3Config } from "./v3-config.ts";

/** The TLS flags for either clients or peers. A path is empty if it is not set. */
export interface TlsFlags {
  readonly certFile: string;
  readonly keyFile: string;
  /** If set, this certificate and its key are used for outgoing connections instead of the pair above. */
  readonly clientCertFile: string;
  readonly clientKeyFile: string;
  readonly clientCertAuth: boolean;
  readonly trustedCaFile: string;
  readonly crlFile: string;
  readonly autoTls: boolean;
  readonly allowedCommonNames: readonly string[];
  readonly allowedHostnames: readonly string[];
  /** Peers only: `--peer-skip-client-san-verification`. */
  readonly skipClientSanVerification: boolean;
}

export interface NodeConfig {
  readonly name: string;
  readonly dataDir: string;
  /** If empty, the WAL is in `<dataDir>/member/wal`. */
  readonly walDir: string;
  /** The number of applied entries after which a snapshot is taken. */
  readonly snapshotCount: number;
  /** Replaces `snapshotCount` while the cluster version is 3.6 or later. */
  readonly snapshotCountSince36: number;
  readonly snapshotCatchUpEntries: number;
  /** The number of snapshot files to keep. 0 keeps all. */
  readonly maxSnapshots: number;
  /** The number of WAL segments to keep. 0 keeps all. */
  readonly maxWals: number;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly initialElectionTickAdvance: boolean;
  /** `--cluster-version`. Undefined for `auto`. */
  readonly pinnedVersion: MinorVersion | undefined;
  readonly maxLearners: number;
  readonly preVote: boolean;
  readonly strictReconfigCheck: boolean;
  readonly maxRequestBytes: number;
  readonly unsafeNoFsync: boolean;
  readonly forceNewCluster: boolean;

  readonly listenPeerUrls: readonly ListenUrl[];
  readonly listenClientUrls: readonly ListenUrl[];
  readonly listenClientHttpUrls: readonly ListenUrl[];
  readonly listenMetricsUrls: readonly ListenUrl[];
  readonly advertisePeerUrls: readonly string[];
  readonly advertiseClientUrls: readonly string[];

  /** `NAME=URL,…`; empty with discovery. */
  readonly initialCluster: string;
  readonly initialClusterState: "new" | "existing";
  readonly initialClusterToken: string;
  readonly discovery: string;
  readonly discoveryProxy: string;
  readonly discoveryFallback: "proxy" | "exit";
  readonly discoverySrv: string;
  readonly discoverySrvName: string;
  readonly nameServers: readonly HostPort[];
  /** The PEM files for an `https` discovery URL, each empty if it is not set. */
  readonly discoveryTls: Readonly<Record<"caFile" | "certFile" | "keyFile", string>>;
  /** Undefined unless `--discovery-token` is set. */
  readonly discoveryV3: DiscoveryV3Config | undefined;

  readonly v3: V3Config;

  readonly enableV2: boolean;
  /** Whether the node's web pages may change keys. */
  readonly uiWrite: boolean;
  readonly v2Deprecation:
    | "not-yet"
    | "write-only"
    | "write-only-skip-check"
    | "write-only-drop-data"
    | "gone";
  readonly cors: readonly string[];
  readonly hostWhitelist: readonly string[];
  readonly metrics: "basic" | "extensive";

  readonly clientTls: TlsFlags;
  readonly peerTls: TlsFlags;
  readonly selfSignedCertValidityYears: number;
  /** Go's names for the suites. An empty list selects the runtime's defaults. */
  readonly cipherSuites: readonly string[];
  readonly tlsMinVersion: "TLSv1.2" | "TLSv1.3";
  readonly tlsMaxVersion: "TLSv1.2" | "TLSv1.3" | undefined;
  readonly socketReusePort: boolean;
  readonly raftReadTimeoutMs: number;
  readonly raftWriteTimeoutMs: number;

  readonly proxy: "off" | "on" | "readonly";
  readonly proxyLendsCert: boolean;
  readonly proxyFailureWaitMs: number;
  readonly proxyRefreshIntervalMs: number;
  readonly proxyDialTimeoutMs: number;
  /** 0 means no limit. */
  readonly proxyWriteTimeoutMs: number;
  /** 0 means no limit. */
  readonly proxyReadTimeoutMs: number;

  readonly logLevel: "debug" | "info" | "warn" | "error" | "panic" | "fatal";
  readonly logFormat?: LogFormat;
  /** `stderr`, `stdout`, `systemd/journal` or paths. */
  readonly logOutputs: readonly string[];
  /**
   * quorate does not rotate logs. This setting only creates the log's directory and makes a new log file private, as it
   * does in etcd.
   */
  readonly enableLogRotation?: boolean;
}
