/** Relays HTTP/2 connections, such as gRPC, to a member without parsing them. etcd's v2 proxy closes them instead. */
import { performServerHandshake } from "node:http2";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import { percentEncode } from "#etcd-api/server/percent-encode.ts";
import { formatProblem, type Problem } from "#lib/errors.ts";
import { getBudgetAccount, READ_AHEAD_BYTES } from "#lib/limits/memory-budget.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { truncateMiddle } from "#lib/truncate.ts";
import type { ProxiedCluster, Upstream } from "./upstream.ts";

/**
 * Without a member, a connection waits this long before it gets an error, and hears nothing until then. That bridges a
 * member's restart, and lets a client use its other endpoints. It also slows the client down: after any frame, gRPC
 * reconnects without backoff (3,000 times a second, measured). etcdctl gives up after 5 s.
 */
const WAIT = { limitMs: 3000, pauseMs: 250 };
/** The time that the client then has to make a call, and so to hear the reason. */
const REFUSAL_MS = 1000;
/**
 * Giving the reason takes an HTTP/2 session, which the memory budget cannot measure. While this many are open, other
 * clients only see their connection close.
 */
const REFUSALS_MAX = 64;
/** Clients limit the trailers to 8 KiB. */
const MESSAGE_LENGTH_MAX = 2000;

export const READONLY: Problem = {
  problem: "this proxy is read-only (--proxy readonly), so it only forwards GET requests, and no v3 calls",
  advice:
    "use a member's client URL, or run the proxy with --proxy on, and give the client a user that may only read",
};

export interface TunnelsOptions {
  readonly cluster: ProxiedCluster;
  readonly upstream: Upstream;
  /** A read-only proxy relays nothing, because it cannot tell writes from reads. */
  readonly isReadonly: boolean;
  /** See `MemberTls`. */
  readonly isWithheld: boolean;
  readonly logger: Logger;
}

export class Tunnels {
  readonly #options: TunnelsOptions;
  readonly #clients = new Set<Socket>();
  readonly #refused = new Set<Socket>();
  readonly #info = createThrottledLog((fields, msg) => this.#options.logger.info(fields, msg));

  constructor(options: TunnelsOptions) {
    this.#options = options;
  }

  /** Takes over an unread connection. */
  readonly take = (client: Socket): void => {
    this.#clients.add(client);
    client.once("close", () => {
      this.#clients.delete(client);
      this.#refused.delete(client);
    });
    client.on("error", () => client.destroy());
    void this.#forward(client);
  };

  close(): void {
    for (const client of this.#clients) client.destroy();
  }

  async #forward(client: Socket): Promise<void> {
    const { cluster, upstream, isReadonly, isWithheld } = this.#options;
    if (isReadonly) {
      this.#info({}, "a read-only proxy forwards HTTP/1.1 only");
      // Clients would retry `Unavailable` until their deadline, and then report that instead.
      return this.#refuse(client, Code.failedPrecondition, READONLY);
    }
    const unread = getBudgetAccount(client)?.addMeter(() => client.readableLength);
    const untilMs = performance.now() + WAIT.limitMs;
    while (!client.destroyed) {
      // Waiting cannot help here, and etcdctl would give up before it hears which flag the proxy lacks.
      const { all } = cluster.endpoints;
      if (isWithheld && all.length > 0 && all.every(({ tlsProblem }) => tlsProblem !== undefined))
        return this.#refuse(client, Code.failedPrecondition, cluster.explain());
      if (performance.now() >= untilMs) return this.#refuse(client, Code.unavailable, cluster.explain());
      unread?.update();
      const candidates = cluster.endpoints.available();
      const connection =
        upstream.takeSpare(cluster, candidates) ??
        (await upstream.connect({
          cluster,
          candidates,
          protocol: "h2",
          onFailure: ({ url }, error) => this.#info({ url: url.text, error }, "failed to direct connection"),
        }));
      if (connection !== undefined) {
        unread?.close();
        cluster.endpoints.assign(client, connection.endpoint);
        return splice(client, connection.socket);
      }
      await sleep(WAIT.pauseMs);
    }
  }

  #refuse(client: Socket, code: Code, problem: Problem): void {
    if (this.#refused.size >= REFUSALS_MAX) {
      client.destroy();
      return;
    }
    this.#refused.add(client);
    refuse(client, code, `proxy: ${formatProblem(problem)}`);
  }
}

/** Pipes both directions with backpressure until either side closes. */
function splice(client: Socket, member: Socket): void {
  if (client.destroyed) {
    member.destroy();
    return;
  }
  client.once("close", () => member.destroy());
  member.once("close", () => client.destroySoon());
  const meter = getBudgetAccount(client)?.addMeter(() => getBacklogBytes(client) + getBacklogBytes(member));
  for (const side of [client, member]) side.on("pause", () => meter?.update());
  client.pipe(member);
  member.pipe(client);
}

/** Returns the memory that one direction of a tunnel takes, because its target does not read. */
function getBacklogBytes(target: Socket): number {
  return target.writableLength + (target.writableNeedDrain ? READ_AHEAD_BYTES : 0);
}

/** Fails the client's waiting calls with a reason, and then makes it reconnect. */
function refuse(client: Socket, code: Code, message: string): void {
  // Node throws if one buffered chunk ends the session and another one follows, so join them.
  if (client.readableLength > 0) client.unshift(client.read(client.readableLength));
  const session = performServerHandshake(client, {
    maxSessionMemory: 1,
    settings: { maxConcurrentStreams: 100 },
  });
  const headers = {
    ":status": 200,
    "content-type": "application/grpc",
    "grpc-status": code,
    "grpc-message": percentEncode(truncateMiddle(message, MESSAGE_LENGTH_MAX)),
  };
  // A session that closes waits for the client to do the same, which it may never do.
  const timer = setTimeout(() => client.destroy(), REFUSAL_MS);
  client.once("close", () => clearTimeout(timer));
  session.on("error", () => client.destroy());
  session.on("stream", (stream) => {
    stream.on("error", () => undefined).resume();
    if (!stream.closed) stream.respond(headers, { endStream: true });
    session.close();
  });
}
