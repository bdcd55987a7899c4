/** Finds free ports on 127.0.0.1 for a cluster, preferring etcd's usual ones. */
import { createServer } from "node:net";
import { EnvironmentError } from "#lib/errors.ts";

/** The distance between candidate ports: 2379 and 2380, then 2389 and 2390, and so on. */
const STEP = 10;
const LAST_PORT = 65_535;

/**
 * Finds `count` ranges of `width` consecutive ports, and returns the first port of each.
 * @param requiredBy The flag that requires exactly these ports. Without it, ports in use are skipped.
 * @throws EnvironmentError port_taken
 */
export async function findPorts(first: number, count = 1, width = 1, requiredBy?: string): Promise<number[]> {
  const found: number[] = [];
  for (let port = first; found.length < count; port += STEP) {
    const taken = await takenAmong(port, width);
    if (taken === undefined) found.push(port);
    else if (requiredBy !== undefined) throw portTaken(taken, requiredBy);
  }
  return found;
}

/** @param name The process that needs the ports. @throws EnvironmentError port_taken */
export async function requireFree(name: string, ports: readonly number[]): Promise<void> {
  for (const port of ports) if (!(await isFree(port))) throw portTaken(port, name);
}

function portTaken(port: number, requiredBy: string): EnvironmentError {
  return new EnvironmentError(
    "port_taken",
    port > LAST_PORT
      ? `${requiredBy} needs port ${port}, but the highest port is ${LAST_PORT}; choose a lower --port`
      : `port ${port}, needed for ${requiredBy}, is in use; find the process with \`ss -ltnp 'sport = ` +
          `:${port}'\` and stop it, or choose another --port`,
  );
}

async function takenAmong(first: number, width: number): Promise<number | undefined> {
  for (let port = first; port < first + width; port++) if (!(await isFree(port))) return port;
  return undefined;
}

async function isFree(port: number): Promise<boolean> {
  if (port > LAST_PORT) return false;
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(false));
    server.listen({ port, host: "127.0.0.1", exclusive: true }, () => server.close(() => resolve(true)));
  });
}
