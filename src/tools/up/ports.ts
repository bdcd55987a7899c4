/** Finds ports of 127.0.0.1 for a cluster: etcd's usual ones where nobody has them. */
import { createServer } from "node:net";
import { EnvironmentError } from "../../lib/errors.ts";

/** Members and tries lie this far apart: 2379 and 2380, 2389 and 2390 … */
const STEP = 10;
const LAST_PORT = 65_535;

export interface WantedPorts {
  readonly first: number;
  /** How many next to each other: a member has one for clients and one for peers. */
  readonly together: number;
  readonly count: number;
  /** What asked for exactly these, for the error; undefined: taken ones are passed over. */
  readonly askedBy: string | undefined;
}

/** @returns The first port of each place. @throws EnvironmentError port_taken. */
export async function findPorts({
  first,
  together,
  count,
  askedBy,
}: WantedPorts): Promise<readonly number[]> {
  const found: number[] = [];
  for (let port = first; found.length < count; port += STEP) {
    const taken = await takenAmong(port, together);
    if (taken === undefined) found.push(port);
    else if (askedBy !== undefined) throw portTaken(taken, askedBy);
  }
  return found;
}

/** @param askedBy `infra1`: whose port it is. */
export function portTaken(port: number, askedBy: string): EnvironmentError {
  return new EnvironmentError(
    "port_taken",
    port > LAST_PORT
      ? `${askedBy} needs port ${port}, and ${LAST_PORT} is the last one; begin with a lower one`
      : `port ${port}, for ${askedBy}, is taken by another program; \`ss -ltnp 'sport = :${port}'\` says which: stop it, or choose other ports`,
  );
}

async function takenAmong(first: number, together: number): Promise<number | undefined> {
  for (let port = first; port < first + together; port++) if (!(await isFree(port))) return port;
  return undefined;
}

export async function isFree(port: number): Promise<boolean> {
  if (port > LAST_PORT) return false;
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(false));
    server.listen({ port, host: "127.0.0.1", exclusive: true }, () => server.close(() => resolve(true)));
  });
}
