/** A token in use does not expire, and that costs one write a day. test/e2e/discovery/token-lifetime has real proxies. */
import { expect, test, vi } from "vitest";
import { requireLive } from "#discovery/http/token.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";
import { computeClusterId } from "#etcd-api/proto/member-id.ts";
import { openHarness } from "../http/harness.ts";

const DAY_MS = 24 * 3_600_000;
const url = "http://10.0.0.1:2380";
const member = {
  id: 0xa1n,
  name: "m1",
  peerUrls: [url],
  clientUrls: ["http://10.0.0.1:2379"],
  isLearner: false,
};
const answers = [{ url, cluster: { clusterId: computeClusterId([member.id]), members: [member] } }];

async function open() {
  const harness = await openHarness({ clusterTtlMs: 30 * DAY_MS });
  const path = await harness.createToken("?size=1");
  await harness.put(`${path}/a1`, `m1=${url}`);
  const read = async () =>
    requireOpen(requireLive(await harness.discovery.tokens.find(path.slice(1) as Token)).cluster);
  return { ...harness, path, read };
}

test("a look that sees the cluster postpones the expiry once a day, and one that does not, never", async () => {
  const { clock, discovery, read } = await open();
  const look = async (days: number, given = answers): Promise<number> => {
    clock.now += days * DAY_MS;
    await discovery.following.recordLook(await read(), { answers: given, locked: [], now: clock.now });
    return (((await read()).expiresAt ?? 0) - clock.now) / DAY_MS;
  };
  expect([await look(20), await look(0.5), await look(0.5), await look(20, [])]).toEqual([30, 29.5, 30, 10]);
});

test("a crowd of starting proxies postpones the expiry, and the next one within a day writes nothing", async () => {
  const { app, clock, registry, path, read } = await open();
  const update = vi.spyOn(registry, "update");
  const startCrowd = () =>
    Promise.all(Array.from({ length: 20 }, async () => app.request(`${path}/_config/size`)));
  clock.now += 20 * DAY_MS;
  const expiresAt = clock.now + 30 * DAY_MS;
  await startCrowd();
  await expect.poll(read).toMatchObject({ expiresAt });
  update.mockClear();
  clock.now += DAY_MS - 1;
  await startCrowd();
  expect(update).not.toHaveBeenCalled();
});
