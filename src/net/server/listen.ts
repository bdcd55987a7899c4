/** Binds a server to an address, and explains failures. */

import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { lstatSync, unlinkSync } from "node:fs";
import { type AddressInfo, isIP, type ListenOptions as NetListenOptions, type Server } from "node:net";
import { EnvironmentError, getErrorCode, type Problem, toProblem } from "#lib/errors.ts";
import { connectToSocketFile } from "#lib/files/socket-file.ts";
import { type HostPort, joinHostPort } from "#lib/host-port.ts";
import { describePortInUse } from "./port-in-use.ts";

/** A TCP port (0 picks a free one) or a Unix socket. */
export type ListenAddress = HostPort | { readonly path: string };

export interface ListenOptions {
  readonly address: ListenAddress;
  /** The flag that set the address, for error messages: `--listen-client-urls http://127.0.0.1:2379`. */
  readonly namedBy: string;
  /** Lets several processes share the port (`SO_REUSEPORT`). `SO_REUSEADDR` is always set. */
  readonly reusePort?: boolean;
  /** Keeps `0.0.0.0` from including IPv6. */
  readonly ipv4Only?: boolean;
}

const BACKLOG = 4096;

/**
 * Starts listening. A stale socket file is replaced, and the file is removed again when the server closes.
 * As in Go, `0.0.0.0` and `::` both mean every IPv4 and IPv6 address, or just IPv4 on a machine without IPv6.
 * @throws EnvironmentError listen_failed
 */
export async function listen(server: Server, options: ListenOptions): Promise<void> {
  const { address, reusePort = false, ipv4Only = false } = options;
  const bind = (target: NetListenOptions): Promise<unknown> =>
    once(server.listen({ ...target, backlog: BACKLOG }), "listening");
  try {
    if ("path" in address) await bind({ path: await freeSocketFile(address.path) });
    else if (address.host === "::" || (address.host === "0.0.0.0" && !ipv4Only))
      await bind({ host: "::", port: address.port, reusePort }).catch((error: unknown) => {
        if (getErrorCode(error) === "EADDRINUSE") throw error;
        return bind({ host: "0.0.0.0", port: address.port, reusePort });
      });
    else await bind({ ...(await resolveBindAddress(address)), reusePort });
  } catch (error) {
    throw toListenError(options, error);
  }
}

/**
 * The bound address, such as `127.0.0.1:2379`, or the path of the socket file.
 * @param wanted If its host is `0.0.0.0`, so is the result's, because nobody can connect to `::` where IPv6 is disabled.
 */
export function getBoundAddress(server: Server, wanted?: ListenAddress): string {
  const bound = server.address() as AddressInfo | string;
  if (typeof bound === "string") return bound;
  const keepsHost = wanted !== undefined && "host" in wanted && wanted.host === "0.0.0.0";
  return joinHostPort(keepsHost ? wanted.host : bound.address, bound.port);
}

/** Resolves a host name to the address to bind. It prefers IPv4, like Go's `net.Listen`. */
async function resolveBindAddress({ host, port }: HostPort): Promise<HostPort> {
  if (isIP(host) !== 0) return { host, port };
  const { address } = await lookup(host, { order: "ipv4first" });
  return { host: address, port };
}

async function freeSocketFile(path: string): Promise<string> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return path;
  if (!found.isSocket()) throw new Error("the file exists and is not a socket; move it away");
  const socket = await connectToSocketFile(path).catch(() => undefined);
  if (socket !== undefined) {
    socket.destroy();
    throw new Error("another program listens on that socket file; stop it, or choose another file");
  }
  unlinkSync(path);
  return path;
}

function toListenError({ namedBy, address }: ListenOptions, error: unknown): EnvironmentError {
  const { code = "" } = error as NodeJS.ErrnoException;
  const [flag = ""] = namedBy.split(" ");
  const { problem, advice } =
    code === "EADDRINUSE" && "port" in address
      ? describePortInUse(address.port, flag)
      : (REASONS[code] ?? toProblem(error));
  return new EnvironmentError("listen_failed", `cannot listen on ${namedBy}: ${problem}`, {
    advice,
    cause: error,
  });
}

const REASONS: Readonly<Record<string, Problem>> = {
  EACCES: {
    problem: "permission denied",
    advice: "ports below 1024 require CAP_NET_BIND_SERVICE, so grant it or choose a higher port",
  },
  EADDRNOTAVAIL: { problem: "this machine does not have that address" },
  ENOTFOUND: { problem: "the name has no address" },
  EAI_AGAIN: { problem: "the name cannot be looked up now" },
  ENOENT: { problem: "the socket's directory does not exist" },
  ENOTSUP: {
    problem: "this system cannot share a port between processes",
    advice: "remove --socket-reuse-port",
  },
};
