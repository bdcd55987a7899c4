/**
 * Features of this machine that another may lack. A test passes these to `requireFound`, as it does with a program.
 * `scripts/other-machines.sh` runs the tests without them.
 */
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import { type Found, nothing } from "../lab/binaries.ts";

export const ipv6Loopback = toFound(await canListen("::1"), "this machine has no IPv6 loopback address");

/** Linux gives all of 127.0.0.0/8 to the loopback interface, but macOS does not. */
export const loopbackNetwork = toFound(
  await canListen("127.0.0.2"),
  "127.0.0.1 is this machine's only IPv4 loopback address",
);

export const devFull = toFound(existsSync("/dev/full"), "this machine has no /dev/full");
export const linux = toFound(process.platform === "linux", "this machine does not run Linux");
export const rootUser = toFound(process.geteuid?.() === 0, "the tests do not run as root");

/** Returns the feature that a test needs to listen on these addresses, or to connect to them. */
export function findLoopback(...hosts: readonly string[]): Found<undefined> {
  return hosts.includes("::1") ? ipv6Loopback : nothing;
}

function toFound(isPresent: boolean, reason: string): Found<undefined> {
  return isPresent ? nothing : { type: "missing", reason };
}

function canListen(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(0, host, () => server.close(() => resolve(true)));
  });
}
