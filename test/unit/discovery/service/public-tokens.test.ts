/** A public service keeps its tokens small, and still has room for every real cluster. */
import { expect, onTestFinished, test } from "vitest";
import { PUBLIC_TOKEN_BYTES_MAX } from "#discovery/config/limits.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { estimateStoredBytes } from "#discovery/rules/footprint.ts";
import { requireLive } from "#discovery/rules/token-state.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { getErrorCode } from "#lib/errors.ts";
import { signFor } from "#test/support/sign-for-service.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import { buildLongValue, getNodeId, NOW, request } from "../support/make.ts";
import {
  announcement,
  descriptor,
  health,
  member,
  registration,
  report,
} from "../support/signed-messages.ts";
import { createTemporaryFolder } from "../support/temporary-folder.ts";

const caller = { from: "192.0.2.1" };
const count = (length: number, first = 1): number[] => Array.from({ length }, (_, at) => first + at);
const getOutcome = (work: Promise<unknown>) => work.then(() => "ok", getErrorCode);

/** Four URLs, with a name whose characters take three bytes each. */
const buildHugeValue = (n: number): string =>
  buildLongValue(n).split(",").slice(0, 4).join().replaceAll("'", "€");

async function open(isPublic = true, folder = createTemporaryFolder()) {
  const registry = await openTestRegistry(folder);
  const publicHost = isPublic ? "discovery.example.com" : undefined;
  const discovery = await createDiscovery({ registry, publicHost, now: () => NOW, gcIntervalMs: 0 });
  onTestFinished(() => discovery.close());
  return {
    discovery,
    folder,
    create: async (size: number) => (await discovery.create({ size, caller })).token,
    // Each member has a network of its own, because one network would reach its write quota first.
    join: (token: Token, n: number, value = request(n).value) =>
      getOutcome(discovery.register(request(n, { token, value, from: `10.0.${n}.1` }))),
    measure: async (token: Token) =>
      estimateStoredBytes(requireLive((await registry.read(token, "current")).state)),
  };
}

test("proxies cannot take a public token beyond its size, and its founder can still register again", async () => {
  const { create, join, measure } = await open();
  const token = await create(1);
  const outcomes = await Promise.all(count(250).map((n) => join(token, n)));
  expect(outcomes.indexOf("too_many_members")).toBeGreaterThan(100);
  expect(await measure(token)).toBeLessThanOrEqual(PUBLIC_TOKEN_BYTES_MAX);
  expect(await join(token, 1)).toBe("ok");
});

test("deletions, rejections and huge members leave room for a public token's other founders", async () => {
  const { discovery, create, join, measure } = await open();
  const token = await create(15);
  const churn = await Promise.all(
    count(100).flatMap(() => [join(token, 99), getOutcome(discovery.deleteMember(token, getNodeId(99)))]),
  );
  expect(churn).toContain("too_many_members");
  await Promise.all(count(10).map((n) => join(token, n, `${n}=${"€".repeat(900)}`)));
  const huge = await Promise.all(count(10, 50).map((n) => join(token, n, buildHugeValue(n))));
  const accepted = huge.indexOf("too_many_members");
  expect(accepted).toBeGreaterThan(2);
  for (const n of count(14 - accepted)) expect(await join(token, n)).toBe("ok");
  expect(await measure(token)).toBeLessThanOrEqual(PUBLIC_TOKEN_BYTES_MAX);
});

test("a signed cluster of nine with long host names fits, even if 22 machines announce faults", async () => {
  const { discovery, measure } = await open();
  const key = new TokenKey();
  const token = key.token as Token;
  const send = async (message: Unsigned) =>
    discovery.accept(token, {
      ...verifyMessage(token, await signFor(discovery, key, message)),
      ...caller,
      creator: () => caller,
    });
  const getMachine = (n: number) => {
    const name = `etcd-${n}.control-plane.production.eu-central-1.internal.example.com`;
    return { name, peerUrls: [`https://${name}:2380`, `https://[2001:db8:1234:5678::${n}]:2380`] };
  };
  await send(descriptor(NOW, { size: 9 }));
  for (const n of count(9)) await send(registration(NOW, n, getMachine(n)));
  const members = count(10).map((n) => member(n, { ...getMachine(n), clientUrls: getMachine(n).peerUrls }));
  const checks = members.map(({ id }) => ({ id, state: "up", version: "3.5.16", dbBytes: 1e9 }) as const);
  await send(report(NOW, 1, { size: 9, members, health: health(NOW, { members: checks }) }));
  for (const n of count(22))
    await send({ ...announcement(NOW, n, "cannot-report"), ...getMachine(n), reason: "x".repeat(200) });
  // The rest is for the optional fields of these messages.
  expect(await measure(token)).toBeLessThan(0.75 * PUBLIC_TOKEN_BYTES_MAX);
});

test("a larger token that was stored earlier still takes founders, but no proxies", async () => {
  const before = await open(false);
  const token = await before.create(9);
  await Promise.all(count(7).map((n) => before.join(token, n, buildLongValue(n))));
  await before.discovery.close();
  const { join } = await open(true, before.folder);
  const outcomes = [await join(token, 8, buildLongValue(8)), await join(token, 9), await join(token, 10)];
  expect(outcomes).toEqual(["ok", "ok", "too_many_members"]);
});
