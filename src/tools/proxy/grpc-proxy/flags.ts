/** Flags of `quorate grpc-proxy start`, which are etcd's. Source: etcd `server/etcdmain/grpc_proxy.go@v3.5.16`. */
import { UsageError } from "#lib/errors.ts";
import {
  boolean,
  type FlagGroups,
  type FlagValues,
  integer,
  list,
  type MergedGroups,
  text,
} from "#lib/flags/flags.ts";
import { goDuration } from "#lib/flags/go-values.ts";
import { parseFlags, refuseArguments } from "#lib/flags/parse.ts";
import { type HostPort } from "#lib/host-port.ts";
import { parseHostPort, type SrvOptions } from "../gateway-flags.ts";

/** The paths of a certificate, its key and a CA. Each is empty if unset. */
export interface ProxyTlsFiles {
  readonly certFile: string;
  readonly keyFile: string;
  readonly trustedCaFile: string;
}

export interface GrpcProxyOptions {
  readonly listen: HostPort;
  /** `--listen-addr`, as it was given. */
  readonly listenText: string;
  /** `--metrics-addr`: `http://HOST:PORT` or `https://…`. */
  readonly metrics:
    | { readonly address: HostPort; readonly isSecure: boolean; readonly text: string }
    | undefined;
  readonly endpoints: readonly string[];
  readonly srv: SrvOptions;
  /** 0 disables the sync. */
  readonly endpointsSyncMs: number;
  readonly dialKeepaliveMs: number;
  readonly dialKeepaliveTimeoutMs: number;
  readonly permitWithoutStream: boolean;
  readonly sendBytesMax: number;
  readonly receiveBytesMax: number;
  /** TLS for connections to the cluster. */
  readonly clusterTls: ProxyTlsFiles & { readonly skipVerification: boolean };
  /** TLS for connections from clients. */
  readonly listenTls: ProxyTlsFiles & { readonly autoTls: boolean; readonly crlFile: string };
  readonly cipherSuites: readonly string[];
  readonly dataDir: string;
  readonly selfSignedCertValidityYears: number;
  /** If this is empty, clients get the cluster's real member list. */
  readonly advertiseClientUrl: string;
  readonly resolverPrefix: string;
  readonly resolverTtlSeconds: number;
  readonly isOrdered: boolean;
  readonly isDebugging: boolean;
  readonly keepalive: { readonly minTimeMs: number; readonly intervalMs: number; readonly timeoutMs: number };
  readonly concurrentStreamsMax: number;
  /** The given flags that have no effect. */
  readonly idle: readonly string[];
}

const MAX_INT32 = 2_147_483_647;
const MAX_UINT32 = 4_294_967_295;
const DURATION = "20s";

const FLAGS = {
  Proxy: {
    "listen-addr": text("listen address", "127.0.0.1:23790", "HOST:PORT"),
    endpoints: list("etcd cluster endpoints", { fallback: ["127.0.0.1:2379"], placeholder: "URL" }),
    "endpoints-auto-sync-interval": goDuration(
      "how often to refresh the endpoints from the cluster; 0 disables it",
      "0s",
    ),
    "advertise-client-url": text(
      "address to register and to return as the member list; if empty, the real members are returned",
      "127.0.0.1:23790",
      "HOST:PORT",
    ),
    "resolver-prefix": text("key prefix that all proxies register under", "", "PREFIX"),
    "resolver-ttl": integer("TTL of the proxy's registration, in seconds", 0, 0, MAX_INT32),
    "metrics-addr": text("additional address for /metrics and /health", "", "URL"),
    "data-dir": text("directory for the --auto-tls certificate", "default.proxy", "DIR"),
    debug: boolean("enable debug logging"),
    "enable-pprof": boolean("no effect; use --cpu-prof or --inspect in NODE_OPTIONS instead"),
  },
  "Connections to the cluster": {
    "dial-keepalive-time": goDuration("how often to ping an idle connection; 0 disables pings", "0s"),
    "dial-keepalive-timeout": goDuration(
      "how long to wait for a ping response before disconnecting",
      DURATION,
    ),
    "permit-without-stream": boolean("also ping connections without calls"),
    "max-send-bytes": integer("maximum size of a message to the cluster, in bytes", 1_572_864, 0, MAX_INT32),
    "max-recv-bytes": integer(
      "maximum size of a message from the cluster, in bytes",
      MAX_INT32,
      0,
      MAX_INT32,
    ),
    cert: text("client certificate (PEM)", "", "FILE"),
    key: text("private key for --cert (PEM)", "", "FILE"),
    cacert: text("CA bundle to verify members with, instead of the system's (PEM)", "", "FILE"),
    "insecure-skip-tls-verify": boolean("do not verify the members' certificates (for testing only)"),
  },
  "Connections from clients": {
    "cert-file": text("server certificate for client connections (PEM)", "", "FILE"),
    "key-file": text("private key for --cert-file (PEM)", "", "FILE"),
    "trusted-ca-file": text("CA bundle to verify client certificates with (PEM)", "", "FILE"),
    "auto-tls": boolean("use a self-signed certificate for client connections"),
    "client-crl-file": text("revocation list for client certificates", "", "FILE"),
    "listen-cipher-suites": list("allowed TLS 1.2 cipher suites, using Go's names"),
    "self-signed-cert-validity": integer("lifetime of self-signed certificates, in years", 1, 0, 1000),
    "grpc-keepalive-min-time": goDuration(
      "minimum time between a client's pings; faster clients are disconnected",
      "5s",
    ),
    "grpc-keepalive-interval": goDuration("how often to ping an idle client", "2h0m0s"),
    "grpc-keepalive-timeout": goDuration(
      "how long to wait for a ping response before disconnecting",
      DURATION,
    ),
    "max-concurrent-streams": integer("maximum concurrent calls per connection", MAX_UINT32, 0, MAX_UINT32),
  },
  DNS: {
    "discovery-srv": text("domain whose SRV records list the client endpoints", "", "DOMAIN"),
    "discovery-srv-name": text("suffix of the SRV service name: _etcd-client-NAME._tcp", "", "NAME"),
    "insecure-discovery": boolean("accept endpoints without TLS from SRV records"),
  },
  Experimental: {
    "experimental-serializable-ordering": boolean(
      "never serve a read from an older revision than an earlier read",
    ),
  },
};

/** etcd's flags for modes that this proxy lacks. They are parsed only to be rejected, and `--help` omits them. */
const UNSUPPORTED = { namespace: text(""), "experimental-leasing-prefix": text("") };

export const GRPC_PROXY_FLAGS: FlagGroups = FLAGS;

/** @throws UsageError */
export function readGrpcProxyOptions(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): GrpcProxyOptions | "help" {
  const { values, rest, help } = parseFlags({ ...FLAGS, UNSUPPORTED }, argv, environment);
  if (help) return "help";
  refuseArguments(rest);
  // Ignoring these flags would expose keys outside the namespace, or make other proxies serve stale leased keys.
  if (values.namespace !== "") throw unsupported("namespace", "prefix the keys in the client");
  if (values.experimentalLeasingPrefix !== "")
    throw unsupported("experimental-leasing-prefix", "remove it from all proxies and use serializable reads");
  check(values);
  return {
    listen: parseHostPort(
      values.listenAddr,
      `bad value ${JSON.stringify(values.listenAddr)} for --listen-addr: expected HOST:PORT`,
    ),
    listenText: values.listenAddr,
    metrics: values.metricsAddr === "" ? undefined : metricsOf(values.metricsAddr),
    endpoints: values.endpoints,
    srv: {
      domain: values.discoverySrv,
      suffix: values.discoverySrvName,
      isInsecure: values.insecureDiscovery,
      trustedCaFile: values.cacert,
    },
    endpointsSyncMs: values.endpointsAutoSyncInterval,
    dialKeepaliveMs: values.dialKeepaliveTime,
    dialKeepaliveTimeoutMs: values.dialKeepaliveTimeout,
    permitWithoutStream: values.permitWithoutStream,
    sendBytesMax: values.maxSendBytes || MAX_INT32,
    receiveBytesMax: values.maxRecvBytes || MAX_INT32,
    clusterTls: {
      certFile: values.cert,
      keyFile: values.key,
      trustedCaFile: values.cacert,
      skipVerification: values.insecureSkipTlsVerify,
    },
    listenTls: {
      certFile: values.certFile,
      keyFile: values.keyFile,
      trustedCaFile: values.trustedCaFile,
      autoTls: values.autoTls,
      crlFile: values.clientCrlFile,
    },
    cipherSuites: values.listenCipherSuites,
    dataDir: values.dataDir,
    selfSignedCertValidityYears: values.selfSignedCertValidity,
    advertiseClientUrl: values.advertiseClientUrl,
    resolverPrefix: values.resolverPrefix,
    resolverTtlSeconds: values.resolverTtl,
    isOrdered: values.experimentalSerializableOrdering,
    isDebugging: values.debug,
    keepalive: {
      minTimeMs: values.grpcKeepaliveMinTime,
      intervalMs: values.grpcKeepaliveInterval,
      timeoutMs: values.grpcKeepaliveTimeout,
    },
    concurrentStreamsMax: values.maxConcurrentStreams,
    idle: values.enablePprof ? ["--enable-pprof"] : [],
  };
}

function unsupported(flag: string, alternative: string): UsageError {
  return new UsageError(
    `--${flag} is not supported; ${alternative}, or run etcd's own 'etcd grpc-proxy' in front of the cluster`,
  );
}

/** @throws UsageError with etcd's message, if it has one. */
function check(values: FlagValues<MergedGroups<typeof FLAGS>>): void {
  const { resolverPrefix: prefix, resolverTtl: ttl, advertiseClientUrl: advertised } = values;
  if (prefix !== "" && ttl < 1)
    throw new UsageError(`invalid resolver-ttl ${ttl}: --resolver-prefix needs one`);
  if (prefix === "" && ttl > 0) throw new UsageError(`invalid resolver-prefix "": --resolver-ttl needs one`);
  if (prefix !== "" && advertised === "") {
    throw new UsageError('invalid advertise-client-url "": --resolver-prefix needs an address to register');
  }
  if (values.autoTls && values.selfSignedCertValidity === 0) {
    throw new UsageError("selfSignedCertValidity is invalid,it should be greater than 0");
  }
  if ((values.cert === "") !== (values.key === ""))
    throw new UsageError("--cert and --key must be set together");
  if (
    (values.certFile === "") !== (values.keyFile === "") ||
    (values.certFile === "" && values.trustedCaFile !== "")
  ) {
    throw new UsageError("--cert-file and --key-file must be set together, and --trusted-ca-file needs both");
  }
  if (values.endpoints.length === 0)
    throw new UsageError("--endpoints is empty: set it to the cluster's client URLs");
}

function metricsOf(given: string): NonNullable<GrpcProxyOptions["metrics"]> {
  const [, scheme = "", rest = ""] = /^(https?):\/\/(.+)$/.exec(given) ?? [];
  const address = parseHostPort(
    rest.replace(/\/$/, ""),
    `bad value ${JSON.stringify(given)} for --metrics-addr: expected http://HOST:PORT or https://HOST:PORT`,
  );
  return { address, isSecure: scheme === "https", text: given };
}
