/** Matches addresses against a list of networks, such as trusted proxies or hosts that may transfer a zone. */
import { BlockList, isIP } from "node:net";
import { UsageError } from "./errors.ts";
import { unmapIpv4 } from "./host-port.ts";

const getIpFamily = (address: string): "ipv4" | "ipv6" => (isIP(address) === 6 ? "ipv6" : "ipv4");

/** Normalises `::ffff:10.0.0.1` to `10.0.0.1`, and `fe80::1%eth0` to `fe80::1`. */
export function normalizeAddress(address: string): string {
  return unmapIpv4(address.split("%", 1)[0] ?? "");
}

export class Networks {
  readonly #subnets = new BlockList();

  /**
   * @param list Networks such as `10.0.0.0/8` and `2001:db8::/32`, or single addresses.
   * @throws UsageError for an invalid entry.
   */
  constructor(list: readonly string[]) {
    for (const { address, prefix } of list.map(parseNetwork))
      this.#subnets.addSubnet(address, prefix, getIpFamily(address));
  }

  /** Whether the address is in one of the networks. It accepts every form that `normalizeAddress` handles. */
  has(address: string): boolean {
    const plain = normalizeAddress(address);
    return isIP(plain) !== 0 && this.#subnets.check(plain, getIpFamily(plain));
  }
}

/** Parses `ADDRESS` or `ADDRESS/PREFIX`. @throws UsageError for anything else. */
export function parseNetwork(text: string): { readonly address: string; readonly prefix: number } {
  const [address = "", length, ...more] = text.includes("/") ? text.split("/") : [normalizeAddress(text)];
  const bits = { 0: -1, 4: 32, 6: 128 }[isIP(address)] ?? -1;
  let prefix = bits;
  if (length !== undefined) prefix = /^\d{1,3}$/.test(length) ? Number(length) : -1;
  if (bits === -1 || prefix < 0 || prefix > bits || more.length > 0) {
    throw new UsageError("expected an address or a network such as 10.0.0.0/8");
  }
  return { address, prefix };
}
