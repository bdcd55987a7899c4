// Runs a discovery service for this program, creates a token, and lets three members find each other.
import { Resolver } from "node:dns/promises";
import { DiscoveryClient, startService } from "quorate";

const service = await startService();
try {
  const client = new DiscoveryClient(service.url);
  const { url } = await client.create({ size: 3, label: "example" });
  console.log(`discovery URL: ${url}`);

  // Each machine would normally register itself, with `etcd --discovery URL`.
  await Promise.all(
    [1, 2, 3].map((n) => client.register(url, { name: `infra${n}`, peerUrls: [`http://10.0.1.${n}:2380`] })),
  );
  const { initialCluster } = await client.waitUntilComplete(url);
  console.log(`initial cluster: ${initialCluster}`);

  // The service also publishes the members in DNS, for `etcd --discovery-srv DOMAIN`.
  const resolver = new Resolver();
  resolver.setServers([service.dnsServer]);
  for (const { name, port } of await resolver.resolveSrv(`_etcd-server._tcp.${await client.domain(url)}`))
    console.log(`SRV record: ${name}:${port}`);
} finally {
  await service.stop();
}
