/** A proxy belongs to one cluster, whatever else answers at its members' addresses. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { containing, runDoctor } from "#test/e2e/cli/doctor/examine.ts";
import { etcd34, etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { waitUntilHealthy } from "#test/support/lab/etcd.ts";
import { callGateway } from "#test/support/lab/gateway.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { awaitWrites, KINDS, type ProxyMachine, type Row, Site, type SiteMember } from "./site.ts";

/** Leaves the data directory of etcd's proxy, which knows its peers, but not their cluster's ID. */
function prepareOlderData(site: Site, proxy: ProxyMachine): void {
  mkdirSync(dirname(proxy.clusterFile), { recursive: true, mode: 0o700 });
  writeFileSync(proxy.clusterFile, JSON.stringify({ PeerURLs: site.members.map(({ peerUrl }) => peerUrl) }));
}

async function expectUntouched(stray: SiteMember): Promise<void> {
  expect(await callGateway(stray, "maintenance/status")).toMatchObject({ header: { revision: "1" } });
  const root = await fetch(`${stray.clientUrl}/v2/keys`);
  expect(await root.json()).toEqual({ action: "get", node: { dir: true } });
  // The member has added and published itself, and has set the cluster's version.
  expect(Number(root.headers.get("x-etcd-index"))).toBeLessThanOrEqual(3);
}

test.concurrent.for(selectRows<Row>([["https", etcd35]], [["http", etcd34]]))(
  "no proxy writes to a member that has come back as a cluster of its own, with %s peers",
  async ([scheme, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const site = await Site.open(lab, etcd, scheme);
    const running = KINDS.map((kind) => site.addProxy(kind));
    const wasOff = site.addProxy("srv", "was-off");
    const upgraded = site.addProxy("static", "upgraded");
    const upgradedLate = site.addProxy("token", "upgraded-late");
    for (const proxy of [upgraded, upgradedLate]) prepareOlderData(site, proxy);
    for (const proxy of [...running, wasOff]) await proxy.start();
    await awaitWrites("started", [...running, wasOff]);
    await wasOff.stop();

    // etcd's proxy believes the first peer that answers.
    const stray = await site.reinstall(must(site.members[0], () => "no member"));
    await waitUntilHealthy(site.members);
    await Promise.all([wasOff.start(), upgraded.start()]);
    await awaitWrites("a stray cluster runs", [...running, wasOff, upgraded]);
    await expectUntouched(stray);

    // Now every proxy has to try the stray cluster, and nobody contradicts it.
    await site.stopMembers();
    await Promise.all([wasOff.start(), upgradedLate.start()]);
    const all = [...running, wasOff, upgraded, upgradedLate];
    const { header } = await callGateway<{ header: { cluster_id: string } }>(stray, "maintenance/status");
    const reason = `:2380 is the only member of cluster ${BigInt(header.cluster_id).toString(16)}`;
    const explain = async ({ writer, program }: ProxyMachine): Promise<void> => {
      await writer.awaitRefusals(new RegExp(`${reason}.*check that the members are running`));
      const { status, body } = await writer.request("/health");
      expect([status, JSON.parse(body)]).toEqual([503, { health: "false", reason: containing(reason) }]);
      await program.waitForOutput(new RegExp(`"level":"warn".*${reason}.*"hint":"check that the members`));
    };
    await Promise.all(all.map(explain));
    const { code, output } = await lab.run(QUORATE, ["doctor", "--json", "--timeout=60s", wasOff.writer.url]);
    expect({ code, output }).toEqual({ code: 1, output: containing(reason) });
    expect(await runDoctor(lab, ["--", "quorate", ...wasOff.args])).toMatchObject({
      proxy_without_cluster: containing(reason),
    });

    await site.restartMembers();
    await awaitWrites("the members are back", all);
    await expectUntouched(stray);
    expect(await site.listLostWrites(all)).toEqual([]);
  },
);
