/** For the write limit, one client repeats each kind of request that writes, and a simulated etcd counts the bytes. */
import { expect, onTestFinished, test } from "vitest";
import { Quotas } from "#discovery/access/quotas.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import type { Discovery } from "#discovery/service/discovery-port.ts";
import { codeOf } from "#lib/errors.ts";
import { Deployment } from "#test/sim/registry/deployment.ts";
import { writesOf } from "#test/sim/registry/memory-etcd.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { verifyMessage } from "#wire/signed/verify-message.ts";
import { BASE_URL, HOUR_MS, idOf, longValueOf, newCluster, request } from "../support/make.ts";
import { report, member as reported } from "../support/signed-messages.ts";

const MIB = 1024 * 1024;
const token = "discovery/a" as Token;
const from = "2001:db8::1";
const caller = { from };

function registrar(registrationLimit: number) {
  const clock = { now: 0 };
  const quotas = new Quotas({ registrationLimit }, () => clock.now);
  const register = (address: string): void => quotas.chargeFor(address)(newCluster(3), { registrations: 1 });
  return { clock, quotas, register };
}

test("a client beyond the hourly registration limit is rejected with the time to retry", () => {
  const { clock, register } = registrar(2);
  for (const address of ["10.0.0.1", "10.0.0.1", "10.0.0.2", "10.0.0.2"]) register(address);
  clock.now = 30_000;
  expect(() => register("10.0.0.1")).toThrow(
    expect.objectContaining({
      code: "too_many_registrations",
      message:
        "10.0.0.1 has reached --registration-limit, which allows 2 new members an hour; try again in 30 min",
      retryAfterSeconds: 1770,
    }),
  );
  clock.now = HOUR_MS / 2;
  register("10.0.0.1");
});

test("a registration whose decision runs several times is counted once", () => {
  const { quotas, register } = registrar(2);
  const charge = quotas.chargeFor(from);
  for (let n = 0; n < 3; n++) charge(newCluster(3), { registrations: 1 });
  register(from);
  expect(() => register(from)).toThrow("--registration-limit");
});

test("setting the system clock back does not lock a client out", async () => {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  const { time } = site;
  const clock = { elapsedMs: 0, jumpMs: 0 };
  const monotonicNow = (): number => time.now + clock.elapsedMs;
  const now = (): number => monotonicNow() + clock.jumpMs;
  const { discovery } = await time.run(site.start(undefined, { registrationLimit: 1, now, monotonicNow }));
  await time.run(discovery.createCustom(token, 3));
  await time.run(discovery.register(request(1, { token, from })));
  Object.assign(clock, { elapsedMs: HOUR_MS, jumpMs: -100 * HOUR_MS });
  expect(await time.run(discovery.register(request(2, { token, from })))).toMatchObject({ created: true });
});

test("a registration limit of 0 means unlimited", () => {
  const { register } = registrar(0);
  expect(() => {
    for (let n = 0; n < 100; n++) register("10.0.0.1");
  }).not.toThrow();
});

type Attack = (discovery: Discovery, n: number) => Promise<unknown>;

const KEY = new TokenKey();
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
  reports: (discovery, n) => {
    const members = Array.from({ length: 50 }, (_, at) => reported(at + (n % 2)));
    const signed = verifyMessage(KEY.token, KEY.sign(report(0, n, { members })));
    return discovery.accept({ ...signed, from, creator: () => caller });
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
