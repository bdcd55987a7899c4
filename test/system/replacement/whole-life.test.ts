import { expect, test } from "vitest";
import { both, etcd34, etcd35, quorateNode } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { fleetsNeed } from "./fleet.ts";
import { describeLife, liveWholeLife } from "./whole-life.ts";

test("a mixed cluster outlives its founders, grows and shrinks, with its URL, its DNS name and every write", async (context) => {
  const [lab, [[old, etcd], [node]]] = openLab(
    context,
    both(both(etcd34, etcd35), both(quorateNode, fleetsNeed)),
  );
  const lines: string[] = [];
  context.onTestFailed(() => console.error(lines.join("\n")));
  const life = await liveWholeLife(lab, {
    kinds: [old, etcd, node, etcd, etcd, node, etcd],
    isSecure: false,
    needsSnapshots: false,
    writePauseMs: 500,
    print: (line) => lines.push(line),
  });
  await context.annotate([...lines, describeLife(life)].join("\n"));
  expect(life.acknowledged).toBeGreaterThan(0);
  expect(life.lost).toEqual([]);
});
