/** A DNS server on real sockets, and clients for it. All are closed when the test ends. */
import { onTestFinished } from "vitest";
import { type DnsOptions, DnsServer } from "#discovery/dns/server.ts";
import type { HostPort } from "#lib/host-port.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { FakeDiscovery } from "#test/unit/discovery/support/fake-discovery.ts";
import { decode, TcpClient, UdpClient } from "./ask.ts";

const TOKEN = "0123456789abcdef0123456789abcdef";

export function optionsFor(registry: FakeDiscovery, changed: Partial<DnsOptions> = {}): DnsOptions {
  return {
    listen: [{ host: "127.0.0.1", port: 0 }],
    zones: ["discovery.internal"],
    allowedDomains: ["example.com"],
    clientPort: 2379,
    rateLimit: 0,
    secondaries: [],
    allowTransfer: [],
    nameServers: [],
    nameServerAddresses: [],
    tokens: registry,
    logger: silentLogger,
    ...changed,
  };
}

export async function start(
  changed: Partial<DnsOptions> = {},
): Promise<{ registry: FakeDiscovery; dns: DnsServer; at: HostPort }> {
  const registry = new FakeDiscovery();
  registry.createExample(TOKEN, 3, "example.com");
  const dns = await DnsServer.start(optionsFor(registry, changed));
  onTestFinished(() => dns.close());
  const at = dns.addresses[0] ?? { host: "", port: 0 };
  return { registry, dns, at };
}

export function udp(at: HostPort): UdpClient {
  const client = new UdpClient(at);
  onTestFinished(() => client.close());
  return client;
}

export async function tcp(at: HostPort): Promise<TcpClient> {
  const client = await TcpClient.open(at);
  onTestFinished(() => client.close());
  return client;
}

export const addressesIn = (message: Buffer | undefined): unknown[] =>
  message === undefined
    ? []
    : (decode(message).answers ?? []).map((answer) => ("data" in answer ? answer.data : undefined));
