/**
 * etcd's L4 gateway: relays each TCP connection to a reachable member, without terminating TLS. Unlike etcd, it times
 * out when dialing a member and supports half-closed connections. Source: etcd `server/proxy/tcpproxy/userspace.go`.
 */
import { lookup } from "node:dns/promises";
import { connect, createServer, isIP, type Socket } from "node:net";
import { EnvironmentError, RefusedError } from "../../lib/errors.ts";
import { formatGoDuration } from "../../lib/go-duration.ts";
import { joinHostPort } from "../../lib/host-port.ts";
import type { Logger } from "../../lib/logger.ts";
import { throttledLog } from "../../lib/throttled-log.ts";
import { connectionLimit, warnOfLowConnectionLimit } from "../../wire/net/connection-limit.ts";
import { boundTo, listen } from "../../wire/net/listen.ts";
import type { HostPort } from "./gateway-flags.ts";
import { join } from "./join.ts";
import { type Remote, Remotes, type Target } from "./remotes.ts";

export interface GatewayConfig {
  readonly listen: HostPort;
  readonly targets: readonly Target[];
  /** How often unreachable members are retried. */
  readonly retryDelayMs: number;
}

export interface Gateway {
  /** As bound: `127.0.0.1:23790`. */
  readonly address: string;
  /** Ends all connections: their clients find another way. */
  close(): Promise<void>;
}

/** etcd's usual dial timeout. */
const DIAL_MS = 5000;
const KEEP_ALIVE_MS = 30_000;

/**
 * @throws RefusedError gateway_to_itself; EnvironmentError host_unknown, and for an address that cannot be listened on.
 */
export async function startGateway(config: GatewayConfig, logger: Logger): Promise<Gateway> {
  await refuseItself(config);
  const remotes = new Remotes(config.targets, Math.random);
  const clients = new Set<Socket>();
  const interval = formatGoDuration(config.retryDelayMs);
  const warn = throttledLog((msg, fields) => logger.warn(msg, fields));

  const serve = async (client: Socket): Promise<void> => {
    for (let remote = remotes.pick(); remote !== undefined; remote = remotes.pick()) {
      try {
        join(client, await dial(remote));
        return;
      } catch (error) {
        if (remote.isActive)
          logger.warn("deactivated endpoint", { address: addressOf(remote), interval, error });
        remote.isActive = false;
      }
      if (client.destroyed) return;
    }
    warn("no endpoint can be reached; closed a connection", { interval });
    client.destroy();
  };
  const server = createServer({ allowHalfOpen: true, noDelay: true, keepAlive: true }, (client) => {
    clients.add(client);
    client.once("close", () => clients.delete(client));
    client.on("error", () => client.destroy());
    void serve(client);
  });
  warnOfLowConnectionLimit(logger);
  server.maxConnections = connectionLimit();
  server.on("drop", () => warn("too many open connections; new ones are closed"));
  const namedBy = `--listen-addr ${addressOf(config.listen)}`;
  // Without a host, every address of this machine.
  await listen(server, { address: { ...config.listen, host: config.listen.host || "::" }, namedBy });
  server.on("error", (error) => logger.error("a listener failed", { address: namedBy, error }));

  const retrying = setInterval(() => {
    for (const remote of remotes.all) if (!remote.isActive) void reactivate(remote, interval, logger);
  }, config.retryDelayMs);
  logger.info("ready to proxy client requests", { endpoints: config.targets.map(addressOf) });
  return {
    address: boundTo(server),
    async close() {
      clearInterval(retrying);
      const closed = new Promise((resolve) => server.close(resolve));
      for (const client of clients) client.destroy();
      await closed;
    },
  };
}

async function reactivate(remote: Remote, interval: string, logger: Logger): Promise<void> {
  const address = addressOf(remote);
  try {
    (await dial(remote)).on("error", () => undefined).destroy();
    remote.isActive = true;
    logger.info("activated", { address });
  } catch (error) {
    logger.warn("failed to activate endpoint (stay inactive for another interval)", {
      address,
      interval,
      error,
    });
  }
}

/** The connection is the caller's to listen to for errors from then on. */
function dial({ host, port }: HostPort): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const member = connect({
      host,
      port,
      allowHalfOpen: true,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: KEEP_ALIVE_MS,
    });
    const timer = setTimeout(() => member.destroy(new Error("i/o timeout")), DIAL_MS);
    const onError = (error: Error): void => {
      clearTimeout(timer);
      reject(new Error(`dial tcp ${addressOf({ host, port })}: ${error.message}`, { cause: error }));
    };
    member.once("error", onError).once("connect", () => {
      clearTimeout(timer);
      member.off("error", onError);
      resolve(member);
    });
  });
}

/** A gateway that is one of its own endpoints would loop. */
async function refuseItself({ listen: own, targets }: GatewayConfig): Promise<void> {
  const ownAddresses = new Set(own.host === "" ? [] : await addressesOf(own.host, "listen host"));
  for (const { host, port } of targets) {
    const addresses = await addressesOf(host, "endpoint host");
    const same = port === own.port ? addresses.find((address) => ownAddresses.has(address)) : undefined;
    if (same === undefined) continue;
    throw new RefusedError(
      "gateway_to_itself",
      `SRV or endpoint (${host}:${port}->${same}:${port}) should not resolve to the gateway listen addr (${addressOf(own)})`,
    );
  }
}

async function addressesOf(host: string, what: string): Promise<readonly string[]> {
  if (isIP(host) !== 0) return [host];
  try {
    return (await lookup(host, { all: true })).map(({ address }) => address);
  } catch (error) {
    throw new EnvironmentError("host_unknown", `failed to resolve ${what}: ${host}`, { cause: error });
  }
}

function addressOf({ host, port }: HostPort): string {
  return joinHostPort(host, port);
}
