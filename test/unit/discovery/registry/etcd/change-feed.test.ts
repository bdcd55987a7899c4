/**
 * A front end that has missed changes. etcd would send it up to 1,000 revisions in one message (`watchBatchMaxRevs` in
 * `server/storage/mvcc`).
 */
import { expect, onTestFinished, test } from "vitest";
import { toEtcdError } from "#etcd-api/client/etcd-error.ts";
import { messageTooLarge } from "#etcd-api/proto/rpc-error.ts";
import { Deployment } from "#test/sim/registry/deployment.ts";
import { HOUR_MS, request } from "#test/unit/discovery/support/make.ts";

/**
 * Creates `count` tokens and one member while a second front end, at which a poll waits for that member, hears nothing.
 * Returns the most revisions in one of its messages, and how often it has resynchronised.
 */
async function miss(count: number, fault: "silent" | "broken", revisionsMax = Number.POSITIVE_INFINITY) {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  const { time } = site;
  let largest = 0;
  const a = await time.run(site.start());
  const b = await time.run(
    site.start((machine) => {
      const watch = machine.watch.bind(machine);
      machine.watch = async function* (...args) {
        for await (const events of watch(...args)) {
          const { size } = new Set(events.map(({ modRevision }) => modRevision));
          if (size > revisionsMax) throw toEtcdError(messageTooLarge(size, revisionsMax), true);
          largest = Math.max(largest, size);
          yield events;
        }
      };
    }),
  );
  let resets = 0;
  b.registry.listeners.add(() => {}, { onReset: () => resets++ });
  const { token } = await time.run(a.discovery.create({ size: 3 }));
  const { signal } = b.machine.lifetime;
  const poll = b.discovery.wait({ token, id: undefined, waitIndex: 0, timeoutMs: HOUR_MS, signal });
  await time.pass(100);
  b.machine.failWatch(fault);
  b.machine.pausedUntil = time.now + 30_000;
  for (let n = 0; n < count; n++) await time.run(a.discovery.create({ size: 3 }));
  await time.run(a.discovery.register(request(1, { token, discoveryUrls: [] })));
  // A slow probe lets the watch come back first.
  b.machine.plan = ({ success }) => (success.length === 2 ? { arrivesMs: 900 } : {});
  const resumedAt = b.machine.pausedUntil;
  expect(JSON.stringify(await time.run(poll))).toContain(request(1).value);
  const waitedMs = time.now - resumedAt;
  await time.pass(5000);
  expect(await time.run(b.discovery.tokens.stats())).toMatchObject({ clusters: count + 1, members: 1 });
  return { largest, resets, waitedMs };
}

test.for(["silent", "broken"] as const)(
  "a %s watch that has missed a few changes catches up",
  async (fault) => {
    expect(await miss(20, fault)).toMatchObject({ largest: expect.toSatisfy((n) => n > 20), resets: 0 });
  },
);

test.for(["silent", "broken"] as const)(
  "a front end whose %s watch is far behind resynchronises",
  async (fault) => {
    expect(await miss(300, fault)).toMatchObject({ largest: expect.toSatisfy((n) => n < 5), resets: 1 });
  },
);

test("a front end resynchronises at the next probe when a message is too large", async () => {
  expect(await miss(20, "broken", 10)).toMatchObject({
    resets: 1,
    waitedMs: expect.toSatisfy((ms) => ms < 3000),
  });
});
