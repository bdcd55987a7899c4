/** Network namespaces on one bridge. The bridge is in this process's namespace, which is the clients' machine. */
import type { Lab, Place } from "../support/lab.ts";
import type { Program } from "../support/program.ts";

export const CLIENT_ADDRESS = "10.0.0.1";

export async function createBridge(lab: Lab): Promise<void> {
  // A bridge without its own MAC address changes it whenever a port comes or goes.
  const script = `ip link set lo up; ip link add name hub address 02:00:00:00:00:01 type bridge
ip address add ${CLIENT_ADDRESS}/16 dev hub; ip link set hub up`;
  await lab.ok("sh", ["-ec", script]);
}

export class Machine implements Place {
  readonly name: string;
  readonly address: string;
  readonly #lab: Lab;
  #holder: Program | undefined;

  constructor(lab: Lab, name: string, address: string) {
    this.#lab = lab;
    this.name = name;
    this.address = address;
  }

  wrap(command: string, args: readonly string[]): [command: string, args: readonly string[]] {
    return ["nsenter", [`--target=${this.#holder?.pid}`, "--net", "--", command, ...args]];
  }

  /** Creates a new namespace, which knows no earlier connection. */
  async plugIn(): Promise<void> {
    // With arp_notify, the neighbours learn a replacement's MAC address at once.
    const script = `ip link add eth0 type veth peer name ${this.name} netns ${process.pid}
nsenter --target=${process.pid} --net ip link set ${this.name} master hub up
echo 1 > /proc/sys/net/ipv4/conf/eth0/arp_notify
ip address add ${this.address}/16 dev eth0; ip link set lo up; ip link set eth0 up
echo ready; exec sleep infinity`;
    this.#holder = this.#lab.start(`machine ${this.name}`, "unshare", ["--net", "sh", "-ec", script]);
    await this.#holder.says(/^ready/);
  }

  /** Removes the machine without closing its connections, as a power failure does. */
  async unplug(): Promise<void> {
    await this.#lab.ok("ip", ["link", "delete", this.name]);
    await this.#holder?.stop("SIGKILL");
  }

  /** Drops all packets from these machines. The sender gets no error. */
  async dropFrom(others: readonly Machine[]): Promise<void> {
    const addresses = others.map(({ address }) => address).join(", ");
    const rules = `table ip cut { chain input { type filter hook input priority 0; ip saddr { ${addresses} } drop; }; }`;
    await this.#lab.ok("nft", [rules], { place: this });
  }

  async acceptAll(): Promise<void> {
    await this.#lab.ok("nft", ["delete table ip cut"], { place: this });
  }
}
