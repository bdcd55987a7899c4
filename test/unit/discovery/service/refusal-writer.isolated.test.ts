import { expect, test, vi } from "vitest";
import type { Decide, Registry } from "#discovery/registry/registry.ts";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { RefusalWriter } from "#discovery/service/refusal-writer.ts";
import type { StorageLimit } from "#discovery/service/storage-limit.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { NOW, newCluster } from "../support/make.ts";

function open() {
  stopClock("setTimeout", "clearTimeout");
  const stored = new Map<string, TokenCluster | undefined>();
  const update = vi.fn<(token: Token, decide: Decide<unknown>) => Promise<void>>((token, decide) => {
    for (const state of decide(stored.get(token), 9).states ?? []) stored.set(token, state as TokenCluster);
    return Promise.resolve();
  });
  const reservation = { charge: vi.fn<() => void>(), close: vi.fn<() => void>() };
  const storage = { createReservation: () => reservation, checkSize: () => {} } as unknown as StorageLimit;
  const writer = new RefusalWriter({ update } as unknown as Registry, storage, () => performance.now());
  const add = (token: string, name: string): Promise<void> => {
    const cluster = stored.get(token) ?? { ...newCluster(3), token: token as Token };
    stored.set(token, cluster);
    return writer.add(cluster, { time: NOW, name, address: "10.0.0.1", reason: "wrong" });
  };
  /** The budget allows 1 MiB at once, and each write costs 4 KiB. */
  const useBudget = async (): Promise<void> => {
    for (let n = 0; n <= 256; n++) await add(`other${n}`, "a");
    update.mockClear();
  };
  const names = (token: string) => stored.get(token)?.refusals?.map(({ name }) => name);
  return { writer, stored, update, reservation, add, useBudget, names };
}

test("beyond the budget, a token's refusals wait and then share one write", async () => {
  const { add, useBudget, names, update } = open();
  await useBudget();
  for (const name of ["a", "b"]) await add("token", name);
  expect(names("token")).toBeUndefined();
  await vi.advanceTimersByTimeAsync(1000);
  expect([names("token"), update.mock.calls.length, vi.getTimerCount()]).toEqual([["a", "b"], 1, 0]);
});

test("at most 400 tokens wait, and closing writes their refusals at once", async () => {
  const { writer, add, useBudget, names } = open();
  await useBudget();
  for (let n = 0; n <= 400; n++) await add(`token${n}`, "a");
  await add("token399", "b");
  await writer.close();
  expect([names("token399"), names("token400"), vi.getTimerCount()]).toEqual([["a", "b"], undefined, 0]);
});

test("a waiting refusal neither revives a deleted token nor appears in a new token of the same name", async () => {
  const { writer, stored, add, useBudget, names } = open();
  await useBudget();
  for (const token of ["deleted", "quiet", "busy"]) await add(token, "old");
  stored.delete("deleted");
  for (const token of ["quiet", "busy"])
    stored.set(token, { ...newCluster(3), token: token as Token, createdIndex: 7 });
  await add("busy", "new");
  await writer.close();
  expect([stored.has("deleted"), names("quiet"), names("busy")]).toEqual([false, undefined, ["new"]]);
});

test("a refusal is dropped without an error if its sender has no space left or the store fails", async () => {
  const { add, names, reservation, update } = open();
  reservation.charge.mockImplementationOnce(() => {
    throw new Error("share used");
  });
  await add("token", "a");
  update.mockRejectedValueOnce(new Error("disk full"));
  await add("token", "b");
  await add("token", "c");
  expect(names("token")).toEqual(["c"]);
  expect(reservation.close).toHaveBeenCalledTimes(3);
});
