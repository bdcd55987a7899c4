import { expect, test } from "vitest";
import { both, etcd34, etcd35, quorateNode } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { seaweedfs } from "#test/support/lab/s3.ts";
import { fleetsNeed } from "./fleet.ts";
import { describeLife, liveWholeLife } from "./whole-life.ts";

test("a mixed cluster keeps its URL, its DNS name and every write that no recovery gave up, while its founders are replaced and it grows, shrinks and is recovered three times", async (context) => {
  const [lab, [[old, etcd], [[node, weed]]]] = openLab(
    context,
    both(both(etcd34, etcd35), both(both(quorateNode, seaweedfs), fleetsNeed)),
  );
  const lines: string[] = [];
  context.onTestFailed(() => console.error(lines.join("\n")));
  const life = await liveWholeLife(lab, {
    kinds: [old, etcd, node, etcd, node, etcd],
    isSecure: false,
    isShort: true,
    needsSnapshots: false,
    writePauseMs: 500,
    weed,
    print: (line) => lines.push(line),
  });
  await context.annotate([...lines, describeLife(life)].join("\n"));
  expect(life.acknowledged).toBeGreaterThan(0);
  expect(life.lost).toEqual([]);
});
