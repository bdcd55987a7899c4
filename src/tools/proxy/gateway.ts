/**
 * etcd's L4 gateway: relays each TCP connection to a reachable member, without terminating TLS. Unlike etcd, it times
 * out when dialing a member and supports half-closed connections. Source: etcd `server/proxy/tcpproxy/userspace.go`.
 */
import { createServer, type Socket } from "node:net";
import { EnvironmentError, messageOf, RefusedError } from "#lib/errors.ts";
import { formatGoDuration } from "#lib/go/duration.ts";
import type { HostPort } from "#lib/host-port.ts";
import { joinHostPort } from "#lib/host-port.ts";
import type { Logger } from "#lib/log/logger.ts";
import { throttledLog } from "#lib/log/throttled-log.ts";
import { join } from "#node/proxy/splice.ts";
import { dial } from "#wire/client/dial.ts";
import { systemResolver } from "#wire/client/resolver.ts";
import { connectionLimit, warnOfLowConnectionLimit } from "#wire/server/connection-limit.ts";
import { boundTo, listen } from "#wire/server/listen.ts";
import { type Remote, Remotes, type RemoteTarget } from "./remotes.ts";

export interface GatewayConfig {
  readonly listen: HostPort;
  readonly targets: readonly RemoteTarget[];
  /** How often unreachable members are retried. */
  readonly retryDelayMs: number;
}

/** etcd's usual dial timeout. */
const DIAL_MS = 5000;

export class TcpGateway {
  readonly #remotes: Remotes;
  readonly #logger: Logger;
  /** The retry delay, formatted for the log. */
  readonly #interval: string;
  readonly #server = createServer({ allowHalfOpen: true, noDelay: true, keepAlive: true });
  readonly #clients = new Set<Socket>();
  readonly #warn = throttledLog((msg, fields) => this.#logger.warn(msg, fields));
  #retryTimer: NodeJS.Timeout | undefined;

  /** @throws RefusedError gateway_to_itself; EnvironmentError host_unknown, listen_failed */
  static async start(config: GatewayConfig, logger: Logger): Promise<TcpGateway> {
    await refuseItself(config);
    warnOfLowConnectionLimit(logger);
    const gateway = new TcpGateway(config, logger);
    const namedBy = `--listen-addr ${addressOf(config.listen)}`;
    await listen(gateway.#server, {
      address: { ...config.listen, host: config.listen.host || "::" },
      namedBy,
    });
    gateway.#server.on("error", (error) => logger.error("a listener failed", { address: namedBy, error }));
    gateway.#retryTimer = setInterval(() => {
      for (const remote of gateway.#remotes.all) if (!remote.isActive) void gateway.#reactivate(remote);
    }, config.retryDelayMs);
    logger.info("ready to proxy client requests", { endpoints: config.targets.map(addressOf) });
    return gateway;
  }

  constructor(config: GatewayConfig, logger: Logger) {
    this.#remotes = new Remotes(config.targets, Math.random);
    this.#logger = logger;
    this.#interval = formatGoDuration(config.retryDelayMs);
    this.#server.maxConnections = connectionLimit();
    this.#server.on("connection", (client) => void this.#serve(client));
    this.#server.on("drop", () => this.#warn("too many open connections; rejecting new connections"));
  }

  /** The bound address, such as `127.0.0.1:23790`. */
  get address(): string {
    return boundTo(this.#server);
  }

  async close(): Promise<void> {
    clearInterval(this.#retryTimer);
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const client of this.#clients) client.destroy();
    await closed;
  }

  async #serve(client: Socket): Promise<void> {
    const interval = this.#interval;
    this.#clients.add(client);
    client.once("close", () => this.#clients.delete(client));
    client.on("error", () => client.destroy());
    for (let remote = this.#remotes.pick(); remote !== undefined; remote = this.#remotes.pick()) {
      try {
        const member = await dialMember(remote);
        member.allowHalfOpen = true;
        join(client, member);
        return;
      } catch (error) {
        if (remote.isActive)
          this.#logger.warn("deactivated endpoint", { address: addressOf(remote), interval, error });
        remote.isActive = false;
      }
      if (client.destroyed) return;
    }
    this.#warn("no endpoint can be reached; closed a connection", { interval });
    client.destroy();
  }

  async #reactivate(remote: Remote): Promise<void> {
    const address = addressOf(remote);
    try {
      (await dialMember(remote)).on("error", () => undefined).destroy();
      remote.isActive = true;
      this.#logger.info("activated", { address });
    } catch (error) {
      const fields = { address, interval: this.#interval, error };
      this.#logger.warn("failed to activate endpoint (stay inactive for another interval)", fields);
    }
  }
}

async function dialMember({ host, port }: HostPort): Promise<Socket> {
  const text = joinHostPort(host, port);
  try {
    return await dial({ text, host, port, secure: false, socketPath: undefined }, { dialTimeoutMs: DIAL_MS });
  } catch (error) {
    throw new Error(`dial tcp ${text}: ${messageOf(error)}`, { cause: error });
  }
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
  try {
    return await systemResolver.addresses(host);
  } catch (error) {
    throw new EnvironmentError("host_unknown", `failed to resolve ${what}: ${host}`, { cause: error });
  }
}

function addressOf({ host, port }: HostPort): string {
  return joinHostPort(host, port);
}
