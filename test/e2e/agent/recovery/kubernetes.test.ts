import { expect, test } from "vitest";
import { etcd35, requireBoth } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { awaitBackup } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { kubernetes, startKubernetes } from "#test/support/lab/kubernetes.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("kube-apiserver and its controllers keep working with an application's certificate across a recovery, a restore and the start of authentication", async (context) => {
  const [lab, [[etcd, programs]]] = openLab(
    context,
    requireBoth(requireBoth(etcd35, kubernetes), fleetsNeed),
  );
  const fleet = await Fleet.open(lab, etcd, 2, { hasNamespaces: true });
  fleet.image = { flags: ["--backup-piece-interval=1s"], env: fleet.backupEnv };
  const hosts = await fleet.found("infra1", "infra2");
  const variables = await fleet.issueCredentials("--name=app", "--dir=app");
  const kubectl = await startKubernetes(
    lab,
    programs,
    fleet.hub,
    [variables.ETCDCTL_ENDPOINTS],
    [
      `--etcd-cafile=${variables.ETCDCTL_CACERT}`,
      `--etcd-certfile=${variables.ETCDCTL_CERT}`,
      `--etcd-keyfile=${variables.ETCDCTL_KEY}`,
    ],
  );
  /** Reads the API server's cache, which only its watch of etcd fills. A pod also needs the watches of two controllers. */
  const awaitPods = (count: number): Promise<true> =>
    eventually(
      `there are ${count} pods`,
      async () => {
        const { items } = JSON.parse(await kubectl("get", "--raw", "/api/v1/pods?resourceVersion=0")) as {
          items: { metadata: { deletionTimestamp?: string } }[];
        };
        // If a request fails in the middle of a deletion, the pod stays marked, because no collector of pods runs here.
        const live = items.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
        return live.length === count || undefined;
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

  const [survivor, lost] = hosts;
  expect(await fleet.etcdctl(survivor, "get", "--prefix", "--keys-only", "/registry/pods/")).toContain("web");
  await lost.crash();
  expectExit(await fleet.operate("recover", "--yes", "--gone=infra2"), 0, /Done/);
  await awaitBackup(fleet.backups, 2);
  lost.start();
  await fleet.settle(hosts);
  await scale(3);
  const moment = new Date().toISOString();
  await scale(5);

  await eventually(
    "the pieces have passed that moment",
    async () => {
      const { output } = await fleet.operate("backup list");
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
    /with its pieces.*has 2 of 2 members/s,
  );
  await awaitPods(3);
  await scale(2);
  await awaitHealthy(fleet);

  for (const command of [
    "user add app --no-password",
    "role add app",
    "role grant-permission app --prefix readwrite /registry/",
    "user grant-role app app",
  ])
    await fleet.etcdctl(survivor, ...command.split(" "));
  await fleet.enableAuth(survivor);
  await kubectl("create", "namespace", "with-users");
  expect(await fleet.etcdctl(survivor, "get", "--prefix", "--keys-only", "/registry/namespaces/")).toContain(
    "with-users",
  );
});
