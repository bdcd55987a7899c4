/**
 * Relays HTTP/2 connections, such as gRPC, to a member without parsing them. etcd's v2 proxy closes them instead.
 *
 * If no member is reachable, the connection closes without any frame. A gRPC client treats any frame as a working
 * server and reconnects without backoff (3,000 times a second, measured).
 */
import type { Socket } from "node:net";
import type { Logger } from "pino";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { describeNoResponse, type Endpoints } from "./endpoints.ts";
import type { Upstream } from "./upstream.ts";

export interface TunnelsOptions {
  readonly endpoints: Pick<Endpoints, "available">;
  readonly upstream: Upstream;
  /** A read-only proxy relays nothing, because it cannot tell writes from reads. */
  readonly isReadonly: boolean;
  readonly logger: Logger;
}

export class Tunnels {
  readonly #options: TunnelsOptions;
  readonly #clients = new Set<Socket>();
  readonly #info = createThrottledLog((fields, msg) => this.#options.logger.info(fields, msg));

  constructor(options: TunnelsOptions) {
    this.#options = options;
  }

  /** Takes over an unread connection. */
  readonly take = (client: Socket): void => {
    this.#clients.add(client);
    client.once("close", () => this.#clients.delete(client));
    client.on("error", () => client.destroy());
    void this.#forward(client);
  };

  close(): void {
    for (const client of this.#clients) client.destroy();
  }

  async #forward(client: Socket): Promise<void> {
    const { endpoints, upstream, isReadonly } = this.#options;
    if (isReadonly) {
      this.#info({}, "a read-only proxy forwards HTTP/1.1 only");
      client.destroy();
      return;
    }
    const available = endpoints.available();
    for (const endpoint of available) {
      try {
        const member = await upstream.dialHttp2(endpoint.url);
        splice(client, member);
        return;
      } catch (error) {
        if (client.destroyed) return;
        this.#info({ url: endpoint.url.text, error }, "failed to direct connection");
        endpoint.fail();
      }
    }
    this.#info({}, describeNoResponse(available));
    client.destroy();
  }
}

/** Pipes both directions with backpressure until either side closes. */
function splice(client: Socket, member: Socket): void {
  member.on("error", () => member.destroy());
  if (client.destroyed) {
    member.destroy();
    return;
  }
  client.once("close", () => member.destroy());
  member.once("close", () => client.destroySoon());
  client.pipe(member);
  member.pipe(client);
}
