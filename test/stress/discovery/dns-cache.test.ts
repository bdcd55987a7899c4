import { expect, test } from "vitest";
import { Responder } from "#discovery/dns/responder.ts";
import { buildDnsQuery } from "#test/discovery/dns/zone-text.ts";
import { FakeDiscovery } from "#test/discovery/support/fake-discovery.ts";

test("the DNS cache stays bounded under queries for 100,000 unknown names", async () => {
  const responder = new Responder({
    zones: ["discovery.internal"],
    allowedDomains: ["example.com"],
    clientPort: 2379,
    nameServers: [],
    nameServerAddresses: ["192.0.2.53"],
    discovery: new FakeDiscovery(),
  });
  for (let i = 0; i < 100_000; i++) {
    await responder.respond(buildDnsQuery({ name: `n${i}.discovery.internal`, type: "A" }), "udp");
  }
  // The cache has 8192 slots for names that do not exist, and each takes about 130 bytes.
  expect(responder.stats.bytes).toBeLessThan(8192 * 150);
});
