import { expect, test } from "vitest";
import { oneAtATime } from "#lib/limits/one-at-a-time.ts";
import { Lane } from "#lib/limits/scheduler.ts";

test("a client's slow write waits for its previous one, while quick writes and other clients do not", async () => {
  const proposed: string[] = [];
  const first = Promise.withResolvers<void>();
  const propose = (name: string, ms: number, address = "192.0.2.8"): Promise<void> =>
    oneAtATime(new Lane(address), ms, () => {
      proposed.push(name);
      return name === "first" ? first.promise : Promise.resolve();
    });
  const failing = propose("first", 1);
  const second = propose("second", 1);
  await propose("quick", 0);
  await propose("other", 1, "192.0.2.9");
  await expect.poll(() => proposed.toSorted()).toEqual(["first", "other", "quick"]);
  first.reject(new Error("lost"));
  await expect(failing).rejects.toThrow("lost");
  await second;
  expect(proposed.at(-1)).toBe("second");
});
