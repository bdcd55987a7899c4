/** The peer handler of a fake member. */
import { createServer } from "node:http";
import { silentLogger } from "#lib/log/logger.ts";
import type { PeerHandlerOptions } from "#node/peer/interfaces.ts";
import { createPeerHandler } from "#node/peer/peer-handler.ts";
import { NO_LEASES } from "./leases.ts";
import { listen } from "./serve.ts";

export const CLUSTER_ID = 0xc1a5n;

/** Serves the peer handler, and returns its URL. */
export async function servePeers(options: Partial<PeerHandlerOptions> = {}): Promise<string> {
  const handler = createPeerHandler({
    transport: { handle: () => false },
    clusterId: CLUSTER_ID,
    members: () => [],
    clusterVersion: () => undefined,
    promote: () => Promise.resolve({ type: "idNotFound" }),
    isDowngrading: () => false,
    leases: NO_LEASES,
    hashKv: () => Promise.resolve({ type: "futureRevision" }),
    logger: silentLogger,
    ...options,
  });
  return `http://127.0.0.1:${await listen(createServer(handler))}`;
}
