import { expect, test } from "vitest";
import { NODE_FLAG_GROUPS, NODE_FLAGS } from "#etcd-core/config/node-flags.ts";

test("the flag table has all of etcd's flags, each once", () => {
  const names = Object.values(NODE_FLAG_GROUPS).flatMap((table) => Object.keys(table));
  // There are 112 flags of etcd 3.5.16, 4 that only 3.4.23 has, 15 that both ignore, 34 of 3.6, and 4 that etcd does
  // not know.
  expect(names).toHaveLength(169);
  expect(new Set(names).size).toBe(names.length);
  const old = Object.values(NODE_FLAGS).filter(({ support }) => support === "obsolete");
  expect(old).toHaveLength(15);
});
