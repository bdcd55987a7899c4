import { expect, test } from "vitest";
import { copyRegistry } from "#discovery/registry/copy/copy-registry.ts";
import type { Registry } from "#discovery/registry/registry.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import type { MemoryEtcd } from "#test/sim/registry/memory-etcd.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { ETCD } from "#test/unit/discovery/support/crashable-store.ts";
import { getNodeId, getNodeUrl, request } from "#test/unit/discovery/support/make.ts";
import { crashDuringCopy, crashDuringExpiry } from "#test/unit/discovery/support/registry-crashes.ts";
import { RegistryHistory } from "#test/unit/discovery/support/registry-history.ts";

async function backUp(etcd: MemoryEtcd): Promise<Registry> {
  const backup = ETCD.create();
  await copyRegistry({
    isLive: true,
    openSource: () => ETCD.openSource(etcd),
    openTarget: () => ETCD.openTarget(backup),
  });
  return ETCD.open(backup);
}

test("a crash or a backup at any step of the expiry in etcd shows the same tokens", async () => {
  expect(await crashDuringExpiry(ETCD, backUp)).toContain("put /quorate/meta");
});

test("a copy from etcd to etcd is complete or unusable after a crash at any step, and can be repeated", async () => {
  expect((await crashDuringCopy(ETCD, ETCD)).at(-1)).toContain("put /quorate/updated");
});

test.each(["v2", "v3"] as const)(
  "the %s member that completes a token can retry at another front end, until it may have started",
  async (protocol) => {
    const history = new RegistryHistory();
    const etcd = ETCD.create();
    const registry = await ETCD.open(etcd);
    const discovery = await history.start(registry);
    const { token } = await discovery.create({ size: 1 });
    const founder = request(1, {
      token,
      protocol,
      id: protocol === "v2" ? getNodeId(1) : computeDiscoveryMemberId([getNodeUrl(1)], token),
    });
    let allowed = ["rank 0"];
    const steps = await crashAtEveryStep({
      storage: ETCD.storage(etcd),
      model: () => allowed,
      async run() {
        const { member } = await discovery.register(founder);
        allowed = ["rank 0", "rejected"];
        if (protocol === "v2") await discovery.confirm(token, member.id, member.createdIndex);
        else await registry.settled();
        allowed = ["rejected"];
      },
      crashed: {
        "the retry": async (copy) => {
          const other = await history.start(await ETCD.open(copy));
          const outcome = await other.register(founder).then(
            ({ rank }) => `rank ${rank}`,
            () => "rejected",
          );
          await other.close();
          return outcome;
        },
      },
    });
    await discovery.close();
    expect(steps).toHaveLength(2);
  },
);
