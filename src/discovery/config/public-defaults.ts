/** The defaults that `--public HOST` changes. A flag or variable still overrides each of them. */
import { networkInterfaces } from "node:os";
import ipaddr from "ipaddr.js";
import { joinHostPort } from "#lib/host-port.ts";

/** Returns the values by flag name, as a user would type them. */
export function buildPublicDefaults(host: string): Readonly<Record<string, string>> {
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const all = addresses.some(({ family }) => family === "IPv6") ? "[::]" : "0.0.0.0";
  // A wildcard would collide with systemd-resolved, which has port 53 on a loopback address.
  const dns = addresses
    .filter(({ address }) => !["loopback", "linkLocal"].includes(ipaddr.parse(address).range()))
    .map(({ address }) => joinHostPort(address, 53));
  return {
    // The last address is for the commands and Prometheus on this machine.
    "listen-http": `https://${all}:443,http://${all}:80,http://127.0.0.1:8087`,
    "public-url": `https://${host}`,
    "listen-dns": [...new Set(dns)].join() || "0.0.0.0:53",
    "dns-zone": `d.${host}`,
    // The host already has an address record, so the delegation needs no glue.
    "dns-name-server": host,
    "dns-caa": "none",
    "private-metrics": "true",
    "allow-custom-tokens": "false",
    follow: "off",
    "max-size": "9",
    "max-permanent-tokens": "50",
    "token-ttl": "24h",
    "cluster-ttl": "720h",
    "rate-limit": "2",
    "client-limit": "200",
    "dns-rate-limit": "200",
  };
}
