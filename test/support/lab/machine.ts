/** Network namespaces on one bridge. The bridge is in the hub, a namespace that is also the clients' machine. */

import { spawnSync } from "node:child_process";
import { readdirSync, readlinkSync } from "node:fs";
import { delimiter } from "node:path";
import { type Found, findProgram, requireBoth } from "./binaries.ts";
import type { Lab, Place } from "./lab.ts";
import { openNamespace } from "./namespace.ts";
import type { Program } from "./program.ts";

export const CLIENT_ADDRESS = "10.0.0.1";

export const ADMIN_PATH = [process.env["PATH"], "/usr/local/sbin", "/usr/sbin", "/sbin"].join(delimiter);

/**
 * Checks whether this system allows creating such machines.
 * @param isolate The flags of `unshare` that create the hub.
 */
export function probeMachines(isolate: readonly string[]): Found<undefined> {
  const programs = requireBoth(findProgram("unshare"), requireBoth(findProgram("ip"), findProgram("nft")));
  if (programs.type === "missing") return programs;
  const script = "ip link add name hub type bridge; ip link add type veth; nft add table ip cut";
  const tried = spawnSync("unshare", [...isolate, "sh", "-ec", script], {
    encoding: "utf8",
    env: { PATH: ADMIN_PATH },
  });
  if (tried.status === 0) return { type: "found", value: undefined };
  const why = tried.error?.message ?? tried.stderr.trim();
  return {
    type: "missing",
    reason: `namespaces with a bridge and nftables cannot be made here (${why})`,
    isOptional: true,
  };
}

/**
 * Creates the bridge in the hub.
 * @param hub Undefined if this process runs in the hub.
 */
export async function createBridge(lab: Lab, hub?: Place): Promise<void> {
  // A bridge without its own MAC address changes it whenever a port comes or goes.
  const script = `ip link set lo up; ip link add name hub address 02:00:00:00:00:01 type bridge
ip address add ${CLIENT_ADDRESS}/16 dev hub; ip link set hub up`;
  await lab.ok("sh", ["-ec", script], { place: hub });
}

/**
 * Opens a hub in a new namespace, which is also its machines' name server.
 * @param variables `NAME=VALUE` for every program in the hub and on its machines.
 * @param hosts Lines of `/etc/hosts`.
 */
export async function openHub(
  lab: Lab,
  variables: readonly string[] = [],
  hosts: readonly string[] = [],
): Promise<Place> {
  const namespace = await openNamespace(lab, { nameserver: CLIENT_ADDRESS, hosts });
  const hub: Place = {
    isIsolated: true,
    wrap: (command, args) =>
      namespace.wrap("env", ["NO_PROXY=*", "no_proxy=*", ...variables, command, ...args]),
  };
  await createBridge(lab, hub);
  return hub;
}

export class Machine implements Place {
  readonly isIsolated = true;
  readonly name: string;
  readonly address: string;
  readonly #lab: Lab;
  readonly #hub: Place | undefined;
  #holder: Program | undefined;

  constructor(lab: Lab, name: string, address: string, hub?: Place) {
    this.#hub = hub;
    this.#lab = lab;
    this.name = name;
    this.address = address;
  }

  wrap(command: string, args: readonly string[]): [command: string, args: readonly string[]] {
    const enter = [`--target=${this.#holder?.pid}`, "--net", "--", command, ...args];
    return this.#hub?.wrap("nsenter", enter) ?? ["nsenter", enter];
  }

  /** Creates a new namespace, which knows no earlier connection. */
  async plugIn(): Promise<void> {
    const inHub = { place: this.#hub };
    const hold = ["--net", "sh", "-c", "echo ready; exec sleep infinity"];
    this.#holder = this.#lab.start(`machine ${this.name}`, "unshare", hold, inHub);
    await this.#holder.waitForOutput(/^ready/);
    const cable = `ip link add name ${this.name} type veth peer name eth0 netns ${this.#holder.pid}
ip link set dev ${this.name} master hub up`;
    await this.#lab.ok("sh", ["-ec", cable], inHub);
    // With arp_notify, the neighbours learn a replacement's MAC address at once.
    await this.configure(`echo 1 > /proc/sys/net/ipv4/conf/eth0/arp_notify
ip address add ${this.address}/16 dev eth0; ip link set lo up; ip link set eth0 up`);
  }

  async configure(script: string): Promise<void> {
    await this.#lab.ok("sh", ["-ec", script], { place: this, env: { PATH: ADMIN_PATH } });
  }

  /** The IDs of the processes that run on this machine. */
  listProcesses(): readonly number[] {
    const holder = this.#holder?.running === true ? this.#holder.pid : undefined;
    const network = holder === undefined ? undefined : readNetworkNamespace(holder);
    if (network === undefined) return [];
    return readdirSync("/proc")
      .map(Number)
      .filter((pid) => pid !== holder && readNetworkNamespace(pid) === network);
  }

  /** Removes the machine without closing its connections, as a power failure does. */
  async unplug(): Promise<void> {
    await this.#lab.ok("ip", ["link", "delete", "dev", this.name], { place: this.#hub });
    await this.#holder?.stop("SIGKILL");
  }

  /** Drops all packets from these machines. The sender gets no error. */
  async dropFrom(others: readonly Pick<Machine, "address">[]): Promise<void> {
    const addresses = others.map(({ address }) => address).join(", ");
    const rules = `table ip cut { chain input { type filter hook input priority 0; ip saddr { ${addresses} } drop; }; }`;
    await this.configure(`nft '${rules}'`);
  }

  async acceptAll(): Promise<void> {
    await this.configure("nft delete table ip cut");
  }
}

function readNetworkNamespace(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`);
  } catch {
    return undefined;
  }
}
