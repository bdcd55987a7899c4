/** One client repeats each kind of request that writes, and a simulated etcd counts the bytes. */
import { expect, onTestFinished, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import type { Discovery } from "#discovery/service/discovery-port.ts";
import { codeOf } from "#lib/errors.ts";
import { Deployment } from "#test/sim/registry/deployment.ts";
import { writesOf } from "#test/sim/registry/memory-etcd.ts";
import { BASE_URL, HOUR_MS, idOf, longValueOf, request } from "../support/make.ts";

const MIB = 1024 * 1024;
const token = "discovery/a" as Token;
const from = "2001:db8::1";
const caller = { from };

type Attack = (discovery: Discovery, n: number) => Promise<unknown>;

const ATTACKS: Readonly<Record<string, Attack>> = {
  "new tokens": (discovery) =>
    discovery.create({
      size: 3,
      baseUrl: BASE_URL,
      caller,
      declared: [1, 2, 3].map((n) => ({ name: `${n}`.repeat(255), peerUrl: `http://m${n}:2380` })),
    }),
  "custom tokens and deletions": async (discovery) => {
    const long = "é".repeat(500) as Token;
    await discovery.createCustom(long, 3, { caller });
    await discovery.retire(long, caller);
  },
  proxies: (discovery, n) => discovery.register(request(n, { token, from: `2001:db8::${n}` })),
  resizes: async (discovery, n) => {
    if (n > 3) await discovery.resize(token, 3 + (n % 2), caller);
    else await discovery.register(request(n, { token, from, value: longValueOf(n) }));
  },
  removals: async (discovery) => {
    await discovery.register(request(1, { token, from }));
    await discovery.remove(token, idOf(1), caller);
  },
  "lost responses": async (discovery) => {
    const { member } = await discovery.register(request(1, { token, from, value: longValueOf(1) }));
    await discovery.find(token);
    discovery.responseLost(token, member.id, member.createdIndex);
  },
};

/** Returns the bytes that an attack has written, and a function that tries to create a token afterwards. */
async function run(attack: Attack) {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  const { time } = site;
  const clock = { aheadMs: 0 };
  const now = (): number => time.now + clock.aheadMs;
  const { discovery, machine } = await time.run(
    site.start(undefined, { storeWriteLimit: 1, now, monotonicNow: now }),
  );
  await time.run(discovery.createCustom(token, 3));
  let bytes = 0;
  machine.plan = (txn) => {
    for (const write of writesOf(txn))
      if (write.type === "put") bytes += Buffer.byteLength(write.key + write.value);
    return {};
  };
  for (let n = 1; n <= 250; n++) {
    await time.run(attack(discovery, n).catch(codeOf));
    await time.run(time.sleep(100));
    clock.aheadMs += 1000;
  }
  const create = (address: string): Promise<string> =>
    time.run(
      discovery.create({ size: 3, baseUrl: BASE_URL, caller: { from: address } }).then(() => "ok", codeOf),
    );
  return { bytes, clock, create };
}

test.each(Object.entries(ATTACKS))(
  "%s stop at the write limit, which blocks only that client and only temporarily",
  async (_, attack) => {
    const { bytes, clock, create } = await run(attack);
    expect(bytes).toBeGreaterThan(0.3 * MIB);
    expect(bytes).toBeLessThan(1.05 * MIB);
    expect([await create(from), await create("10.0.0.1")]).toEqual(["too_many_writes", "ok"]);
    clock.aheadMs += 2 * HOUR_MS;
    expect(await create(from)).toBe("ok");
  },
);

test("stored refusals use at most about half of a client's write limit", async () => {
  const { bytes, create } = await run((discovery, n) =>
    discovery.register(request(n, { token, from, value: n === 1 ? longValueOf(1) : `m${n}=nonsense` })),
  );
  expect(bytes).toBeGreaterThan(0.3 * MIB);
  expect(bytes).toBeLessThan(0.55 * MIB);
  expect(await create(from)).toBe("ok");
});
