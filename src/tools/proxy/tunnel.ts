/**
 * Relays HTTP/2 connections, such as gRPC, to a member without parsing them. etcd's v2 proxy closes them instead.
 *
 * If no member is reachable, the connection closes without any frame. A gRPC client treats any frame as a working
 * server and reconnects without backoff (3,000 times a second, measured).
 */
import type { Socket } from "node:net";
import type { Logger } from "../../lib/logger.ts";
import { throttledLog } from "../../lib/throttled-log.ts";
import type { DialTarget } from "../../wire/net/dial-target.ts";
import type { Endpoints } from "./endpoints.ts";
import { join } from "./join.ts";

export interface TunnelsOptions {
  readonly endpoints: Pick<Endpoints, "available">;
  readonly connect: (url: DialTarget) => Promise<Socket>;
  /** A read-only proxy relays nothing, because it cannot tell writes from reads. */
  readonly isReadonly: boolean;
  readonly logger: Logger;
}

export interface Tunnels {
  /** Takes a connection over, from its first byte on. */
  readonly take: (client: Socket) => void;
  /** Ends all: their clients find another way. */
  close(): void;
}

export function createTunnels({ endpoints, connect, isReadonly, logger }: TunnelsOptions): Tunnels {
  const clients = new Set<Socket>();
  const info = throttledLog((msg, fields) => logger.info(msg, fields));

  const forward = async (client: Socket): Promise<void> => {
    if (isReadonly) {
      info("a read-only proxy forwards HTTP/1.1 only");
      client.destroy();
      return;
    }
    const available = endpoints.available();
    for (const endpoint of available) {
      try {
        const member = await connect(endpoint.url);
        join(client, member);
        return;
      } catch (error) {
        if (client.destroyed) return;
        info("failed to direct connection", { url: endpoint.url.text, error });
        endpoint.fail();
      }
    }
    const message =
      available.length === 0
        ? "zero endpoints currently available"
        : `unable to get response from ${available.length} endpoint(s)`;
    info(message);
    client.destroy();
  };

  return {
    take(client) {
      clients.add(client);
      client.once("close", () => clients.delete(client));
      client.on("error", () => client.destroy());
      void forward(client);
    },
    close() {
      for (const client of clients) client.destroy();
    },
  };
}
