/** A client must not notice that its requests reach different front ends, even if the watch of one is behind. */
import { expect, onTestFinished, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { createLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { type Intercept, openTestRegistry } from "#test/support/test-store.ts";
import { awaitRejection, getNodeId, HOUR_MS, NOW, request } from "../support/make.ts";

const token = "discovery/a" as Token;

/** The watch of `lagging` delivers nothing before `catchUp`. */
async function openPair() {
  const folder = createTemporaryFolder();
  const clock = { now: NOW };
  const gate = Promise.withResolvers<void>();
  const logged: string[] = [];
  const now = (): number => clock.now;
  const open = async (intercept?: Intercept) => {
    const discovery = await createDiscovery({
      registry: await openTestRegistry(folder, intercept),
      now,
      monotonicNow: now,
      logger: createLogger("info", (line) => logged.push(line)),
      tokenTtlMs: HOUR_MS,
    });
    onTestFinished(() => discovery.close());
    return discovery;
  };
  const lagging = await open({
    etcd: (keyspace) => {
      const watch = keyspace.watch.bind(keyspace);
      keyspace.watch = async function* (...args) {
        await gate.promise;
        yield* watch(...args);
      };
    },
  });
  return { current: await open(), lagging, clock, logged, catchUp: gate.resolve };
}

test.each(["deleted", "expired"])("a poll on a recreated token ignores the %s one", async (end) => {
  const { current, lagging, clock, catchUp } = await openPair();
  await current.createCustom(token, { size: 3 });
  await lagging.tokens.find(token);
  if (end === "deleted") await current.deleteToken(token);
  else clock.now += HOUR_MS;
  await current.createCustom(token, { size: 3 });
  const { index } = await lagging.tokens.find(token);
  const { signal } = new AbortController();
  const poll = lagging.wait({ token, id: undefined, waitIndex: index + 1, timeoutMs: HOUR_MS, signal });
  await lagging.tokens.find(token);
  catchUp();
  await current.register(request(1, { token }));
  expect(await poll).toMatchObject({ type: "event", member: { id: getNodeId(1) } });
});

test("every front end shows a refused registration once", async () => {
  const { current, lagging, catchUp } = await openPair();
  catchUp();
  await current.createCustom(token, { size: 3 });
  const { message } = await awaitRejection(current.register(request(1, { token, value: "m1=nonsense" })));
  const expected = [{ time: NOW, name: "m1", address: "10.0.0.1", reason: message }];
  expect(await lagging.tokens.find(token)).toMatchObject({ cluster: { refusals: expected } });
  await current.register(request(1, { token }));
  expect(await current.tokens.find(token)).toMatchObject({ cluster: { refusals: expected } });
});

test("front ends that race for the same changes log each of them once", async () => {
  const { current, lagging, logged, catchUp } = await openPair();
  catchUp();
  const both = [current, lagging];
  await Promise.all(both.map((each) => each.createCustom(token, { size: 1 })));
  await Promise.allSettled(both.map((each) => each.register(request(1, { token }))));
  await Promise.allSettled(both.map((each) => each.deleteToken(token)));
  for (const event of ["token created", "member registered", "token complete", "token deleted"])
    expect(logged.filter((line) => line.includes(`"${event}"`))).toHaveLength(1);
});
