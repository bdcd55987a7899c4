/** The part of `NodeConfig` for bootstrapping with `--discovery-token`. Pure. */
import type { NodeSettings } from "./node-settings.ts";

/** Source: etcd `server/embed/config.go@release-3.6`, `client/v3/config.go` (ConfigSpec). */
export interface DiscoveryV3Config {
  /** Arbitrary text, which is hashed unchanged into every ID. */
  readonly token: string;
  /** `http://HOST:PORT`, `https://HOST:PORT` or `HOST:PORT`; at least one. */
  readonly endpoints: readonly string[];
  readonly dialTimeoutMs: number;
  /** The timeout of each Range and Put. Watches have no timeout. */
  readonly requestTimeoutMs: number;
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  /** Whether endpoints without a scheme use TLS. */
  readonly useTls: boolean;
  readonly insecureSkipTlsVerify: boolean;
  /** Paths of PEM files, or empty if not set. */
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  /** The name expected in the service's certificate. If empty, the endpoint's host is expected. */
  readonly serverName: string;
  /** Either both are set or both are empty. As in etcd, one alone is ignored. */
  readonly user: string;
  readonly password: string;
}

/** Returns undefined if no token is set. */
export function discoveryV3Config(settings: NodeSettings, serverName: string): DiscoveryV3Config | undefined {
  const { discoveryToken: token, discoveryEndpoints: endpoints } = settings;
  if (token === "") return undefined;
  const [certFile, keyFile, caFile] = [
    settings.discoveryCert,
    settings.discoveryKey,
    settings.discoveryCacert,
  ];
  const hasUser = settings.discoveryUser !== "" && settings.discoveryPassword !== "";
  return {
    token,
    endpoints,
    dialTimeoutMs: settings.discoveryDialTimeout,
    requestTimeoutMs: settings.discoveryRequestTimeout,
    keepaliveTimeMs: settings.discoveryKeepaliveTime,
    keepaliveTimeoutMs: settings.discoveryKeepaliveTimeout,
    useTls: !settings.discoveryInsecureTransport || [certFile, keyFile, caFile].some((file) => file !== ""),
    insecureSkipTlsVerify: settings.discoveryInsecureSkipTlsVerify,
    certFile,
    keyFile,
    caFile,
    serverName,
    user: hasUser ? settings.discoveryUser : "",
    password: hasUser ? settings.discoveryPassword : "",
  };
}
