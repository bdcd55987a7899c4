import { expect, test } from "vitest";
import { awaitHealthy } from "#test/e2e/agent/operator.ts";
import { etcd35, requireBoth } from "#test/support/lab/binaries.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("a dead member is replaced although the members serve HTTP and metrics only on loopback, as k3s sets them", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, fleetsNeed));
  const fleet = await Fleet.open(lab, { etcdctl: etcd.etcdctl, hasTls: true });
  const env = {
    ETCD_LISTEN_CLIENT_HTTP_URLS: "https://127.0.0.1:2382",
    ETCD_LISTEN_METRICS_URLS: "http://127.0.0.1:2381",
  };
  fleet.image = { flags: [], env };
  const [victim, ...others] = await fleet.found(etcd);
  await victim.destroy();
  await fleet.settle([...others, await fleet.boot(etcd, "1s")]);
  const { machines } = await awaitHealthy(fleet);
  expect(machines.map(({ name }) => name)).toEqual(["infra2", "infra3", "infra4"]);
});
