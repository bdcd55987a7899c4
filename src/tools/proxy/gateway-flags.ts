/** Flags of `quorate gateway start`, which are etcd's. Source: etcd `server/etcdmain/gateway.go@v3.5.16`. */
import { UsageError } from "#lib/errors.ts";
import { boolean, type FlagGroups, formerly, list, text } from "#lib/flags/flags.ts";
import { goDuration } from "#lib/flags/go-values.ts";
import { parseFlags, refuseArguments } from "#lib/flags/parse.ts";
import { type HostPort } from "#lib/host-port.ts";
import { decodeZone } from "#lib/ipv6-zone.ts";

export interface GatewayOptions {
  readonly listen: HostPort;
  /** Used if DNS yields no endpoints. */
  readonly endpoints: readonly HostPort[];
  readonly srv: SrvOptions;
  readonly retryDelayMs: number;
}

export interface SrvOptions {
  /** `--discovery-srv`; empty disables DNS discovery. */
  readonly domain: string;
  /** `--discovery-srv-name`: `_etcd-client-NAME._tcp`. */
  readonly suffix: string;
  /** `--insecure-discovery`: also accept members without TLS. */
  readonly isInsecure: boolean;
  /** If empty, certificates are not checked. */
  readonly trustedCaFile: string;
}

/** etcd's delay for `--retry-delay=0`. */
const RETRY_DELAY_MS = 300_000;

const FLAGS = {
  Gateway: {
    "listen-addr": text("listen address", "127.0.0.1:23790", "HOST:PORT"),
    endpoints: list("etcd cluster endpoints; the scheme of a URL is ignored", {
      fallback: ["127.0.0.1:2379"],
    }),
    "retry-delay": goDuration("delay before retrying failed endpoints", "1m0s"),
  },
  DNS: {
    "discovery-srv": text("domain whose SRV records list the client endpoints", "", "DOMAIN"),
    "discovery-srv-name": text("suffix of the SRV service name: _etcd-client-NAME._tcp", "", "NAME"),
    "insecure-discovery": boolean("accept endpoints without TLS from SRV records"),
    cacert: formerly(
      "trusted-ca-file",
      text("CA bundle to verify endpoints from SRV records with (PEM)", "", "FILE"),
    ),
  },
};

export const GATEWAY_FLAGS: FlagGroups = FLAGS;

/** @throws UsageError */
export function readGatewayOptions(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): GatewayOptions | "help" {
  const { values, rest, help } = parseFlags(FLAGS, argv, environment);
  if (help) return "help";
  refuseArguments(rest);
  return {
    listen: parseHostPort(
      values.listenAddr,
      `failed to validate listen address: ${values.listenAddr} (--listen-addr HOST:PORT)`,
    ),
    endpoints: values.endpoints.map((endpoint) =>
      parseHostPort(
        withoutScheme(endpoint),
        `error parsing endpoint ${JSON.stringify(endpoint)} (--endpoints HOST:PORT,...)`,
      ),
    ),
    srv: {
      domain: values.discoverySrv,
      suffix: values.discoverySrvName,
      isInsecure: values.insecureDiscovery,
      trustedCaFile: values.cacert,
    },
    retryDelayMs: values.retryDelay > 0 ? values.retryDelay : RETRY_DELAY_MS,
  };
}

function withoutScheme(endpoint: string): string {
  return /^[a-z][a-z0-9+.-]*:\/\/([^/?#]+)/i.exec(endpoint)?.[1] ?? endpoint;
}

/** `127.0.0.1:2379`, `[::1]:2379`, `name:2379`, `:2379`. @throws UsageError with `problem` as its message. */
export function parseHostPort(given: string, problem: string): HostPort {
  const [, bracketed, plain = "", port = ""] = /^(?:\[([^\]]*)\]|([^:]*)):(\d{1,5})$/.exec(given) ?? [];
  if (port === "" || Number(port) > 65_535) throw new UsageError(problem);
  return { host: decodeZone(bracketed ?? plain), port: Number(port) };
}
