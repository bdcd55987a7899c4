/** Defines, parses and validates the flags of `quorate serve`. */
import { isIP } from "node:net";
import ipaddr from "ipaddr.js";
import { UsageError } from "../lib/errors.ts";
import {
  boolean,
  choice,
  describeFlags,
  duration,
  type FlagGroups,
  type FlagValues,
  formerly,
  integer,
  list,
  type MergedGroups,
  text,
} from "../lib/flags/flags.ts";
import { parseFlags, refuseArguments } from "../lib/flags/parse.ts";
import { type HostPort, joinHostPort } from "../lib/host-port.ts";
import { decodeZone } from "../lib/ipv6-zone.ts";
import { LOG_LEVELS, type LogLevel } from "../lib/logger.ts";
import { parseNetwork } from "../lib/networks.ts";
import { ZonedUrl } from "../wire/net/zoned-url.ts";
import { normalName } from "./domain-name.ts";

const HOUR_MS = 3_600_000;
/** Ten years. A longer duration is assumed to be a mistake. */
const LONGEST_MS = 87_600 * HOUR_MS;

/** The registry's file name inside `--data-dir`. */
export const REGISTRY_FILE = "registry.db";

export interface HttpAddress extends HostPort {
  readonly scheme: "http" | "https";
}

const FLAGS = {
  HTTP: {
    "listen-http": list("addresses that serve HTTP: http://HOST:PORT, or https:// with --cert-file", {
      fallback: ["http://127.0.0.1:8087"],
      placeholder: "URL",
      each: parseHttpAddress,
    }),
    "public-url": {
      ...text(
        "the URL that members reach this service at, as handed out by /new; without it, each request's Host header counts",
        "",
        "URL",
      ),
      parse: parsePublicUrl,
    },
    "trust-proxy": list(
      "addresses or networks of proxies whose X-Forwarded-For, -Host and -Proto are believed",
      {
        placeholder: "CIDR",
        each: parseNetworkText,
      },
    ),
    "rate-limit": integer(
      "new tokens a second for one client address (IPv6: for one /64); 0 is off",
      1000,
      0,
      1_000_000,
    ),
    "registration-limit": integer(
      "new members an hour from one client address; 0 is off",
      10_000,
      0,
      1_000_000_000,
    ),
    "client-limit": integer(
      "connections, and requests that wait for news, that one client address may have open (IPv6: one /64); 0 is off",
      5000,
      0,
      1_000_000,
    ),
    "wait-timeout": duration(
      "a long poll without news ends after this, before load balancers cut it",
      "50s",
      1000,
      HOUR_MS,
    ),
  },
  TLS: {
    "cert-file": text("certificate chain for https addresses (PEM); read again when it changes", "", "FILE"),
    "key-file": text("its private key (PEM)", "", "FILE"),
    "client-cert-auth": boolean(
      "accept only clients with a certificate of --trusted-ca-file; etcd sends none when it asks for discovery",
    ),
    "trusted-ca-file": text("authorities of client certificates (PEM)", "", "FILE"),
    "client-crl-file": text(
      "list of revoked client certificates (DER or PEM); read again when it changes",
      "",
      "FILE",
    ),
  },
  Registry: {
    store: choice("what keeps the registry", ["sqlite"], "sqlite"),
    "data-dir": formerly("data", text("directory for the registry", "./quorate-data", "DIR")),
    "max-size": integer("largest size a token may have", 100, 1, 1000),
    "token-ttl": duration("a token expires this long after its creation", "168h", 1000, LONGEST_MS),
    "gc-interval": duration("expired tokens are looked for this often", "5m", 100, 24 * HOUR_MS),
    "allow-custom-tokens": boolean("accept tokens of the caller's own name below /v2/keys", true),
  },
  DNS: {
    "listen-dns": list(
      "addresses that serve DNS over UDP and TCP: HOST:PORT; empty (--listen-dns=, or the variable set to nothing) for none",
      {
        acceptsEmptyVariable: true,
        fallback: ["127.0.0.1:8053"],
        placeholder: "HOST:PORT",
        each: parseHostPort,
      },
    ),
    "dns-zone": list("zones in which every token has its names", {
      fallback: ["discovery.internal"],
      placeholder: "ZONE",
      each: parseDomain,
    }),
    "dns-allow-domain": list("domains that tokens may own with /new?domain=, themselves or below them", {
      placeholder: "DOMAIN",
      each: parseDomain,
    }),
    "dns-client-port": integer("port in the _etcd-client records", 2379, 1, 65_535),
    "dns-rate-limit": integer(
      "UDP answers a second for one client network (IPv4 /24, IPv6 /56); 0 is off; a public server needs one, 200 or so",
      0,
      0,
      10_000_000,
    ),
    "dns-threads": integer(
      "threads that answer DNS over UDP; 0: the one that does everything else",
      2,
      0,
      64,
    ),
    "dns-name-server": list("names in the zones' NS records; without it ns.ZONE", {
      placeholder: "NAME",
      each: parseDomain,
    }),
    "dns-name-server-address": list("addresses of the name servers that lie inside a zone", {
      placeholder: "ADDRESS",
      each: parseAddress,
    }),
    "dns-secondary": list("servers that get a NOTIFY for every change and may transfer the zones", {
      placeholder: "ADDRESS[:PORT]",
      each: parseSecondary,
    }),
    "dns-allow-transfer": list("more addresses or networks that may transfer the zones", {
      placeholder: "CIDR",
      each: parseNetworkText,
    }),
  },
  Logging: {
    "log-level": choice("the least level that is logged", LOG_LEVELS, "info"),
  },
};

export const SERVE_FLAGS: FlagGroups = FLAGS;

/** The validated flags. The help texts above describe each field. */
export interface ServeOptions {
  readonly listenHttp: readonly HttpAddress[];
  /** Canonical, without a trailing slash. */
  readonly publicUrl: string | undefined;
  readonly trustProxy: readonly string[];
  readonly rateLimit: number;
  readonly clientLimit: number;
  readonly registrationLimit: number;
  readonly waitTimeoutMs: number;
  readonly tls:
    | {
        readonly certFile: string;
        readonly keyFile: string;
        readonly trustedCaFile: string | undefined;
        readonly crlFile: string | undefined;
      }
    | undefined;
  readonly data: string;
  readonly maxSize: number;
  readonly tokenTtlMs: number;
  readonly gcIntervalMs: number;
  readonly allowCustomTokens: boolean;
  readonly listenDns: readonly HostPort[];
  readonly dnsZones: readonly string[];
  readonly dnsAllowedDomains: readonly string[];
  readonly dnsClientPort: number;
  readonly dnsRateLimit: number;
  readonly dnsThreads: number;
  readonly dnsNameServers: readonly string[];
  readonly dnsNameServerAddresses: readonly string[];
  readonly dnsSecondaries: readonly HostPort[];
  readonly dnsAllowTransfer: readonly string[];
  readonly logLevel: LogLevel;
}

/** The flags by group, for `--help`. */
export function describeServeFlags(): string {
  return describeFlags(FLAGS);
}

/**
 * @returns undefined for `--help`.
 * @throws UsageError for an invalid flag or combination of flags.
 */
export function readServeOptions(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): ServeOptions | undefined {
  const { values, rest, help } = parseFlags(FLAGS, argv, environment);
  if (help) return undefined;
  check(values, rest);
  return {
    listenHttp: values.listenHttp,
    publicUrl: values.publicUrl === "" ? undefined : values.publicUrl,
    trustProxy: values.trustProxy,
    rateLimit: values.rateLimit,
    clientLimit: values.clientLimit,
    registrationLimit: values.registrationLimit,
    waitTimeoutMs: values.waitTimeout,
    tls:
      values.certFile === ""
        ? undefined
        : {
            certFile: values.certFile,
            keyFile: values.keyFile,
            trustedCaFile: values.clientCertAuth ? values.trustedCaFile : undefined,
            crlFile: values.clientCrlFile === "" ? undefined : values.clientCrlFile,
          },
    data: values.dataDir,
    maxSize: values.maxSize,
    tokenTtlMs: values.tokenTtl,
    gcIntervalMs: values.gcInterval,
    allowCustomTokens: values.allowCustomTokens,
    listenDns: values.listenDns,
    // A repeated zone would be served twice and cause duplicate NOTIFY messages.
    dnsZones: [...new Set(values.dnsZone)],
    dnsAllowedDomains: values.dnsAllowDomain,
    dnsClientPort: values.dnsClientPort,
    dnsThreads: values.dnsThreads,
    dnsRateLimit: values.dnsRateLimit,
    dnsNameServers: values.dnsNameServer,
    dnsNameServerAddresses: values.dnsNameServerAddress,
    dnsSecondaries: values.dnsSecondary,
    dnsAllowTransfer: values.dnsAllowTransfer,
    logLevel: values.logLevel,
  };
}

function check(options: FlagValues<MergedGroups<typeof FLAGS>>, rest: readonly string[]): void {
  const [extra] = rest;
  if (extra === "true" || extra === "false")
    throw new UsageError(`unexpected argument "${extra}"; write a boolean flag as --NAME=${extra}`);
  refuseArguments(rest);
  if (options.listenHttp.length === 0) throw new UsageError("--listen-http needs at least one address");
  refuseRepeated("--listen-http", options.listenHttp);
  refuseRepeated("--listen-dns", options.listenDns);
  if (options.dataDir === "") throw new UsageError("--data-dir must not be empty");
  const https = options.listenHttp.find(({ scheme }) => scheme === "https");
  if (https !== undefined && (options.certFile === "" || options.keyFile === "")) {
    throw new UsageError(
      `--listen-http https://${https.host}:${https.port} needs --cert-file and --key-file`,
    );
  }
  if (https === undefined && (options.certFile !== "" || options.keyFile !== "")) {
    throw new UsageError("--cert-file and --key-file need an https:// address in --listen-http");
  }
  if (options.clientCertAuth !== (options.trustedCaFile !== "")) {
    throw new UsageError("--client-cert-auth and --trusted-ca-file must be set together");
  }
  if (options.clientCrlFile !== "" && !options.clientCertAuth) {
    throw new UsageError("--client-crl-file needs --client-cert-auth");
  }
  if (options.clientCertAuth && https === undefined) {
    throw new UsageError("--client-cert-auth needs an https:// address in --listen-http");
  }
  if (options.listenDns.length > 0 && options.dnsZone.length === 0) {
    throw new UsageError("--dns-zone must not be empty; to disable DNS, use --listen-dns=");
  }
}

/** A repeated address would fail with "the port is in use", which wrongly suggests another program. */
function refuseRepeated(flag: string, addresses: readonly HostPort[]): void {
  const seen = new Set<string>();
  for (const { host, port } of addresses) {
    // Port 0 picks a different free port each time.
    if (port === 0) continue;
    const canonical = isIP(host) === 0 ? host.toLowerCase() : ipaddr.parse(host).toString();
    const address = joinHostPort(canonical, port);
    if (seen.has(address)) throw new UsageError(`${flag} lists ${address} twice; remove one`);
    seen.add(address);
  }
}

// ---- value parsers

function parseHttpAddress(given: string): HttpAddress {
  const match = /^(https?):\/\/(.+?)\/?$/i.exec(given);
  if (match === null) throw new Error("expected http://HOST:PORT or https://HOST:PORT");
  const { host, port } = parseHostPort(decodeZone(match[2] ?? ""));
  return { scheme: match[1]?.toLowerCase() === "https" ? "https" : "http", host, port };
}

/** Parses `HOST:PORT`, with IPv6 addresses in brackets. An empty host means all addresses. */
function parseHostPort(given: string): HostPort {
  const match = /^(?:\[([^\]]+)\]|([^:[\]/]*)):(\d{1,5})$/.exec(given);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535) throw new Error("expected HOST:PORT, or [ADDRESS]:PORT for IPv6");
  const [, ipv6, name] = match;
  if (ipv6 !== undefined && isIP(ipv6) !== 6) throw new Error("expected an IPv6 address in the brackets");
  if (name !== undefined && !/^[A-Za-z0-9._-]*$/.test(name))
    throw new Error("expected a host name or address");
  return { host: ipv6 ?? (name === "" ? "::" : (name ?? "")), port };
}

/** The port defaults to 53. The host must be an IP address, because it also authorises zone transfers. */
function parseSecondary(given: string): HostPort {
  if (isIP(given) !== 0) return { host: given, port: 53 };
  const { host, port } = parseHostPort(/:\d+$/.test(given) ? given : `${given}:53`);
  if (isIP(host) === 0 || port === 0) throw new Error("expected ADDRESS or ADDRESS:PORT");
  return { host, port };
}

function parseAddress(given: string): string {
  if (isIP(given) === 0) throw new Error("expected an IP address");
  return given;
}

function parseNetworkText(given: string): string {
  parseNetwork(given);
  return given;
}

function parseDomain(given: string): string {
  const domain = normalName(given);
  if (domain === undefined || isIP(domain) !== 0) {
    throw new Error("expected a domain name such as discovery.example.com");
  }
  return domain;
}

/** Returns the canonical URL: lower-case host, no default port and no trailing slash. */
function parsePublicUrl(given: string): string {
  if (given === "") return "";
  const url = ZonedUrl.canParse(given) ? new ZonedUrl(given) : undefined;
  const isBase =
    url !== undefined && ["http:", "https:"].includes(url.protocol) && url.search === "" && url.hash === "";
  if (!isBase || url.username !== "" || url.password !== "") {
    throw new Error("expected a URL such as https://discovery.example.com");
  }
  return `${url.addZone(url.origin)}${url.pathname.replaceAll(/\/{2,}/g, "/").replace(/\/$/, "")}`;
}
