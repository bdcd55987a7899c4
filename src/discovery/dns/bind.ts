/** Binds DNS sockets and turns failures into errors that name the flag and the next step. */

import type { Socket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { isIPv6, type Server } from "node:net";
import type { ErrorCode } from "#lib/error-codes.ts";
import { EnvironmentError, getErrorCode, type Problem, toProblem } from "#lib/errors.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { describePortInUse } from "#wire/server/port-in-use.ts";

/** The number of connections that the kernel queues while the event loop is busy. */
const TCP_BACKLOG = 511;

/** Resolves a listen host to its addresses. An empty host means both wildcard addresses. */
export async function resolveListenHost(host: string): Promise<readonly string[]> {
  if (host === "") return ["0.0.0.0", "::"];
  try {
    return (await lookup(host, { all: true })).map(({ address }) => address);
  } catch (error) {
    throw new EnvironmentError(
      "address_unknown",
      `--listen-dns: ${JSON.stringify(host)} is neither an IP address nor a name this machine can resolve`,
      { cause: error },
    );
  }
}

/** Returns the bound port, which the kernel chooses if `port` is 0. @throws EnvironmentError */
export async function bindUdp(socket: Socket, address: string, port: number): Promise<number> {
  const listening = once(socket, "listening");
  socket.bind({ address, port, exclusive: true });
  await listening.catch((error: unknown) => {
    throw createListenError("UDP", address, port, error);
  });
  return socket.address().port;
}

/** @throws EnvironmentError */
export async function bindTcp(server: Server, address: string, port: number): Promise<void> {
  const listening = once(server, "listening");
  server.listen({ host: address, port, ipv6Only: isIPv6(address), exclusive: true, backlog: TCP_BACKLOG });
  await listening.catch((error: unknown) => {
    throw createListenError("TCP", address, port, error);
  });
}

function createListenError(
  transport: "UDP" | "TCP",
  address: string,
  port: number,
  error: unknown,
): EnvironmentError {
  const where = `--listen-dns ${joinHostPort(address, port)} (${transport})`;
  const failures: Readonly<Record<string, readonly [ErrorCode, Problem]>> = {
    EADDRINUSE: ["port_taken", describePortInUse(port, "--listen-dns")],
    EACCES: [
      "listen_failed",
      {
        problem: `this user may not use port ${port}`,
        advice: "grant CAP_NET_BIND_SERVICE, or choose a port above 1023",
      },
    ],
    EADDRNOTAVAIL: ["address_absent", { problem: "this machine does not have that address" }],
    EAFNOSUPPORT: ["address_absent", { problem: "this machine has no IPv6" }],
  };
  const [code, { problem, advice }] = failures[getErrorCode(error)] ?? ["listen_failed", toProblem(error)];
  return new EnvironmentError(code, `${where}: ${problem}`, { advice, cause: error });
}
