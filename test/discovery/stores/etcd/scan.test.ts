import { expect, test } from "vitest";
import { Layout } from "../../../../src/discovery/stores/etcd/layout.ts";
import { scanTokens } from "../../../../src/discovery/stores/etcd/scan.ts";
import { MemoryEtcd } from "../../../sim/registry/memory-etcd.ts";
import { listOf } from "../../make.ts";

test("the spans of a large registry cover every token once", async () => {
  const [etcd, layout] = [new MemoryEtcd(), new Layout("/")];
  const tokens = [
    "-",
    "01",
    "9z",
    "_etcd/a",
    "ff",
    "zone/ä",
    ...Array.from({ length: 450 }, (_, n) => `aa${n}`),
  ];
  for (const token of tokens) etcd.write({ type: "put", key: layout.tokens.key + token, value: "{}" });
  const scanned = await listOf(
    scanTokens((query) => Promise.resolve({ ...etcd.range(query), count: 1e6 }), layout),
  );
  expect(scanned.map(({ token }) => token)).toEqual(tokens.toSorted());
});
