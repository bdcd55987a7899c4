import { expect, test } from "vitest";
import { etcd35, requireBoth } from "#test/support/lab/binaries.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { awaitHealthy } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("a cluster with its own CAs heals with nothing but etcd's settings, although its members serve HTTP and metrics only on loopback, as k3s sets them", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, fleetsNeed));
  const fleet = await Fleet.open(lab, etcd, 3, { tls: "own-ca", hasNamespaces: true });
  const env = {
    ETCD_LISTEN_CLIENT_HTTP_URLS: "https://127.0.0.1:2382",
    ETCD_LISTEN_METRICS_URLS: "http://127.0.0.1:2381",
    ETCDCTL_CACERT: "",
    ETCDCTL_CERT: "",
    ETCDCTL_KEY: "",
  };
  fleet.image = { env };
  const [victim, ...others] = await fleet.found("infra1", "infra2", "infra3");
  await victim.destroy();
  await fleet.settle([...others, await fleet.boot({ flags: ["--replace-after=1s"] })]);
  const { machines } = await awaitHealthy(fleet);
  expect(machines.map(({ name }) => name)).toEqual(["infra2", "infra3", "infra4"]);
});
