/** An SRV target is an absolute name, so etcd cannot use a short one that only /etc/hosts knows. */
import { expect, test } from "vitest";
import { etcd35, requireBoth } from "#test/support/lab/binaries.ts";
import { startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

test("a token warns of a host name that etcd cannot resolve, and its advice works", async (context) => {
  const [lab, [, etcd]] = openLab(context, requireBoth(namespaces, etcd35));
  const host = "10.0.1.10";
  const place = await openNamespace(lab, {
    addresses: [host],
    nameserver: "127.0.0.1",
    hosts: [`${host} infra1`],
  });
  const service = await Quorate.start(lab, { place, port: 8087, dns: "127.0.0.1:53" });
  const boot = async (listed: string) => {
    const url = await service.newToken(`member=infra1=http://${listed}:2380`);
    const flags = ["--discovery-srv", await service.fetchDomain(url)];
    const member = await startMember(lab, etcd, {
      name: "infra1",
      host,
      peerPort: 2380,
      clientPort: 2379,
      place,
      flags,
    });
    return { member, status: await service.curl(`${url}?status`) };
  };

  const short = await boot("infra1");
  expect(short.status).toContain("host names without a domain");
  await short.member.program.waitForOutput(/lookup infra1\./);
  await short.member.program.stop("SIGKILL");

  const corrected = await boot(host);
  expect(corrected.status).not.toContain("without a domain");
  await waitUntilReady([corrected.member]);
});
