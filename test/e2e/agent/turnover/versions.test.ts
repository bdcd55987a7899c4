/** A machine whose etcd cannot run in the cluster is rejected before it changes anything. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd34,
  etcd35,
  etcd37,
  type Found,
  pinQuorateTo,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { awaitFindings } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";

test.for(
  selectRows<readonly [string, Found<EtcdBinaries>, RegExp]>(
    [["etcd 3.4", etcd34, /etcd 3\.4\.\d+ is too old for the cluster, which runs version 3\.5/]],
    [
      ["etcd 3.7", etcd37, /etcd 3\.7\.\d+ is too new for the cluster, which runs version 3\.5/],
      ["a node that acts as 3.4", pinQuorateTo("3.4"), /too old/],
    ],
  ),
)(
  "%s does not join a cluster of 3.5, and both a dry run and quorate status say why",
  async ([, found, message], context) => {
    const [lab, [etcd, wrong]] = openLab(context, requireBoth(etcd35, found));
    const cluster = await Fleet.open(lab, etcd, 1);
    const [a] = await cluster.found("a");
    await cluster.succeed("resize 2");
    // This script hides etcd's log, as a container's log driver may.
    const script = join(lab.dir, "wrapper");
    writeFileSync(script, `#!/bin/sh\nexec ${wrong.etcd} "$@" 2> /dev/null\n`, { mode: 0o755 });
    const b = await cluster.provision("b");
    for (const settings of [{ kind: wrong, flags: ["--dry-run"] }, { kind: { ...wrong, etcd: script } }]) {
      expect(await b.start(settings).waitForExit()).toMatchObject({ code: 1 });
      expect(b.program.output).toMatch(message);
    }
    expect(await cluster.listMembers(a)).toHaveLength(1);
    const { findings } = await awaitFindings(cluster, ["vacancy"]);
    expect(findings[0]?.problem).toMatch(
      /b does not answer, and last said: it has exited: .* is too (?:old|new)/,
    );
  },
);

test.for(
  selectRows<readonly [string, string, Found<EtcdBinaries>, Found<EtcdBinaries>]>(
    [["etcd 3.7", "nodes", etcd37, quorateNode]],
    [
      ["etcd 3.5", "etcd 3.4", etcd35, etcd34],
      ["a node", "etcd 3.7", quorateNode, etcd37],
    ],
  ),
)("%s joins a cluster of %s", async ([, , newer, older], context) => {
  const [lab, [kind, members]] = openLab(context, requireBoth(newer, older));
  const cluster = await Fleet.open(lab, members, 1);
  const [a] = await cluster.found("a");
  await cluster.succeed("resize 2");
  const b = await cluster.boot({ name: "b", kind });
  await cluster.awaitReport([a, b]);
  await cluster.etcdctl([a, b], "endpoint", "health");
  expect(b.program.output).not.toContain("cannot tell the version");
});
