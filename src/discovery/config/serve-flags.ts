/** Defines, parses and validates the flags of `quorate serve`. */

import { isIP } from "node:net";
import { join } from "node:path";
import ipaddr from "ipaddr.js";
import { UsageError } from "#lib/errors.ts";
import {
  boolean,
  choice,
  duration,
  type FlagValues,
  integer,
  list,
  type MergedGroups,
  QUORATE_PREFIX,
  text,
  toVariableName,
  withEmptyVariableRejected,
} from "#lib/flags/flags.ts";
import { checkNoArguments, type Environment, parseFlags } from "#lib/flags/parse.ts";
import { parseHostPort } from "#lib/flags/parse-host-port.ts";
import { type HostPort, joinHostPort } from "#lib/host-port.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { LOG_LEVELS } from "#lib/log/log-entry.ts";
import { LOG_FORMAT_FLAG } from "#lib/log/log-format-flag.ts";
import { LIFETIME_MS_MAX } from "../rules/lifetime.ts";
import { BINDING_FLAGS, parseAccountBinding } from "./account-binding.ts";
import {
  type HttpAddress,
  parseAddress,
  parseDirectory,
  parseDomain,
  parseEmail,
  parseFollowedNetwork,
  parseHttpAddress,
  parseNetworkText,
  parsePublicUrl,
  parseSecondary,
} from "./flag-values.ts";
import { planMemory } from "./memory-plan.ts";
import { buildPublicDefaults } from "./public-defaults.ts";
import { readStoreOptions, STORE_FLAGS } from "./store-flags.ts";

const HOUR_MS = 3_600_000;

/** The registry's file name inside `--data-dir`. */
export const REGISTRY_FILE = "registry.db";

/** The file inside `--data-dir` that holds the generated admin key, as `admin KEY`. */
export const ADMIN_KEY_FILE = "admin.key";

/** Only tests have a reason to set these flags, so `--help` does not list them. */
const HIDDEN_FLAGS = {
  "gc-interval": duration("how often to delete expired tokens", "5m", 100, 24 * HOUR_MS),
};

export const SERVE_FLAGS = {
  "Public service": {
    public: {
      ...text(
        "serve the internet under this name, with ports 443, 80 and 53, a certificate through ACME and safe " +
          "limits. It only changes defaults; see `quorate docs reference/limits`",
        "",
        "HOST",
      ),
      parse: (given: string) => given && parseDomain(given),
    },
    contact: {
      ...text(
        "the operator's email address, for the home page, security.txt, the DNS zones and the CA",
        "",
        "ADDRESS",
      ),
      parse: parseEmail,
    },
    "acme-directory": {
      ...text(
        "the CA that issues the certificate of --public; using it accepts its terms",
        "https://acme-v02.api.letsencrypt.org/directory",
        "URL",
      ),
      parse: parseDirectory,
    },
    ...BINDING_FLAGS,
  },
  HTTP: {
    "listen-http": list("URLs to listen on; https:// needs --public, or --cert-file and --key-file", {
      fallback: ["http://127.0.0.1:8087"],
      placeholder: "URL",
      each: parseHttpAddress,
    }),
    "public-url": {
      ...text(
        "base of the discovery URLs that /new returns; defaults to the request's Host header",
        "",
        "URL",
      ),
      parse: parsePublicUrl,
    },
    "trust-proxy": list("reverse proxies whose X-Forwarded-For, -Host and -Proto headers are trusted", {
      placeholder: "CIDR",
      each: parseNetworkText,
    }),
    "rate-limit": integer(
      "maximum new tokens per second per address (IPv6: /64), and ten times as many per network (/24 or /48); 0 is unlimited, and lets one network fill even a public registry",
      1000,
      0,
      1_000_000,
    ),
    "client-limit": integer(
      "maximum open connections and long polls per address (IPv6: /64), and ten times as many per network (/24 or /48); 0 is unlimited",
      5000,
      0,
      1_000_000,
    ),
    "memory-limit": integer(
      "memory in MiB that the service plans with; 0 means the limit of its cgroup, or else the machine's memory",
      0,
      0,
      1_000_000_000,
    ),
    "wait-timeout": duration(
      "how long an idle long poll stays open; keep it below your load balancer's timeout",
      "50s",
      1000,
      HOUR_MS,
    ),
  },
  TLS: {
    "cert-file": text("server certificate chain (PEM); reloaded when it changes", "", "FILE"),
    "key-file": text("private key for --cert-file (PEM)", "", "FILE"),
    "client-cert-auth": boolean(
      "require client certificates signed by --trusted-ca-file; etcd's v2 --discovery cannot send one",
    ),
    "trusted-ca-file": text("CA bundle to verify client certificates with (PEM)", "", "FILE"),
    "client-crl-file": withEmptyVariableRejected(
      text("revocation list for client certificates (DER or PEM); reloaded when it changes", "", "FILE"),
    ),
  },
  Access: {
    "new-key": withEmptyVariableRejected(
      text(
        "keys that may create tokens, one NAME KEY per line; reloaded when it changes. Without this flag, anybody may create tokens",
        "",
        "FILE",
      ),
    ),
    "admin-key": text(
      "keys for the console at /admin and `quorate token`, in the format of --new-key. Without this flag, the service generates admin.key in --data-dir",
      "",
      "FILE",
    ),
    "private-metrics": withEmptyVariableRejected(
      boolean("serve /metrics only to an admin key, or over loopback without a proxy"),
    ),
    "require-owner-key": withEmptyVariableRejected(
      boolean("return an owner key with each new token, and require it to delete the token or a member"),
    ),
  },
  Registry: {
    "data-dir": withEmptyVariableRejected(
      text("directory for the registry and the generated admin key", "./quorate-data", "DIR"),
    ),
    "max-size": integer("maximum cluster size", 100, 1, 1000),
    "storage-limit": integer(
      "maximum size of the registry in MiB; 0 means half of the free disk space or of etcd's quota, up to 4096",
      0,
      0,
      1_000_000_000,
    ),
    "max-permanent-tokens": integer(
      "maximum tokens with a member list or a domain, which never expire, per network (/24 or /48); does not apply to clients with a key, or with --rate-limit 0",
      1000,
      0,
      1_000_000,
    ),
    "token-ttl": duration(
      "how long a token may wait for its members, and how long a deleted one can be restored",
      "168h",
      1000,
      LIFETIME_MS_MAX,
    ),
    "cluster-ttl": duration(
      "how long a complete token lasts after its cluster was last seen, synced or reported, or a proxy started from it; 0s is unlimited",
      "0s",
      0,
      LIFETIME_MS_MAX,
    ),
    "allow-custom-tokens": boolean("let clients create tokens with custom names under /v2/keys", true),
  },
  Following: {
    follow: list(
      "networks in which the service asks running clusters for their members, so that the client records follow them; private stands for the private and loopback networks, and off for none",
      { fallback: ["private"], placeholder: "CIDR", each: parseFollowedNetwork },
    ),
  },
  Store: STORE_FLAGS,
  DNS: {
    "listen-dns": list("addresses to serve DNS on, over UDP and TCP; an empty value disables DNS", {
      acceptsEmptyVariable: true,
      fallback: ["127.0.0.1:8053"],
      placeholder: "HOST:PORT",
      each: parseHostPort,
    }),
    "dns-zone": list("zones to publish every token's records in", {
      fallback: ["discovery.internal"],
      placeholder: "ZONE",
      each: parseDomain,
    }),
    "dns-allow-domain": list("domains that /new?domain= may claim, including their subdomains", {
      placeholder: "DOMAIN",
      each: parseDomain,
    }),
    "dns-caa": list(
      "CAs that may issue certificates for names in --dns-zone, such as letsencrypt.org; none forbids all, and any allows all",
      { fallback: ["any"], placeholder: "DOMAIN", each: parseDomain },
    ),
    "dns-client-port": integer(
      "client port in start commands, and in the SRV records of a token that neither sets nor has seen one",
      2379,
      1,
      65_535,
    ),
    "dns-rate-limit": integer(
      "maximum UDP responses per second per client network (IPv4 /24, IPv6 /48); 0 is unlimited",
      0,
      0,
      10_000_000,
    ),
    "dns-name-server": list("host names for the NS records; defaults to ns.ZONE", {
      placeholder: "NAME",
      each: parseDomain,
    }),
    "dns-name-server-address": list(
      "IP addresses of the name servers inside a zone; defaults to the address in --listen-dns, if it has just one besides loopback",
      {
        placeholder: "ADDRESS",
        each: parseAddress,
      },
    ),
    "dns-secondary": list("secondary servers, which receive NOTIFY messages and may transfer the zones", {
      placeholder: "ADDRESS[:PORT]",
      each: parseSecondary,
    }),
    "dns-allow-transfer": list("additional addresses or networks that may transfer the zones", {
      placeholder: "CIDR",
      each: parseNetworkText,
    }),
  },
  Logging: {
    "log-level": choice("minimum log level", LOG_LEVELS, "info"),
    "log-format": LOG_FORMAT_FLAG,
  },
};

/** The flags that `--help` lists, plus the hidden flags. */
export const ACCEPTED_FLAGS = { ...SERVE_FLAGS, Hidden: HIDDEN_FLAGS };

/** The validated flags. The help texts above describe each field. */
export type ServeOptions = Readonly<NonNullable<ReturnType<typeof readServeOptions>>>;

/**
 * Parses and validates the flags of `quorate serve`. Returns undefined for `--help`.
 * @throws UsageError for an invalid flag or combination of flags.
 */
export function readServeOptions(argv: readonly string[], environment: Environment) {
  const { values, given, rest, help, defaulted } = parseWithDefaults(argv, environment);
  if (help) return undefined;
  const publicHost = values.public || undefined;
  const contact = values.contact || undefined;
  const isSecure = publicHost !== undefined && values.listenHttp.some(({ scheme }) => scheme === "https");
  const usesAcme = isSecure && values.certFile === "" && values.keyFile === "";
  checkFlags(values, rest, usesAcme);
  const acmeFlag = [...given].find((name) => name.startsWith("acme-"));
  if (acmeFlag !== undefined && !usesAcme)
    throw new UsageError(`--${acmeFlag} needs --public and an https:// address, without --cert-file`);
  const binding = parseAccountBinding(values, environment);
  const generatesAdminKey = values.adminKey === "";
  return {
    /** The flags that the operator has set, also through variables. */
    typed: new Set([...given].filter((name) => !defaulted.includes(name))),
    /** The host name of `--public`. */
    publicHost,
    /** The operator's email address. */
    contact,
    acme: usesAcme ? { host: publicHost, contact, directory: values.acmeDirectory, binding } : undefined,
    /** Whether the exposed plain HTTP addresses (see `isExposed`) serve only redirects and ACME challenges. */
    redirectsHttp: isSecure,
    privateMetrics: values.privateMetrics,
    listenHttp: values.listenHttp,
    /** Canonical, without a trailing slash. */
    publicUrl: values.publicUrl || undefined,
    trustProxy: values.trustProxy,
    /** Whether the service is only meant for this machine. */
    isLocal: isLocalService(values) && values.publicUrl === "",
    rateLimit: values.rateLimit,
    clientLimit: values.clientLimit,
    memory: planMemory(values.memoryLimit === 0 ? undefined : values.memoryLimit * 1024 * 1024),
    storageBytesMax: values.storageLimit === 0 ? undefined : values.storageLimit * 1024 * 1024,
    permanentTokensMax: values.rateLimit === 0 ? undefined : values.maxPermanentTokens,
    trustsClients: publicHost === undefined || values.rateLimit === 0,
    waitTimeoutMs: values.waitTimeout,
    tls:
      values.certFile === ""
        ? undefined
        : {
            certFile: values.certFile,
            keyFile: values.keyFile,
            trustedCaFile: values.clientCertAuth ? values.trustedCaFile : undefined,
            crlFile: values.clientCrlFile || undefined,
          },
    access: {
      newKeyFile: values.newKey || undefined,
      adminKeyFile: generatesAdminKey ? join(values.dataDir, ADMIN_KEY_FILE) : values.adminKey,
      generatesAdminKey,
      // The operator of a public service needs the key against abuse.
      mayLackAdminKey: generatesAdminKey && publicHost === undefined,
      sharesRegistry: values.store === "etcd",
      requireOwnerKey: values.requireOwnerKey,
    },
    data: values.dataDir,
    /** Undefined for `--store sqlite`. */
    etcd: readStoreOptions(values, given),
    maxSize: values.maxSize,
    tokenTtlMs: values.tokenTtl,
    clusterTtlMs: values.clusterTtl === 0 ? undefined : values.clusterTtl,
    gcIntervalMs: values.gcInterval,
    allowCustomTokens: values.allowCustomTokens,
    /** Undefined for `--follow off`. */
    follow: values.follow.includes("off")
      ? undefined
      : { networks: values.follow, isLocalOnly: !given.has("follow") && isLocalService(values) },
    listenDns: values.listenDns,
    /**
     * Whether to skip a DNS address that cannot be bound. This is true if `--public` chose the addresses, because the
     * operator then made no mistake.
     */
    skipsUnusableDns: defaulted.includes("listen-dns"),
    // A repeated zone would be served twice and cause duplicate NOTIFY messages.
    dnsZones: [...new Set(values.dnsZone)],
    dnsAllowedDomains: values.dnsAllowDomain,
    dnsCaa: values.dnsCaa,
    dnsClientPort: values.dnsClientPort,
    /** The same, but only if the operator has set it. It then counts as a convention that tokens may guess. */
    clientPort: given.has("dns-client-port") ? values.dnsClientPort : undefined,
    dnsRateLimit: values.dnsRateLimit,
    dnsNameServers: values.dnsNameServer,
    dnsNameServerAddresses: given.has("dns-name-server-address")
      ? values.dnsNameServerAddress
      : listOwnAddress(values),
    dnsSecondaries: values.dnsSecondary,
    dnsAllowTransfer: values.dnsAllowTransfer,
    /** Whether other name servers may copy the zones. */
    hasDnsSecondaries: values.dnsSecondary.length > 0 || values.dnsAllowTransfer.length > 0,
    logLevel: values.logLevel,
    logFormat: values.logFormat,
  };
}

/**
 * Returns the one address at which other machines reach the DNS server, if the flags leave no doubt about it. A public
 * service is often behind NAT, and front ends that share a store must all serve the same zone, so they get no default.
 */
function listOwnAddress({
  listenDns,
  public: publicHost,
  store,
}: FlagValues<MergedGroups<typeof SERVE_FLAGS>>): readonly string[] {
  const hosts = [...new Set(listenDns.map(({ host }) => host))].filter((host) => !isLoopbackHost(host));
  const [host = "", ...others] = hosts;
  const isSpecific =
    ipaddr.isValid(host) && !["unspecified", "linkLocal"].includes(ipaddr.parse(host).range());
  return isSpecific && others.length === 0 && publicHost === "" && store === "sqlite" ? [host] : [];
}

function isLocalService({ listenHttp, trustProxy }: FlagValues<MergedGroups<typeof SERVE_FLAGS>>): boolean {
  return trustProxy.length === 0 && listenHttp.every(({ host }) => isLoopbackHost(host));
}

/** Whether other machines can connect to the address without TLS. */
export function isExposed({ scheme, host }: HttpAddress): boolean {
  return scheme === "http" && !isLoopbackHost(host);
}

/**
 * Parses the flags. With `--public`, it parses them again and passes its defaults as environment variables for the
 * flags that were not set.
 */
function parseWithDefaults(argv: readonly string[], environment: Environment) {
  const parsed = parseFlags(ACCEPTED_FLAGS, argv, environment);
  if (parsed.values.public === "") return { ...parsed, defaulted: [] as string[] };
  const defaults = Object.entries(buildPublicDefaults(parsed.values.public)).filter(
    ([name]) => !parsed.given.has(name),
  );
  const variables = defaults.map(([name, value]) => [toVariableName(name, QUORATE_PREFIX), value] as const);
  return {
    ...parseFlags(ACCEPTED_FLAGS, argv, { ...environment, ...Object.fromEntries(variables) }),
    defaulted: defaults.map(([name]) => name),
  };
}

function checkFlags(
  options: FlagValues<MergedGroups<typeof SERVE_FLAGS>>,
  rest: readonly string[],
  usesAcme: boolean,
): void {
  const [extra] = rest;
  if (extra === "true" || extra === "false")
    throw new UsageError(`unexpected argument "${extra}"`, {
      advice: `write a boolean flag as --NAME=${extra}`,
    });
  checkNoArguments(rest);
  if (options.listenHttp.length === 0) throw new UsageError("--listen-http needs at least one address");
  checkNoDuplicates("--listen-http", options.listenHttp);
  checkNoDuplicates("--listen-dns", options.listenDns);
  if (options.follow.length === 0 || (options.follow.includes("off") && options.follow.length > 1))
    throw new UsageError("--follow needs either networks or off", {
      advice: "write it as in --follow private,198.51.100.0/24, or as --follow off",
    });
  const https = options.listenHttp.find(({ scheme }) => scheme === "https");
  if (usesAcme && !options.listenHttp.some(isExposed)) {
    throw new UsageError("--public needs port 80 to obtain a certificate", {
      advice: "add http://0.0.0.0:80 to --listen-http, or set --cert-file and --key-file",
    });
  }
  if (usesAcme && options.clientCertAuth)
    throw new UsageError("--client-cert-auth needs --cert-file and --key-file");
  if (https !== undefined && !usesAcme && (options.certFile === "" || options.keyFile === "")) {
    throw new UsageError(
      `--listen-http https://${joinHostPort(https.host, https.port)} needs --cert-file and --key-file`,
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
    throw new UsageError("--dns-zone must not be empty", { advice: "to disable DNS, use --listen-dns=" });
  }
}

/**
 * Throws if an address is listed twice. Binding it would fail with "the port is in use", which wrongly suggests another
 * program.
 */
function checkNoDuplicates(flag: string, addresses: readonly HostPort[]): void {
  const seen = new Set<string>();
  for (const { host, port } of addresses) {
    // Port 0 picks a different free port each time.
    if (port === 0) continue;
    const canonical = isIP(host) === 0 ? host.toLowerCase() : ipaddr.parse(host).toString();
    const address = joinHostPort(canonical, port);
    if (seen.has(address)) throw new UsageError(`${flag} lists ${address} twice`, { advice: "remove one" });
    seen.add(address);
  }
}
