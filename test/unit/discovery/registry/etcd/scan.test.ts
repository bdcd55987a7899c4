import { expect, test } from "vitest";
import { Layout } from "#discovery/registry/etcd/layout.ts";
import { readPage, scanTokens } from "#discovery/registry/etcd/scan.ts";
import { MemoryEtcd } from "#test/sim/registry/memory-etcd.ts";
import { collectAll, newCluster } from "#test/unit/discovery/support/make.ts";

test("scanning or paging through a large registry returns every token once", async () => {
  const etcd = new MemoryEtcd();
  const layout = new Layout("/");
  const tokens = [
    "-",
    "01",
    "9z",
    "_etcd/a",
    "ff",
    "zone/ä",
    ...Array.from({ length: 450 }, (_, n) => `aa${n}`),
  ];
  for (const token of tokens) {
    const value = JSON.stringify({
      format: 2,
      index: 2,
      writes: [],
      state: { ...newCluster(3), token },
    });
    etcd.write({ type: "put", key: layout.tokens.key + token, value });
  }
  const scanned = await collectAll(
    scanTokens((query) => Promise.resolve({ ...etcd.range(query), count: 1e6 }), layout),
  );
  expect(scanned.map(({ token }) => token)).toEqual(tokens.toSorted());

  const listed: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await readPage((query) => Promise.resolve(etcd.range(query)), layout, 1e9, cursor);
    listed.push(...page.tokens.map(({ token }) => token));
    cursor = page.next;
  } while (cursor !== undefined);
  expect(listed).toEqual(tokens.toSorted());
});
