/** `quorate leave` on real members with derived TLS, while the discovery service hangs and then is down. */
import { expect, test } from "vitest";
import { startIsolatedCluster } from "#test/e2e/agent/clients/isolated-cluster.ts";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces } from "#test/support/lab/namespace.ts";

test.for([
  ["etcd 3.5", etcd35],
  ["quorate node", quorateNode],
] as const)("leave keeps the copies of %s without the discovery service", async ([, found], context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(found, namespaces));
  const { run, ok, service, machines } = await startIsolatedCluster(lab, etcd, 3);
  await eventually("the cluster is healthy", async () => (await run("status")).code === 0 || undefined);
  await ok("ctl --command-timeout=1m user add root --no-password");
  await ok("ctl --command-timeout=1m auth enable");
  service.program.kill("SIGSTOP");

  const results = await Promise.all([1, 2].map((n) => run(`leave --data-dir=infra${n}.etcd --timeout=25s`)));
  const [gone, kept] = results[0]?.code === 0 ? [1, 2] : [2, 1];
  const id = /Removed infra\d \((\w+)\)/.exec(results[gone - 1]?.output ?? "")?.[1];
  expect(results[gone - 1]).toMatchObject({ code: 0 });
  expect(results[kept - 1]).toMatchObject({
    code: 1,
    output: expect.stringMatching(/not finished after 25s: the cluster has 2 of 3 voting members.*--force/s),
  });
  await machines[gone - 1]?.waitForExit();
  expect(await ok(`leave --data-dir=infra${gone}.etcd`)).toContain(`${id} is not a member`);

  service.program.kill("SIGCONT");
  await service.program.stop();
  expect(await run(`leave --name=infra${kept}`)).toMatchObject({
    code: 1,
    output: expect.stringMatching(/as root on a member, or set --machine/),
  });
  const leave = "leave --machine=10.0.1.3";
  for (const name of [`infra${gone}`, id]) await ok(`${leave} --name=${name}`);
  expect(await run(`${leave} --name=infar${kept}`)).toMatchObject({ code: 1 });
  expect(await run(`${leave} --name=infra${kept} --timeout=5s`)).toMatchObject({
    code: 1,
    output: expect.stringContaining("2 of 3 voting members"),
  });
  expect(await ok(`${leave} --name=infra${kept} --force`)).toContain(`Removed infra${kept}`);
});
