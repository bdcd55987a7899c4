import { expect, test } from "vitest";
import { describeLifecycle, runLifecycle } from "#test/rigs/replacement/lifecycle.ts";
import { etcd34, etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { seaweedfs } from "#test/support/lab/s3.ts";

/** The story takes nearly four minutes. Each of its steps has a time limit of its own. */
const LONG = { timeout: 600_000 };

test(
  "a mixed cluster keeps its URL, its DNS name and every write that no recovery gave up, while its founders are replaced and it grows, shrinks and is recovered three times",
  LONG,
  async (context) => {
    const [lab, [[old, etcd], [[node, weed]]]] = openLab(
      context,
      requireBoth(requireBoth(etcd34, etcd35), requireBoth(requireBoth(quorateNode, seaweedfs), fleetsNeed)),
    );
    const lines: string[] = [];
    context.onTestFailed(() => console.error(lines.join("\n")));
    const lifecycle = await runLifecycle(lab, {
      kinds: [old, etcd, node, etcd, node, etcd],
      isSecure: false,
      isShort: true,
      needsSnapshots: false,
      writePauseMs: 500,
      weed,
      print: (line) => lines.push(line),
    });
    await context.annotate([...lines, describeLifecycle(lifecycle)].join("\n"));
    expect(lifecycle.acknowledged).toBeGreaterThan(0);
    expect(lifecycle.lost).toEqual([]);
  },
);
