/** If the token cache overflows, every request reads its own copy of its token, and must not keep a large one while it waits. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test, vi } from "vitest";
import { Lane } from "#lib/limits/scheduler.ts";
import { fakeConnection, openHarness } from "./http/harness.ts";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

test.for([
  ["a long poll", "?wait=true&recursive=true", "*/*"],
  ["a list of members that waits for its turn", "", "*/*"],
  ["a status that waits for its turn", "?status", "*/*"],
  ["a page that waits for its turn", "", "text/html"],
] as const)("%s keeps no copy of a large token", async ([, query, accept]) => {
  const { app, createToken, discovery, put } = await openHarness();
  const path = await createToken("?size=1");
  for (let at = 1; at <= 30; at++)
    await put(`${path}/a${at}`, `m${at}=http://10.0.0.${at}:2380`, fakeConnection(`10.0.0.${at}`));
  const copies: WeakRef<object>[] = [];
  // A spy would keep its results.
  const find = discovery.tokens.find.bind(discovery.tokens);
  discovery.tokens.find = async (token, freshness) => {
    const found = structuredClone(await find(token, freshness));
    if (found.type === "live") copies.push(new WeakRef(found.cluster));
    return found;
  };
  const turn = Promise.withResolvers<void>();
  vi.spyOn(Lane.prototype, "nextTurn").mockReturnValue(turn.promise);

  const response = app.request(path + query, { headers: { accept } });
  await expect.poll(() => copies.length).toBeGreaterThan(0);
  for (let turns = 0; turns < 5; turns++) await nextTurn();
  collectGarbage();
  expect(copies.filter((copy) => copy.deref() !== undefined)).toHaveLength(0);
  turn.resolve();
  expect((await response).status).toBe(200);
});
