/** A reader that fetches many pages sees a consistent snapshot, whatever is registered meanwhile. */
import { expect, test } from "vitest";
import { readSnapshot } from "#discovery/registry/snapshot.ts";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { FakeDiscovery } from "../support/fake-discovery.ts";

const show = (cluster: TokenCluster): string => `${cluster.token}:${cluster.members.length}`;

/** Reads all clusters, and calls `change` just before the cluster `at` is read. */
async function read(registry: FakeDiscovery, at: string, change: () => void): Promise<string[]> {
  let left = 1;
  registry.beforeEach = (next) => {
    if (next.token === at && left-- > 0) change();
  };
  const seen: string[] = [];
  for await (const cluster of readSnapshot(registry)) seen.push(show(cluster));
  return seen;
}

function threeClusters(): FakeDiscovery {
  const registry = new FakeDiscovery();
  for (const token of ["a", "b", "c"]) registry.createExample(token, 2);
  return registry;
}

test("a snapshot of an unchanged registry lists every cluster", async () => {
  expect(await read(threeClusters(), "", () => {})).toEqual(["a:2", "b:2", "c:2"]);
});

test("a snapshot omits a later registration in a cluster that it has not reached yet", async () => {
  const registry = threeClusters();
  expect(await read(registry, "b", () => registry.register("c", "late=http://10.0.1.99:2380"))).toEqual([
    "a:2",
    "b:2",
    "c:2",
  ]);
});

test("a snapshot shows a cluster as it was before the first of several later changes", async () => {
  const registry = threeClusters();
  const change = (): void => {
    registry.register("c", "late=http://10.0.1.99:2380");
    registry.register("c", "later=http://10.0.1.98:2380");
    registry.delete("c");
  };
  expect(await read(registry, "b", change)).toEqual(["a:2", "b:2", "c:2"]);
});

test("a snapshot does not repeat a cluster that changes after it was read", async () => {
  const registry = threeClusters();
  expect(await read(registry, "c", () => registry.register("a", "late=http://10.0.1.99:2380"))).toEqual([
    "a:2",
    "b:2",
    "c:2",
  ]);
});

test("a snapshot omits clusters that are created during the read", async () => {
  const registry = threeClusters();
  const change = (): void => {
    registry.create("d", { size: 1 });
    registry.create("e", { size: 1 });
    registry.delete("e");
  };
  expect(await read(registry, "b", change)).toEqual(["a:2", "b:2", "c:2"]);
});

test("a snapshot includes a cluster that is deleted before the read reaches it", async () => {
  const registry = threeClusters();
  expect(await read(registry, "a", () => registry.delete("b"))).toEqual(["a:2", "c:2", "b:2"]);
});

test("a snapshot shows only the old owner of a domain that changes hands during the read", async () => {
  const registry = new FakeDiscovery();
  registry.createExample("a", 1);
  registry.createExample("old", 3, "example.com");
  const change = (): void => {
    registry.delete("old");
    registry.createExample("new", 2, "example.com");
  };
  expect(await read(registry, "old", change)).toEqual(["a:1", "old:3"]);
});

test("a snapshot removes its listener when the reader stops early", async () => {
  const registry = threeClusters();
  for await (const cluster of readSnapshot(registry)) {
    expect(show(cluster)).toBe("a:2");
    expect(registry.listeners).toBe(1);
    break;
  }
  expect(registry.listeners).toBe(0);
});
