/** Finds a node's first members by a discovery token (`--discovery`), and tells the log how it goes in etcd's words. */
import type { Logger } from "../../lib/logger.ts";
import { formatId, memberId } from "../../wire/proto/member-id.ts";
import type { InitialCluster } from "./initial-cluster.ts";
import type { RegistrationMark } from "./registration-mark.ts";
import type { Joined, JoinWatcher } from "./token.ts";
import { joinByToken, parseProxy } from "./token.ts";
import type { Progress } from "./token-join.ts";

export interface TokenRequest {
  readonly tokenUrl: string;
  /** `--discovery-proxy`; empty for none. */
  readonly proxy: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** As etcd: the system's authorities, no certificate. */
const NO_TLS = { caFile: "", certFile: "", keyFile: "" };

/**
 * Registers, and waits for the others as long as it takes.
 * @throws ClusterFullError; RefusedError duplicate_id, duplicate_name, token_unknown …
 */
export async function clusterByToken(
  request: TokenRequest,
  mark: RegistrationMark,
  logger: Logger,
  signal: AbortSignal,
): Promise<InitialCluster> {
  const { tokenUrl, name, peerUrls } = request;
  return (await join(request, { tokenUrl, name, peerUrls }, mark, logger, signal)).cluster;
}

/** Waits until all members have registered, without a place of one's own: a proxy. */
export async function observeToken(
  request: Pick<TokenRequest, "tokenUrl" | "proxy">,
  logger: Logger,
  signal: AbortSignal,
): Promise<InitialCluster> {
  const who = { tokenUrl: request.tokenUrl, name: "", peerUrls: [], role: "observer" } as const;
  return (await join(request, who, undefined, logger, signal)).cluster;
}

function join(
  { tokenUrl, proxy }: Pick<TokenRequest, "tokenUrl" | "proxy">,
  who: Omit<Parameters<typeof joinByToken>[0], "tls">,
  mark: RegistrationMark | undefined,
  logger: Logger,
  signal: AbortSignal,
): Promise<Joined> {
  const proxyUrl = proxy === "" ? undefined : parseProxy(proxy);
  if (proxyUrl !== undefined) logger.info("running proxy with discovery", { "proxy-url": shown(proxyUrl) });
  return joinByToken(
    {
      ...who,
      tls: NO_TLS,
      ...(proxyUrl === undefined ? {} : { proxyUrl }),
      ...(mark === undefined || mark.isThere() ? {} : { earlierRegistration: "refused" }),
    },
    {
      ...watcher(tokenUrl, formatId(memberId(who.peerUrls, tokenUrl)), who.name, logger),
      registering: () => mark?.put(),
    },
    signal,
  );
}

function watcher(tokenUrl: string, self: string, name: string, logger: Logger): JoinWatcher {
  const fields = { "discovery-url": tokenUrl };
  const told = new Set<string>();
  const tellOf = ({ size, names }: Progress): void => {
    for (const each of names.filter((found) => !told.has(found))) {
      told.add(each);
      if (each === name) logger.info("found self from discovery server", { ...fields, self });
      else logger.info("found peer from discovery server", { ...fields, peer: each });
    }
    const found = names.length;
    if (found >= size) {
      logger.info("found all needed peers from discovery server", { ...fields, "found-peers": found });
    } else {
      logger.info("found peers from discovery server; waiting for more", {
        ...fields,
        "found-peers": found,
        "needed-peers": size - found,
        hint: `start the others with --discovery=${tokenUrl}, or look at ${tokenUrl} for who is there`,
      });
    }
  };
  return {
    progress: tellOf,
    retry(reason, ms) {
      logger.warn("failed to connect to discovery service", { ...fields, error: reason });
      logger.info("retry connecting to discovery service", {
        url: tokenUrl,
        reason: "cluster status check",
        backoff: `${(ms / 1000).toFixed(1)}s`,
      });
    },
  };
}

/** A password has no place in a log. */
function shown(url: URL): string {
  const copy = new URL(url);
  if (copy.password !== "") copy.password = "xxxxx";
  return copy.href;
}
