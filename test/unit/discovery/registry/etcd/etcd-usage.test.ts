/** A front end over a simulated etcd that it cannot always measure. */
import { expect, onTestFinished, test } from "vitest";
import { createUnavailableError } from "#etcd-api/client/etcd-error.ts";
import type { Keyspace } from "#etcd-api/client/keyspace.ts";
import { Deployment, LAYOUT } from "#test/sim/registry/deployment.ts";
import { HOUR_MS } from "#test/unit/discovery/support/make.ts";

type Measure = NonNullable<Keyspace["space"]>;

const measure: Measure = () => Promise.resolve({ used: 0, capacity: 2 ** 31 });
const fail = (): Promise<never> => Promise.reject(createUnavailableError("no response"));

async function start(space: Measure) {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  const frontEnd = await site.time.run(site.start((machine) => Object.assign(machine, { space })));
  return { ...frontEnd, etcd: site.etcd, time: site.time };
}

test.for<[string, Measure, RegExp]>([
  ["size", fail, /^cannot measure .*: no response$/],
  ["quota", () => Promise.resolve({ used: 0, capacity: undefined }), /does not reveal its quota/],
])(
  "a front end that cannot see the %s of its etcd says so once, until it can",
  async ([, space, problem]) => {
    const { discovery, machine, logged, time } = await start(space);
    expect(discovery.storage.state.blindSpots).toEqual([]);
    await time.pass(10_000);
    expect(discovery.storage.state.blindSpots).toEqual([expect.stringMatching(problem)]);
    expect(logged.filter((line) => problem.test(line))).toHaveLength(1);
    Object.assign(machine, { space: measure });
    await time.pass(2000);
    expect(discovery.storage.state.blindSpots).toEqual([]);
    expect(logged).toContain("a check works again");
  },
);

test("an etcd without a quota is no problem, and gets the default limit", async () => {
  const { discovery, time } = await start(() =>
    Promise.resolve({ used: 0, capacity: Number.POSITIVE_INFINITY }),
  );
  await time.pass(10_000);
  expect(discovery.storage.state).toMatchObject({ blindSpots: [], limit: 2 ** 30 });
});

test("tokens count as used space even if etcd cannot be measured", async () => {
  const { discovery, registry, time } = await start(fail);
  await time.run(discovery.create({ size: 3 }));
  await time.pass(10_000);
  expect(registry.usage.space.used).toBeGreaterThan(100);
});

test("a front end that cannot count its tokens says so", async () => {
  const { discovery, registry, machine, time } = await start(measure);
  const range = machine.range.bind(machine);
  machine.range = (query, timeoutMs) => (query.key === LAYOUT.tokens.key ? fail() : range(query, timeoutMs));
  registry.usage.reset();
  await time.pass(10_000);
  expect(discovery.storage.state.blindSpots).toEqual([expect.stringContaining("cannot count the tokens")]);
});

// etcd compacts every hour, up to the revision that is as old as the retention. The first time, it waits for the whole
// retention. Source: etcd `server/etcdserver/api/v3compactor/periodic.go`.
test.for([
  [24, 0],
  [72, 72],
])(
  "a retention of %i hours is no problem in an etcd that has run for %i hours",
  async ([retention = 0, age = 0]) => {
    const { discovery, etcd, machine, time } = await start(measure);
    const revisions: number[] = [];
    const now = machine.now.bind(machine);
    for (let hour = 0; hour < age + 80; hour++) {
      etcd.write({ type: "put", key: "other", value: "" });
      revisions.push(etcd.revision);
      etcd.compacted = revisions[hour - retention] ?? 0;
      if (hour < age) continue;
      machine.now = () => now() + (hour - age) * HOUR_MS;
      await time.pass(1500);
      expect(discovery.storage.state.historyProblem).toBeUndefined();
    }
  },
);
