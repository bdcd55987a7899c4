/** `token sync --switch-cluster` works whenever the token's warning advises it, also for a service that looks by itself. */
import { expect, test } from "vitest";
import { QUORATE } from "#test/support/lab/binaries.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { ADMIN_KEY, writeSecretFile } from "#test/unit/discovery/support/start-service.ts";
import { CLIENT_PORT, FOUNDERS, Site, type Token, toHost, toPeerUrl, toRecords } from "./follow/site.ts";

/** Starts a new cluster with empty disks, whose members are called `PREFIX1` and so on. */
function startStatic(site: Site, prefix: string, machines: readonly number[]): Promise<unknown> {
  const flags = [`--initial-cluster=${machines.map((n) => `${prefix}${n}=${toPeerUrl(n)}`).join()}`];
  return site.startAll(machines, (n) => ({ name: `${prefix}${n}`, flags }));
}

/** Follows the token's advice, and waits until the service itself has seen the new cluster. */
async function switchTo(site: Site, token: Token, machines: readonly number[]): Promise<void> {
  const { lab, place, service } = site;
  await site.waitForStatus(token, "the token advises a switch", ({ warnings }) =>
    warnings.some((it) => it.includes("--switch-cluster")),
  );
  const args = [
    "token",
    "sync",
    `${service.url}/${token.token}`,
    `--server=${service.url}`,
    `--access-key-file=${writeSecretFile(ADMIN_KEY)}`,
  ];
  const endpoints = `--endpoints=${toHost(machines[0] ?? 0)}:${CLIENT_PORT}`;
  expect(
    await lab.ok(QUORATE, [...args, "--switch-cluster", endpoints, "--command-timeout=30s"], { place }),
  ).toContain("Client record");
  await site.waitForStatus(
    token,
    "the service sees the new cluster",
    ({ observed }) => observed?.source === "service" && observed.state === "healthy",
  );
  expect(await site.readRecords(token)).toEqual(toRecords(machines));
}

test.for(selectPrograms("etcd 3.7", "etcd 3.5", "etcd 3.4"))(
  "with %s, an admin switches to a stranger beside a majority, to a cluster elsewhere, and to one with the same ID",
  { timeout: 600_000 },
  async ([, found], context) => {
    const site = await Site.open(context, found, {
      env: { QUORATE_ADMIN_KEY: writeSecretFile(`ops ${ADMIN_KEY}`) },
    });
    const token = await site.found();
    await site.kill(3);
    await startStatic(site, "lone", [3]);
    await switchTo(site, token, [3]);

    await site.kill(...FOUNDERS);
    await startStatic(site, "a", [4, 5]);
    await switchTo(site, token, [4, 5]);

    const { cluster_id } = await site.readStatus(token);
    await site.kill(4, 5);
    await startStatic(site, "b", [4, 5]);
    await site.waitForStatus(
      token,
      "its own ID is offered",
      (it) => it.observed?.offered_cluster_id === cluster_id,
    );
    await switchTo(site, token, [4, 5]);
    expect(site.service.program.output.match(/cluster confirmed/g)).toHaveLength(3);
  },
);
