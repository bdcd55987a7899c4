/** The behaviour that every destination shares. */
import { randomBytes } from "node:crypto";
import { expect } from "vitest";
import type { Destination } from "#backup/destination.ts";
import { collectBytes } from "./memory-destination.ts";

/**
 * Checks that a destination behaves as all of them must.
 * @param destination An empty destination.
 * @param bytes The size of the file to try.
 */
export async function checkDestination(destination: Destination, bytes: number): Promise<void> {
  const list = async (prefix = "cluster-"): Promise<unknown[]> => {
    const files = [];
    for await (const file of destination.list(prefix)) files.push(file);
    return files.toSorted((a, b) => a.name.localeCompare(b.name));
  };
  const content = randomBytes(bytes);
  expect(await list()).toEqual([]);

  await destination.put("cluster-a", [content.subarray(0, 7), content.subarray(7)]);
  await destination.put("other", [content.subarray(0, 1)]);
  async function* failMidway(): AsyncGenerator<Uint8Array> {
    yield content;
    expect(await list()).toHaveLength(1);
    throw new Error("the source failed");
  }
  for (const name of ["cluster-a", "cluster-b"])
    await expect(destination.put(name, failMidway())).rejects.toThrow("the source failed");
  expect(await list()).toEqual([{ name: "cluster-a", bytes }]);
  expect((await collectBytes(destination.get("cluster-a"))).equals(content)).toBe(true);

  for (const name of ["cluster-a", "cluster-a", "other"]) await destination.remove(name);
  expect(await list()).toEqual([]);
  await expect(collectBytes(destination.get("cluster-a"))).rejects.toThrow(/ENOENT|not exist/);

  expect(await list("pieces/")).toEqual([]);
  const nested = ["pieces/a/1", "pieces/a/2", "pieces/ab/1"].map((name) => ({ name, bytes: 3 }));
  for (const { name } of nested) await destination.put(name, [content.subarray(0, 3)]);
  expect(await list("pieces/")).toEqual(nested);
  expect(await list("pieces/a/")).toEqual(nested.slice(0, 2));
  expect(await collectBytes(destination.get("pieces/a/2"))).toEqual(content.subarray(0, 3));
  for (const folder of ["pieces/a/", "pieces/a/"]) await destination.removeFolder(folder);
  expect(await list("pieces/")).toEqual(nested.slice(2));
  await destination.removeFolder("pieces/");
}
