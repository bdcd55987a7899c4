import { join } from "node:path";
import { expect, test } from "vitest";
import { awaitBackup } from "#test/e2e/agent/await-backup.ts";
import { awaitHealthy, expectExit } from "#test/e2e/agent/operator.ts";
import { etcd35, requireBoth } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { kubernetes, startKubernetes } from "#test/support/lab/kubernetes.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("kube-apiserver and the controllers that watch it keep working across a recovery and a restore", async (context) => {
  const [lab, [[etcd, programs]]] = openLab(
    context,
    requireBoth(requireBoth(etcd35, kubernetes), fleetsNeed),
  );
  const fleet = await Fleet.open(lab, { etcdctl: etcd.etcdctl, hasTls: false });
  const backups = join(lab.dir, "backups");
  fleet.image = { flags: [`--backup-to=${backups}`], env: {} };
  const hosts = await fleet.found(etcd);
  const kubectl = await startKubernetes(
    lab,
    programs,
    fleet.hub,
    hosts.map((host) => fleet.getUrl(host)),
  );
  /** Reads the API server's cache, which only its watch of etcd fills. A pod also needs the watches of two controllers. */
  const awaitPods = (count: number): Promise<true> =>
    eventually(
      `there are ${count} pods`,
      async () => {
        const { items } = JSON.parse(await kubectl("get", "--raw", "/api/v1/pods?resourceVersion=0")) as {
          items: unknown[];
        };
        return items.length === count || undefined;
      },
      SLOW_POLL_MS,
    );
  const scale = async (count: number): Promise<void> => {
    await eventually("the API server is ready", () => kubectl("get", "--raw", "/readyz"), SLOW_POLL_MS);
    await kubectl("scale", "deployment", "web", `--replicas=${count}`);
    await awaitPods(count);
  };
  await kubectl("create", "deployment", "web", "--image=web");
  await awaitPods(1);

  const [survivor, ...lost] = hosts;
  expect(await fleet.etcdctl([survivor], "get", "--prefix", "--keys-only", "/registry/pods/")).toContain(
    "web",
  );
  await Promise.all(lost.map((host) => host.crash()));
  expectExit(await fleet.operate("recover", "--yes", "--gone=infra2,infra3"), 0, /Done/);
  await awaitBackup(backups, 2);
  for (const host of lost) host.start();
  await fleet.settle(hosts);
  await scale(3);
  const moment = new Date().toISOString();
  await scale(5);

  await eventually(
    "the pieces have passed that moment",
    async () => {
      const { output } = await fleet.run("backup", "list", `--join-url=${fleet.url}`);
      return (
        Date.parse(/any moment from \S+ to (\S+Z)/.exec(output)?.[1] ?? "") > Date.parse(moment) + 1000 ||
        undefined
      );
    },
    SLOW_POLL_MS,
  );
  expectExit(
    await fleet.operate("restore", "--yes", `--time=${moment}`),
    0,
    /with its pieces.*has 3 of 3 members/s,
  );
  await awaitPods(3);
  await scale(2);
  await awaitHealthy(fleet);
});
