/**
 * Claims ports on 127.0.0.1, so that clusters that start at the same time never choose the same ones.
 *
 * A member binds its TCP ports itself and releases them whenever it is killed, so they cannot serve as the claim.
 * Instead, ports come in pairs, and a pair is claimed by binding a UDP socket to its second port. Nothing else needs
 * that socket, because members use only TCP and DNS uses only the first port. The kernel releases the claim when this
 * process ends.
 */

import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { EnvironmentError } from "#lib/errors.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";

/** A member needs both TCP ports of its pair, HTTP needs the first, and DNS needs the first for TCP and UDP. */
export type PortUse = "member" | "http" | "dns";

/** The distance between preferred ports: 2379 and 2380, then 2389 and 2390, and so on. */
export const PORT_STEP = 10;
const PREFERRED_PAIRS = 100;
/**
 * The range lies below the ephemeral ports, because the kernel ignores our claims when it gives those to outgoing
 * connections.
 */
const FIRST_FREE_PORT = 20_000;
const FREE_PAIRS = 1500;
const LAST_PORT = 65_535;
const HOST = "127.0.0.1";

export class PortClaims {
  readonly #claims: Socket[] = [];

  /**
   * Claims a free pair of ports, and returns its first port.
   * @param preferred The first port to try, or 0 for any.
   * @throws EnvironmentError port_taken
   */
  async find(use: PortUse, preferred = 0): Promise<number> {
    // A random start makes it unlikely that a client of a stopped cluster reaches the next one.
    const start = Math.floor(Math.random() * FREE_PAIRS);
    for (let at = preferred === 0 ? 0 : -PREFERRED_PAIRS; at < FREE_PAIRS; at++) {
      const port =
        at < 0
          ? preferred + (PREFERRED_PAIRS + at) * PORT_STEP
          : FIRST_FREE_PORT + 2 * ((start + at) % FREE_PAIRS);
      if ((await this.#claim(use, port)) === undefined) return port;
    }
    const range = `${FIRST_FREE_PORT} to ${FIRST_FREE_PORT + 2 * FREE_PAIRS - 1}`;
    throw new EnvironmentError("port_taken", `no port from ${range} is free on ${HOST}`, {
      advice: "stop some clusters",
    });
  }

  /** Claims exactly the pair that starts at `port`. @throws EnvironmentError port_taken */
  async take(use: PortUse, port: number, neededFor: string): Promise<number> {
    const taken = await this.#claim(use, port);
    if (taken === undefined) return port;
    // An existing cluster cannot change its ports.
    const other = neededFor === "--port" ? "--port" : "data directory";
    throw new EnvironmentError(
      "port_taken",
      taken > LAST_PORT
        ? `${neededFor} needs port ${taken}, but the highest port is ${LAST_PORT}`
        : `port ${taken}, needed for ${neededFor}, is in use`,
      {
        advice:
          taken > LAST_PORT
            ? "choose a lower --port"
            : `find the process with \`ss -ltunp ${quoteForShell(`sport = :${taken}`)}\` and stop it, or choose another ${other}`,
      },
    );
  }

  release(): void {
    for (const claim of this.#claims.splice(0)) claim.close();
  }

  /** Tries to claim a pair. Returns the port that is in use, or undefined on success. */
  async #claim(use: PortUse, port: number): Promise<number | undefined> {
    if (port >= LAST_PORT) return Math.max(port, LAST_PORT + 1);
    const claim = await bindUdp(port + 1);
    if (claim === undefined) return port + 1;
    const taken = await findTakenPort(use, port);
    if (taken === undefined) this.#claims.push(claim.unref());
    else claim.close();
    return taken;
  }
}

/** Returns a port of the pair that is in use by another program, which knows nothing of our claims. */
async function findTakenPort(use: PortUse, port: number): Promise<number | undefined> {
  if (!(await isTcpFree(port))) return port;
  if (use === "member" && !(await isTcpFree(port + 1))) return port + 1;
  if (use === "dns" && (await bindUdp(port))?.close() === undefined) return port;
  return undefined;
}

async function bindUdp(port: number): Promise<Socket | undefined> {
  const socket = createSocket("udp4");
  try {
    const listening = once(socket, "listening");
    socket.bind({ port, address: HOST, exclusive: true });
    await listening;
    return socket;
  } catch {
    socket.close();
    return undefined;
  }
}

function isTcpFree(port: number): Promise<boolean> {
  const server = createServer((socket) => socket.destroy());
  return new Promise((resolve) => {
    server.once("error", () => resolve(false));
    server.listen({ port, host: HOST, exclusive: true }, () => server.close(() => resolve(true)));
  });
}
