/** A node's validated configuration, with all defaults applied. `readNodeConfig` builds it once. Pure. */

import type { DiscoveryV3Config } from "#discovery-api/client/v3/config.ts";
import type { MinorVersion } from "#etcd-api/proto/etcd-version.ts";
import type { HostPort } from "#lib/host-port.ts";
import type { LogFormat } from "#lib/log/log-format-flag.ts";
import type { NodeSettings } from "./node-flags.ts";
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

/** The settings that the configuration takes over as they are. Their flags' help texts describe them. */
const UNCHANGED = [
  "name",
  "walDir",
  "snapshotCount",
  "maxSnapshots",
  "maxWals",
  "initialElectionTickAdvance",
  "maxLearners",
  "preVote",
  "strictReconfigCheck",
  "maxRequestBytes",
  "unsafeNoFsync",
  "forceNewCluster",
  "listenPeerUrls",
  "listenClientUrls",
  "listenClientHttpUrls",
  "listenMetricsUrls",
  "initialClusterState",
  "initialClusterToken",
  "discovery",
  "discoveryProxy",
  "discoveryFallback",
  "discoverySrv",
  "discoverySrvName",
  "enableV2",
  "uiWrite",
  "v2Deprecation",
  "cors",
  "hostWhitelist",
  "cipherSuites",
  "socketReusePort",
  "proxy",
] as const;

type UnchangedSettings = Pick<NodeSettings, (typeof UNCHANGED)[number]>;

export function pickUnchangedSettings(settings: NodeSettings): UnchangedSettings {
  return Object.fromEntries(UNCHANGED.map((name) => [name, settings[name]])) as UnchangedSettings;
}

export interface NodeConfig extends UnchangedSettings {
  readonly dataDir: string;
  /** Replaces `snapshotCount` while the cluster version is 3.6 or later. */
  readonly snapshotCountSince36: number;
  readonly snapshotCatchUpEntries: number;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  /** `--cluster-version`. Undefined for `auto`. */
  readonly pinnedVersion: MinorVersion | undefined;

  readonly advertisePeerUrls: readonly string[];
  readonly advertiseClientUrls: readonly string[];

  /** `NAME=URL,…`; empty with discovery. */
  readonly initialCluster: string;
  readonly nameServers: readonly HostPort[];
  /** The PEM files for an `https` discovery URL, each empty if it is not set. */
  readonly discoveryTls: Readonly<Record<"caFile" | "certFile" | "keyFile", string>>;
  /** Undefined unless `--discovery-token` is set. */
  readonly discoveryV3: DiscoveryV3Config | undefined;

  readonly v3: V3Config;

  readonly metrics: "basic" | "extensive";

  readonly clientTls: TlsFlags;
  readonly peerTls: TlsFlags;
  readonly selfSignedCertValidityYears: number;
  readonly tlsMinVersion: "TLSv1.2" | "TLSv1.3";
  readonly tlsMaxVersion: "TLSv1.2" | "TLSv1.3" | undefined;
  readonly raftReadTimeoutMs: number;
  readonly raftWriteTimeoutMs: number;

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
