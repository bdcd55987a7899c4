/** `quorate status URL` against a running cluster of an open token. */
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "#local-cluster/start-cluster.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";

test("status shows an open token's members, proxies and health", { timeout: 180_000 }, async () => {
  const cluster = await startCluster({ size: 3, extra: 1, discovery: true });
  onTestFinished(() => cluster.stop());
  const { url } = cluster;
  const healthy = await runHere(["status", url]);
  expect(healthy).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/leader +healthy.*infra4 +\S+ +proxy/s),
  });
  expect(healthy.stdout).toContain("The cluster is healthy: 3 members, 1 proxy.");

  const unused = await (await fetch(new URL("/new?size=3", url))).text();
  expect(await runHere(["status", unused.trim()])).toMatchObject({ code: 3 });
  expect(await runHere(["status", new URL(`/${"a".repeat(32)}`, url).href])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("the token does not exist"),
  });

  const readState = async () => {
    const { code, stdout } = await runHere(["status", "--json", url]);
    return [code, (JSON.parse(stdout) as { state: string }).state];
  };
  await cluster.kill("infra1");
  await expect.poll(readState, { timeout: 60_000 }).toEqual([1, "degraded"]);
  await cluster.kill("infra2");
  await expect.poll(readState, { timeout: 60_000 }).toEqual([4, "down"]);
});
