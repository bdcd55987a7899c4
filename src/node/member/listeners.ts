/**
 * Opens a node's listeners, with etcd's limits and its rules for combining listen URLs. Source: etcd
 * `server/embed/etcd.go` (`configureClientListeners`, `configurePeerListeners`, `createMetricsListener`) and
 * `serve.go`.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Logger } from "pino";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { UsageError } from "#lib/errors.ts";
import type { ListenUrl } from "#lib/flags/go-url.ts";
import type { MemoryBudget } from "#lib/limits/memory-budget.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import type { TlsSide } from "#net/pki/tls.ts";
import { divideConnectionLimit, warnIfConnectionLimitLow } from "#net/server/connection-limit.ts";
import type { HttpRejection, HttpRejectionReason } from "#net/server/http-rejection.ts";
import type { ListenAddress } from "#net/server/listen.ts";
import { Listener, type ListenerLimits, type ListenerOptions } from "#net/server/listener.ts";
import { OpenConnections } from "#net/server/open-connections.ts";
import { rejectOtherSites } from "../api/http/reject-other-sites.ts";
import { resolveListenUrls } from "./listen-names.ts";

/** Go's default of 1 MiB, plus the 4 KiB that its server adds. */
const HEADER_BYTES_MAX = 1024 * 1024 + 4096;
const HEADER_COUNT_MAX = 2000;

/** Go's server has no such timeouts, but only a broken or hostile client exceeds them. */
const CLIENT_LIMITS: Omit<ListenerLimits, "connectionsMax"> = {
  headerBytesMax: HEADER_BYTES_MAX,
  headerCountMax: HEADER_COUNT_MAX,
  headersMs: 10_000,
  requestMs: 300_000,
  checkMs: 2_000,
  // Longer than the idle timeout of pools and load balancers, so that the client closes first.
  keepAliveMs: 600_000,
  // A watch may be idle indefinitely.
  stalledMs: 0,
  readMs: 0,
  writeMs: 0,
};

/** The time limit for a whole peer request, such as a snapshot (etcd `ReadTimeout`). */
const PEER_REQUEST_MS = 300_000;

export interface Serving {
  readonly onRequest: (incoming: IncomingMessage, outgoing: ServerResponse) => void;
  /** Receives raw HTTP/2 connections: gRPC, and any HTTP/2 under TLS. Undefined means HTTP/1.1 only. */
  readonly onHttp2: ((socket: Socket) => void) | undefined;
  /** See `ListenerOptions`. */
  readonly endsEmptyBodies?: boolean;
  readonly budget?: MemoryBudget;
  readonly preferHttp1?: boolean;
  readonly buildRejection?: (reason: HttpRejectionReason) => HttpRejection;
}

/** The protocols to serve at one address. */
export interface ListenerPlan {
  readonly address: ListenAddress;
  readonly namedBy: string;
  readonly plain: boolean;
  readonly secure: boolean;
  /** Whether the address comes from `--listen-client-http-urls`. */
  readonly httpOnly: boolean;
}

/**
 * Groups the client URLs by address. An http and an https URL may share one.
 * @throws UsageError for an https URL without a certificate, or an address that is in both flags; EnvironmentError for
 * a host name without an address on this machine.
 */
export async function planClientListeners(
  config: Pick<NodeConfig, "listenClientUrls" | "listenClientHttpUrls">,
  hasCertificate: boolean,
  logger: Logger,
): Promise<ListenerPlan[]> {
  const plans = new Map<string, ListenerPlan>();
  const add = (url: ListenUrl, httpOnly: boolean): void => {
    const secure = isSecure(url);
    if (secure && !hasCertificate) {
      throw new UsageError(
        `TLS key/cert (--cert-file, --key-file) must be provided for client url ${url.text} with HTTPS scheme`,
      );
    }
    const address = toListenAddress(url);
    const key = JSON.stringify(address);
    const before = plans.get(key);
    if (before !== undefined && before.httpOnly !== httpOnly) {
      throw new UsageError(
        `cannot bind both --client-listen-urls and --client-listen-http-urls on the same url ${url.text}`,
      );
    }
    plans.set(key, {
      address,
      namedBy:
        before === undefined ? `--${getListenFlag(httpOnly)} ${url.text}` : `${before.namedBy},${url.text}`,
      plain: before?.plain === true || !secure,
      secure: before?.secure === true || secure,
      httpOnly,
    });
  };
  for (const httpOnly of [false, true]) {
    const urls = httpOnly ? config.listenClientHttpUrls : config.listenClientUrls;
    for (const url of await resolveListenUrls(`--${getListenFlag(httpOnly)}`, urls, logger))
      add(url, httpOnly);
  }
  return [...plans.values()];
}

const getListenFlag = (httpOnly: boolean): string =>
  httpOnly ? "listen-client-http-urls" : "listen-client-urls";

/**
 * Opens all listeners of `--listen-client-urls` and `--listen-client-http-urls`, or none if one fails. If the second
 * flag is set, the URLs of the first serve only gRPC.
 * @throws UsageError from `planClientListeners`, or EnvironmentError if it cannot listen on an address.
 */
export async function openClientListeners(
  config: NodeConfig,
  tls: TlsSide,
  serving: Serving,
  logger: Logger,
): Promise<Listener[]> {
  const plans = await planClientListeners(config, tls.server !== undefined, logger);
  warnIfConnectionLimitLow(logger);
  const isSplit = plans.some(({ httpOnly }) => httpOnly);
  const common = buildCommonOptions("client", config, logger);
  const onRequest = rejectOtherSites(serving.onRequest, "client", config, logger);
  return openAll(
    plans.map(({ httpOnly, secure, ...plan }) => ({
      ...serving,
      ...common,
      ...plan,
      webSockets: true,
      tls: secure ? tls.server : undefined,
      onRequest: isSplit && !httpOnly ? undefined : onRequest,
      onHttp2: httpOnly ? undefined : serving.onHttp2,
    })),
  );
}

/**
 * Opens all listeners of `--listen-peer-urls`, or none if one fails. Each read and write on them has a deadline.
 * @throws UsageError for an https URL without a certificate, or EnvironmentError if it cannot listen on an address.
 */
export async function openPeerListeners(
  config: NodeConfig,
  tls: TlsSide,
  serving: Serving,
  logger: Logger,
): Promise<Listener[]> {
  const { raftReadTimeoutMs: readMs, raftWriteTimeoutMs: writeMs } = config;
  const limits = { headersMs: readMs, requestMs: PEER_REQUEST_MS, keepAliveMs: readMs, readMs, writeMs };
  const common = buildCommonOptions("peer", config, logger, limits);
  const urls = await resolveListenUrls("--listen-peer-urls", config.listenPeerUrls, logger);
  return openAll(
    urls.map((url) => {
      const noCertificateMessage = `cannot listen on TLS for ${url.text}: KeyFile and CertFile are not presented`;
      const advice = "set --peer-cert-file and --peer-key-file, or --peer-auto-tls";
      return {
        ...serving,
        ...common,
        ...buildUrlOptions("--listen-peer-urls", url, tls, noCertificateMessage, advice),
        onRequest: rejectOtherSites(serving.onRequest, "peer", config, logger),
        isForPeers: true,
      };
    }),
  );
}

/**
 * Opens all listeners of `--listen-metrics-urls`, or none if one fails.
 * @throws UsageError for an https URL without a certificate, or EnvironmentError if it cannot listen on an address.
 */
export async function openMetricsListeners(
  config: NodeConfig,
  tls: TlsSide,
  serving: Pick<Serving, "onRequest" | "budget">,
  logger: Logger,
): Promise<Listener[]> {
  const common = buildCommonOptions("client", config, logger);
  const noCertificateMessage =
    "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url";
  const urls = await resolveListenUrls("--listen-metrics-urls", config.listenMetricsUrls, logger);
  return openAll(
    urls.map((url) => ({
      ...serving,
      ...common,
      ...buildUrlOptions("--listen-metrics-urls", url, tls, noCertificateMessage),
      onRequest: rejectOtherSites(serving.onRequest, "metrics", config, logger),
      onHttp2: undefined,
    })),
  );
}

/** etcd's log messages, written out in full so that a search of the code finds them. */
const REJECTED = {
  client: "rejected connection on client endpoint",
  peer: "rejected connection on peer endpoint",
} as const;

/**
 * All listeners of one kind share a count, because file descriptors are limited per process. With separate counts, two
 * listeners could use up the reserve.
 */
const CONNECTIONS = { client: new OpenConnections(), peer: new OpenConnections() };

/** The options that all listeners of one kind share. */
function buildCommonOptions(
  side: "client" | "peer",
  config: NodeConfig,
  logger: Logger,
  limits?: Partial<ListenerLimits>,
) {
  const warn = createThrottledLog((fields, msg) => logger.warn(fields, msg));
  const connectionsMax = divideConnectionLimit()[side === "peer" ? "side" : "main"];
  return {
    connections: CONNECTIONS[side],
    reusePort: config.socketReusePort,
    limits: { ...CLIENT_LIMITS, connectionsMax, ...limits },
    onRejected: (fields: LogFields) => warn(fields, REJECTED[side]),
    logger,
  };
}

/**
 * Returns the listener options for one URL.
 * @throws UsageError with `noCertificateMessage` for an https URL without a certificate.
 */
function buildUrlOptions(
  flag: string,
  url: ListenUrl,
  { server }: TlsSide,
  noCertificateMessage: string,
  advice?: string,
) {
  const secure = isSecure(url);
  if (secure && server === undefined) throw new UsageError(noCertificateMessage, { advice });
  return {
    address: toListenAddress(url),
    namedBy: `${flag} ${url.text}`,
    plain: !secure,
    tls: secure ? server : undefined,
  };
}

async function openAll(options: readonly ListenerOptions[]): Promise<Listener[]> {
  const listeners: Listener[] = [];
  try {
    for (const each of options) listeners.push(await Listener.open(each));
    return listeners;
  } catch (error) {
    await Promise.all(listeners.map((listener) => listener.close(0)));
    throw error;
  }
}

/** Warns about TLS flags that have no effect on plaintext URLs, as etcd does. */
export function warnAboutIgnoredTls(
  which: "client" | "peer",
  urls: readonly ListenUrl[],
  given: { readonly certificate: boolean; readonly clientCertAuth: boolean },
  logger: Logger,
): void {
  const scheme = which === "client" ? "http or unix" : "HTTP";
  const flag = which === "client" ? "--client-cert-auth" : "--peer-client-cert-auth";
  for (const url of urls.filter((each) => !isSecure(each))) {
    const field = { [`${which}-url`]: url.text };
    if (given.certificate) {
      logger.warn(
        field,
        `scheme is ${scheme} while key and cert files are present; ignoring key and cert files`,
      );
    }
    if (given.clientCertAuth) {
      logger.warn(
        field,
        `scheme is ${scheme} while ${flag} is enabled; ignoring client cert auth for this URL`,
      );
    }
  }
}

function isSecure({ scheme }: ListenUrl): boolean {
  return scheme === "https" || scheme === "unixs";
}

export function toListenAddress({ scheme, host, port }: ListenUrl): ListenAddress {
  return scheme === "unix" || scheme === "unixs" ? { path: host } : { host, port };
}
