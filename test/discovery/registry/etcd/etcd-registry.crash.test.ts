import { expect, test } from "vitest";
import { copyRegistry } from "#discovery/registry/copy/copy-registry.ts";
import type { Registry } from "#discovery/registry/registry.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { ETCD } from "#test/discovery/support/crashable-store.ts";
import { BASE_URL, request } from "#test/discovery/support/make.ts";
import { crashDuringCopy, crashDuringExpiry } from "#test/discovery/support/registry-crashes.ts";
import { RegistryHistory } from "#test/discovery/support/registry-history.ts";
import type { MemoryEtcd } from "#test/sim/registry/memory-etcd.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";

async function backUp(etcd: MemoryEtcd): Promise<Registry> {
  const backup = ETCD.create();
  await copyRegistry({
    isLive: true,
    openSource: () => ETCD.openSource(etcd),
    openTarget: () => ETCD.openTarget(backup),
  });
  return ETCD.open(backup);
}

/** Registers these members at a new front end, in order, and lists their outcomes. */
async function registerAgain(
  history: RegistryHistory,
  etcd: MemoryEtcd,
  token: Token,
  members: readonly number[],
): Promise<string> {
  const discovery = await history.start(await ETCD.open(etcd));
  const outcomes: string[] = [];
  for (const n of members) {
    const registered = discovery.register(request(n, { token }));
    outcomes.push(await registered.then(({ rank }) => `rank ${rank}`).catch(() => "rejected"));
  }
  await discovery.close();
  return outcomes.join(", ");
}

test("a crash or a backup at any step of the expiry in etcd shows the same tokens", async () => {
  expect(await crashDuringExpiry(ETCD, backUp)).toContain("put /quorate/meta");
});

test("a copy from etcd to etcd is complete or unusable after a crash at any step, and can be repeated", async () => {
  expect((await crashDuringCopy(ETCD, ETCD)).at(-1)).toContain("put /quorate/updated");
});

test("the member that completes a token can retry at another front end, until its response is on its way", async () => {
  const history = new RegistryHistory();
  const etcd = ETCD.create();
  const registry = await ETCD.open(etcd);
  const discovery = await history.start(registry);
  const { token } = await discovery.create({ size: 1, baseUrl: BASE_URL });
  let allowed = ["rank 0"];
  const steps = await crashAtEveryStep({
    storage: ETCD.storage(etcd),
    model: () => allowed,
    async run() {
      await discovery.register(request(1, { token }));
      allowed = ["rank 0", "rejected"];
      await registry.settled();
      allowed = ["rejected"];
    },
    crashed: { "the retry": (copy) => registerAgain(history, copy, token, [1]) },
  });
  await discovery.close();
  expect(steps).toHaveLength(2);
});

test("after a crash at any step of a bootstrap over two front ends, every member without a response can retry", async () => {
  const history = new RegistryHistory();
  const etcd = ETCD.create();
  const firstRegistry = await ETCD.open(etcd);
  const secondRegistry = await ETCD.open(etcd);
  const first = await history.start(firstRegistry);
  const second = await history.start(secondRegistry);
  const { token } = await first.create({ size: 3, baseUrl: BASE_URL });
  // The retries fill the token from the last member to the first, so a member that is not stored gets another rank.
  let allowed = ["rank 0, rank 1, rank 2", "rank 1, rank 2, rank 0"];
  const steps = await crashAtEveryStep({
    storage: ETCD.storage(etcd),
    model: () => allowed,
    async run() {
      await first.register(request(1, { token }));
      allowed = ["rank 1, rank 2, rank 0", "rank 2, rank 1, rank 0"];
      await second.register(request(2, { token }));
      // The next write also records the response to the second member.
      allowed = ["rank 2, rank 1, rank 0", "rank 2, rejected, rank 0"];
      await second.register(request(3, { token }));
      allowed = ["rank 2, rejected, rank 0", "rejected, rejected, rank 0"];
      await secondRegistry.settled();
      allowed = ["rejected, rejected, rank 0", "rejected, rejected, rejected"];
      await firstRegistry.settled();
      allowed = ["rejected, rejected, rejected"];
    },
    crashed: { "the retries": (copy) => registerAgain(history, copy, token, [3, 2, 1]) },
  });
  await Promise.all([first.close(), second.close()]);
  expect(steps).toHaveLength(5);
});
