import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { appendAndSortLikeGo } from "#etcd-core/state/auth/go-sort.ts";

/**
 * Sorts the keys, and returns their original positions.
 * @param keys One character per key. The last key is the one that is added to the others.
 */
function sortPositions(keys: string): string {
  const elements = Array.from(keys, (key, place) => ({ key, place }));
  const added = elements.pop();
  if (added === undefined) throw new Error("nothing to add");
  const list = appendAndSortLikeGo(elements, added, (a, b) => a.key < b.key);
  return list.map(({ place }) => place).join(" ");
}

/** The expected orders were printed by Go 1.24. */
test.for([
  ["0000111222332", "0 1 2 3 6 5 4 7 8 9 12 10 11"],
  ["00000011111111122220", "0 1 2 3 4 5 19 10 8 9 7 11 12 13 14 6 15 16 17 18"],
  [
    "0000000000000000000111111111111110",
    "16 17 2 3 4 5 6 7 8 9 18 11 12 13 14 15 1 0 10 33 29 32 22 23 24 20 28 27 21 26 30 31 25 19",
  ],
  [
    "0000000000001111111111112223333333333444444444443",
    "0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 31 28 29 30 48 32 33 34 35 36 27 37 39 40 41 42 43 44 45 46 47 38",
  ],
] as const)("equal elements are reordered as by Go's unstable sort: %s", ([keys, positions]) => {
  expect(sortPositions(keys)).toBe(positions);
});

test("equal elements keep their order in very short and in long lists", () => {
  expect(sortPositions("001110")).toBe("0 1 5 2 3 4");
  expect(sortPositions(`${"0".repeat(20)}${"1".repeat(40)}0`)).toBe(
    [...Array.from({ length: 20 }).keys(), 60, ...Array.from({ length: 40 }, (_, at) => 20 + at)].join(" "),
  );
});

test("a role's permissions end up in the same order as in etcd, after some fifty grants on a few keys", () => {
  const recorded = readFileSync(new URL("fixtures/permission-orders.txt", import.meta.url), "utf8");
  const roles = recorded.split("\n").filter((line) => /^\d/.test(line));
  expect(roles).not.toEqual([]);
  for (const role of roles) {
    const [keys = ""] = role.split(" ");
    let grants: readonly number[] = [];
    for (let grant = 0; grant < keys.length; grant += 1)
      grants = appendAndSortLikeGo(grants, grant, (a, b) => keys.charAt(a) < keys.charAt(b));
    expect([keys, ...grants].join(" ")).toBe(role);
  }
});
