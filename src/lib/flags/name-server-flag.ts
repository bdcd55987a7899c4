/** `--name-server`, which several commands share. Pure. */
import ipaddr from "ipaddr.js";
import type { HostPort } from "../host-port.ts";
import { type Flag, list } from "./flags.ts";

export const NAME_SERVER_FLAG: Flag<readonly HostPort[]> = {
  ...list("DNS servers to ask before the system's resolver, such as 127.0.0.1:8053", {
    placeholder: "HOST[:PORT]",
    each: parseNameServer,
  }),
  // A configuration file gives one comma-separated string, as for URLs.
  type: "string",
};

export const NAME_SERVER_FLAGS = { DNS: { "name-server": NAME_SERVER_FLAG } };

function parseNameServer(given: string): HostPort {
  const text = ipaddr.IPv6.isValid(given) ? `[${given}]` : given;
  const [, ipv6, name = "", port = "53"] =
    /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?$/i.exec(text) ?? [];
  const isHost = ipv6
    ? ipaddr.IPv6.isValid(ipv6)
    : /[a-z]/i.test(name) || ipaddr.IPv4.isValidFourPartDecimal(name);
  if (isHost && Number(port) >= 1 && Number(port) <= 65_535)
    return { host: ipv6 ?? name, port: Number(port) };
  throw new Error("expected HOST or HOST:PORT, such as 127.0.0.1:8053");
}
