/** The values of the flags that the node uses. Durations are in milliseconds unless noted. Pure. */
import type { ListenUrl } from "../../lib/flags/go-url.ts";
import type { MinorVersion } from "../../wire/proto/etcd-version.ts";
import type { Features } from "./feature-gates.ts";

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
  readonly discoveryReplace: boolean;
  readonly discoveryReplaceAfter: number;
  readonly discoveryClusterId: string;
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
  readonly clusterVersion: MinorVersion | "auto";
  readonly strictReconfigCheck: boolean;
  readonly preVote: boolean;
  readonly autoCompactionMode: string;
  readonly autoCompactionRetention: string;
  readonly enableV2: boolean;
  readonly uiWrite: boolean;
  readonly v2Deprecation:
    | "not-yet"
    | "write-only"
    | "write-only-skip-check"
    | "write-only-drop-data"
    | "gone";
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
  readonly logFormat: string;
  readonly warningUnaryRequestDuration: number;
  readonly maxLearners: number;
  /** The gates that `--feature-gates` lists. */
  readonly featureGates: Partial<Features>;
  /** The state of every gate. */
  readonly features: Features;
  readonly enableDistributedTracing: boolean;
  readonly distributedTracingSamplingRate: number;
  readonly corruptCheckTime: number;
  readonly compactHashCheckTime: number;
  readonly compactionBatchLimit: number;
  readonly compactionSleepInterval: number;
  readonly watchProgressNotifyInterval: number;
  readonly downgradeCheckTime: number;
  readonly warningApplyDuration: number;
  readonly bootstrapDefragThresholdMegabytes: number;
  readonly experimentalEnableV2v3: string;
  readonly peerSkipClientSanVerification: boolean;
  readonly snapshotCatchupEntries: number;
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
