/** What the service stores of a look, if the token has changed in the meantime or the registry is full. */
import { expect, test, vi } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import type { Followed } from "#discovery/rules/follow/known-members.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { Lan } from "#test/sim/follow/lan.ts";
import { type HarnessOptions, openHarness } from "../http/harness.ts";

async function beginLook(options: HarnessOptions = {}, nameLength = 20_000) {
  const { app, discovery, registry, clock, createToken, put } = await openHarness({
    trustsClients: true,
    ...options,
  });
  const lan = new Lan();
  const group = lan.found([1], () => ({ name: "m".repeat(nameLength) }));
  const url = lan.getPeerUrl(1);
  const path = await createToken("?size=1");
  await put(`${path}/${formatId(group.members[0]?.id ?? 0n)}`, `m1=${url}`);
  const read = async () => (await discovery.tokens.findLive(path.slice(1) as Token)) as Followed | undefined;
  const cluster = (await read()) as Followed;
  const look = { answers: [{ url, cluster: group }], now: clock.now };
  const fill = async (): Promise<void> => {
    // The store is only measured now and then, so `/new` could use up so small a reserve in between. The tokens' sizes are exact.
    vi.spyOn(registry.usage, "space", "get").mockReturnValue({ capacity: 2 ** 40, used: 2 ** 30 });
    let response: Response;
    do response = await app.request("http://quorate.test/new?size=1");
    while (response.ok);
    expect(await response.text()).toContain("nearly full");
  };
  return { app, path, read, fill, endLook: () => discovery.following.recordLook(cluster, look) };
}

test("an observation is stored while there is room", async () => {
  const { read, endLook } = await beginLook({ storageBytesMax: 256 * 1024 });
  await endLook();
  expect((await read())?.observation?.state).toBe("seen");
});

test("an observation uses the reserve of a full registry", async () => {
  const { fill, read, endLook } = await beginLook({ storageBytesMax: 256 * 1024 });
  await fill();
  await endLook();
  expect((await read())?.observation?.state).toBe("seen");
});

test("an observation that exceeds even the reserve is skipped, and its look says so", async () => {
  const { fill, read, endLook } = await beginLook({ storageBytesMax: 256 * 1024 }, 120_000);
  await fill();
  expect(await endLook()).toMatchObject({ outcome: "seen", rejection: expect.any(Error) });
  expect(await read()).toMatchObject({ kind: "open" });
  expect((await read())?.observation).toBeUndefined();
});

test("a look does not bring back a token that was deleted while it ran", async () => {
  const { app, path, read, endLook } = await beginLook();
  expect((await app.request(path, { method: "DELETE" })).ok).toBe(true);
  await endLook();
  expect(await read()).toBeUndefined();
});
