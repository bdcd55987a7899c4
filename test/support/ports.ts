/**
 * Allocates ports on 127.0.0.1 that no other test process uses. A process owns a block of ports while it listens on the
 * block's first port, so the claim always ends with the process. Tests can therefore run in parallel, even from several
 * checkouts.
 */
import { createServer, type Server } from "node:net";

/** Below the ephemeral ports, so that no outgoing connection takes one between its choice and its use. */
const FIRST_PORT = 24_000;
const BLOCKS = 60;
/** A block has more ports than one test uses at a time, so that a restarted member finds its port still free. */
const BLOCK_PORTS = 100;

let claimed: Promise<number> | undefined;
let given = 0;

/** Returns a free TCP port that this process has not returned recently. */
export async function getFreePort(): Promise<number> {
  claimed ??= claimBlock();
  const first = await claimed;
  for (let tried = 1; tried < BLOCK_PORTS; tried++) {
    // Advance the counter before the await, because calls may be concurrent.
    const port = first + 1 + (given++ % (BLOCK_PORTS - 1));
    const server = await listen(port);
    if (server === undefined) continue;
    await new Promise<unknown>((resolve) => {
      server.close(resolve);
    });
    return port;
  }
  throw new Error(`all ports of ${first}..${first + BLOCK_PORTS - 1} are taken`);
}

/**
 * Returns the first of `count` consecutive free ports. The port after a `getFreePort()` may belong to another process.
 */
export async function getFreePorts(count: number): Promise<number> {
  let first = await getFreePort();
  let last = first;
  while (last - first + 1 < count) {
    const next = await getFreePort();
    if (next !== last + 1) first = next;
    last = next;
  }
  return first;
}

/** Claims a free block by listening on its first port until this process ends, and returns that port. */
async function claimBlock(): Promise<number> {
  const start = Math.floor(Math.random() * BLOCKS);
  for (let tried = 0; tried < BLOCKS; tried++) {
    const first = FIRST_PORT + ((start + tried) % BLOCKS) * BLOCK_PORTS;
    const guard = await listen(first);
    if (guard === undefined) continue;
    guard.unref();
    return first;
  }
  throw new Error(`all ${BLOCKS} blocks of ports from ${FIRST_PORT} on are taken`);
}

/** Listens on the port, or returns undefined if it is in use. */
async function listen(port: number): Promise<Server | undefined> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(undefined));
    server.listen({ port, host: "127.0.0.1", exclusive: true }, () => resolve(server));
  });
}
