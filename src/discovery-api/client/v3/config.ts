/** The settings of the v3 discovery client. Pure. */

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
