/** Whether a token takes a real cluster at its addresses for its own: restores, rebuilds and other teams' clusters. */
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { waitUntilReady } from "#test/support/lab/etcd.ts";
import { FOUNDERS, Site, selectAll, type Token, toHost, toRecords } from "./site.ts";

const ADOPTED = /seemed to have been restored or rebuilt/;
const UNCONFIRMED = /another cluster answers at the address of .*--switch-cluster/;
/** Well above the number of Raft entries with which a cluster starts. */
const REVISIONS = 50;

// The stories spend most of their time waiting for the next look.
vi.setConfig({ maxConcurrency: 3 });

/** Checks that neither DNS, nor etcdctl, nor ctl, nor doctor leads from a token to the cluster at its addresses. */
async function expectNoWayIn(site: Site, token: Token): Promise<void> {
  await site.waitForRecords(token, []);
  expect(await site.dig([`client.${token.domain}`, "A"])).toEqual([]);
  const put = ["put", "intruder", "1"];
  await expect(
    site.etcdctl(`--discovery-srv=${token.domain}`, "--command-timeout=1s", ...put),
  ).rejects.toThrow("ended with");
  expect(await site.quorate("ctl", `--discovery=${token.url}`, ...put)).toMatchObject({ code: 1 });
  expect(await site.listErrors(token)).toEqual([["token_other_cluster"], ["client_srv_missing"]]);
  expect(await site.etcdctlAt(1, "get", "intruder")).toBe("");
}

test.concurrent.for(selectAll("etcd 3.5"))(
  "an open token and a DNS token have no client records once another token founds %s on their addresses",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const tokens = [await site.found(), await site.createDnsToken(FOUNDERS)];
    for (const token of tokens) await site.waitUntilChecked(token);

    await site.kill(...FOUNDERS);
    const successor = await site.createToken();
    await site.startAll(FOUNDERS, (machine) => ({
      flags: site.getDiscoveryFlags(successor),
      dataDir: join(site.lab.dir, `anew-${machine}`),
    }));
    await site.waitForRecords(successor, toRecords(FOUNDERS));
    for (const token of tokens) {
      const { observed } = await site.waitForWarning(token, /another token has founded a new cluster/);
      expect(observed?.state).toBe("superseded");
      await expectNoWayIn(site, token);
    }
  },
);

test.concurrent.for(selectAll("etcd 3.4"))(
  "a token follows a restore of three members of %s, but not a fresh cluster with the same names and more revisions",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const token = await site.found();
    const founded = await site.readStatus(token);
    await site.write(1, REVISIONS);

    await site.restore(FOUNDERS, 4002);
    await site.waitForRecords(token, toRecords(FOUNDERS, 4002));
    const restored = await site.waitUntilChecked(token);
    expect(restored.warnings).toEqual([expect.stringMatching(ADOPTED)]);
    expect(restored.cluster_id).not.toBe(founded.cluster_id);
    expect(await site.etcdctl(`--discovery-srv=${token.domain}`, "get", "a")).toMatch(/a\n1$/);

    // The service must first meet the fresh cluster when it has its revisions.
    await site.kill(...FOUNDERS);
    await site.blockService(FOUNDERS, "drop");
    await site.foundStatic(FOUNDERS, "m", 4003, "--initial-cluster-token=fresh");
    await site.write(1, 2 * REVISIONS);
    await site.admitService(FOUNDERS);
    await site.waitForWarning(token, UNCONFIRMED);
    await expectNoWayIn(site, token);
  },
);

test.concurrent.for(selectAll("quorate node"))(
  "a token has no client records after a restore of a nearly empty %s, until its owner confirms it",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const keyFile = join(site.lab.dir, "owner.key");
    const server = `--server=${site.service.url}`;
    const { output } = await site.quorate("new", server, "--owner-key", `--owner-key-file=${keyFile}`);
    const token = await site.found(await site.describeToken(/^http:\S+$/m.exec(output)?.[0] ?? ""));

    await site.restore(FOUNDERS, 4002);
    await site.waitForWarning(token, UNCONFIRMED);
    await expectNoWayIn(site, token);

    const confirm = [
      "--switch-cluster",
      `--endpoints=http://${toHost(1)}:4002`,
      `--access-key-file=${keyFile}`,
    ];
    expect(await site.quorate("token", "sync", token.url, server, ...confirm)).toMatchObject({ code: 0 });
    await site.waitForRecords(token, toRecords(FOUNDERS, 4002));
    expect(await site.listErrors(token)).toEqual([[], []]);
  },
);

test.concurrent.for(selectAll("etcd 3.5"))(
  "a token follows --force-new-cluster of %s, and then a restore of that one member",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const token = await site.found();
    const { cluster_id: foundedId } = await site.readStatus(token);

    await site.kill(...FOUNDERS);
    await site.startAll([1], () => ({ flags: ["--force-new-cluster"] }));
    await site.waitForRecords(token, toRecords([1]));
    expect((await site.waitForWarning(token, ADOPTED)).cluster_id).toBe(foundedId);

    await site.write(1, REVISIONS);
    await site.restore([1], 4002);
    await site.waitForRecords(token, toRecords([1], 4002));
    expect((await site.readStatus(token)).cluster_id).not.toBe(foundedId);
  },
);

test.concurrent.for(selectAll("etcd 3.5"))(
  "a DNS token follows each rebuild of %s under the listed names, but not a cluster with its ID and other names",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const token = await site.createDnsToken(FOUNDERS);
    // The second build has the first one's ID, and the third has another.
    for (const [port, build] of [
      [4001, "a"],
      [4002, "a"],
      [4003, "b"],
    ] as const) {
      await site.foundStatic(FOUNDERS, "m", port, `--initial-cluster-token=${build}`);
      await site.waitForRecords(token, toRecords(FOUNDERS, port));
      expect(await site.etcdctl(`--discovery-srv=${token.domain}`, "put", "a", "1")).toMatch(/OK$/);
      await site.kill(...FOUNDERS);
    }

    await site.foundStatic(FOUNDERS, "other", 4003, "--initial-cluster-token=b");
    await site.waitForWarning(token, UNCONFIRMED);
    await expectNoWayIn(site, token);
  },
);

test.concurrent.for(selectAll("etcd 3.4"))(
  "follow=false keeps the last member of %s, although another cluster has the founder's address",
  async ([, etcd], context) => {
    const site = await Site.open(context, etcd);
    const token = await site.createToken("size=1");
    await site.startAll([1], () => ({ flags: site.getDiscoveryFlags(token) }));
    await waitUntilReady([await site.start(2, { flags: await site.add(2, 1) })]);
    await site.waitForRecords(token, toRecords([1, 2]));
    await site.changeMembers(2, "remove", await site.findMemberId(1, 2));
    await site.waitForRecords(token, toRecords([2]));
    await site.kill(1);
    await site.foundStatic([1], "other", 4001);

    expect(await site.quorate("token", "set", token.url, "--follow=false")).toMatchObject({ code: 0 });
    const target = `ip-10-0-1-2.${token.domain}`;
    expect(await site.dig([`_etcd-client._tcp.${token.domain}`, "SRV"])).toEqual([`0 1 4001 ${target}.`]);
    await site.waitUntilHealthy(2);
    await site.etcdctl(`--discovery-srv=${token.domain}`, "put", "a", "1");
    expect([await site.etcdctlAt(1, "get", "a"), await site.etcdctlAt(2, "get", "a")]).toEqual(["", "a\n1"]);
    expect(await site.listErrors(token)).toEqual([[], []]);
  },
);
