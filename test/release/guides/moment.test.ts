/**
 * Follows "Restore a cluster from a backup" with the production guide's cluster on clean Debian machines, while an application
 * writes. Run it with `--silent=false` to see what each restore has lost.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { probeMachines } from "#test/support/lab/machine.ts";
import { UNSHARE } from "#test/support/lab/namespace.ts";
import { seaweedfs } from "#test/support/lab/s3.ts";
import { servers } from "#test/support/lab/server.ts";
import { EXAMPLE_JOIN_URL, findSection, type Host, openDataCenter, type Terminal } from "./data-center.ts";
import { nameTestBuilds } from "./type-on-server.ts";

const PRODUCTION = readFileSync(join(import.meta.dirname, "../../../docs/cluster/production.md"), "utf8");
const NEEDED = requireBoth(
  requireBoth(servers, seaweedfs),
  requireBoth(probeMachines(UNSHARE), findProgram("etcdctl")),
);
const WAIT = "   # repeat until ready";
/** Logs the revision and the time of each acknowledged write. Its key is named after its number. */
const WRITER = `rm -f stop; : > acknowledged
for ((i = 0; ; i++)); do
  [ ! -e stop ] || break
  revision=$(. ./app.env; ETCDCTL_COMMAND_TIMEOUT=1s etcdctl put w/$ROUND/$i x -w fields 2> /dev/null | awk '/"Revision"/ { print $3 }')
  [ -z "$revision" ] || echo w/$ROUND/$i $revision $(date +%s%3N) >> acknowledged
  sleep 0.1
done &`;

/** Returns the acknowledged writes up to revision `limit`, and says of each whether the cluster still has it. */
async function readWrites(operator: Terminal, limit: number) {
  const stored = new Set((await operator.read("quorate ctl get --prefix --keys-only w/")).split("\n"));
  const writes = (await operator.read("cat acknowledged")).split("\n").map((line) => {
    const [key = "", revision, atMs] = line.split(" ");
    return { revision: Number(revision), atMs: Number(atMs), isKept: stored.has(key) };
  });
  return writes.filter(({ revision }) => revision <= limit);
}

test("a deleted prefix comes back with every earlier write, and blank machines take over from the last piece", {
  timeout: 900_000,
}, async (context) => {
  const [lab, [[cgroup, weed]]] = openLab(context, NEEDED);
  const { operator, s3, release, boot } = await openDataCenter(lab, cgroup, weed, "lan");
  await operator.follow(findSection(PRODUCTION, "Create a join URL"));
  const start = nameTestBuilds(findSection(PRODUCTION, "Start the machines"), [release])
    .replace(EXAMPLE_JOIN_URL, await operator.read("echo $QUORATE_JOIN_URL"))
    .replace("YOUR_KEY_ID", s3.env.AWS_ACCESS_KEY_ID)
    .replace("YOUR_ACCESS_KEY", s3.env.AWS_SECRET_ACCESS_KEY);
  const startMachines = async (...numbers: readonly number[]): Promise<Host[]> => {
    const hosts = await Promise.all(numbers.map(boot));
    for (const host of hosts) await host.follow(start);
    return hosts;
  };
  const hosts = await startMachines(1, 2, 3);
  await hosts[0]?.follow(findSection(PRODUCTION, "Check the cluster"));
  await operator.follow(findSection(PRODUCTION, "Connect an application"));
  const variables = Object.entries(s3.env).map((pair) => pair.join("="));
  await operator.type(`export ${variables.join(" ")} BACKUP_TO=s3://backups/production`);

  await operator.type(`ROUND=1; ${WRITER}`);
  await operator.type("for n in 1 2 3; do quorate ctl put /app/$n value; done; sleep 15", "OK\nOK\nOK");
  await operator.type("quorate ctl del --prefix /app/; sleep 12", "3");
  const drill = (time: string, command: string): string =>
    `quorate up --restore '${time}' --backup-from $BACKUP_TO --exec '${command}' 2> /dev/null`;
  await operator.type(
    drill("25s ago", "quorate ctl get --prefix /app/ --print-value-only"),
    "value\nvalue\nvalue",
  );
  const replay = drill("latest", "timeout 10 quorate ctl watch --prefix /app/ --rev 1 -w fields");
  const [, deletion] =
    /"ModRevision" : (\d+)/.exec(await operator.read(`${replay} | grep -m 1 -A 3 DELETE`)) ?? [];
  await operator.type(`quorate restore --revision ${Number(deletion) - 1} --yes`, "…with its pieces…Done: …");
  await operator.type(
    "touch stop; wait; quorate ctl get --prefix /app/ --print-value-only",
    "value\nvalue\nvalue",
  );
  const first = await readWrites(operator, 1e12);
  expect(first.filter(({ revision, isKept }) => isKept !== revision < Number(deletion))).toEqual([]);
  const kept = first.filter(({ isKept }) => isKept).length;
  console.log(
    `restore: kept all ${kept} writes before the deletion, and discarded the ${first.length - kept} after it`,
  );

  await operator.type(`ROUND=2; ${WRITER}`);
  await operator.type(`test $(wc -l < acknowledged) -gt 100${WAIT}`);
  await Promise.all(hosts.map((host) => host.destroy()));
  await operator.type("touch stop; wait");
  await startMachines(4, 5, 6);
  await operator.type(`quorate status | grep -c ' waiting '${WAIT}`, "3");
  await operator.type(
    "quorate restore --time latest --yes --gone infra1,infra2,infra3",
    "…with its pieces…Done: …",
  );
  await operator.type(`quorate ctl get --prefix /app/ --print-value-only${WAIT}`, "value\nvalue\nvalue");
  const second = await readWrites(operator, Number.POSITIVE_INFINITY);
  const firstLost = second.findIndex(({ isKept }) => !isKept);
  const lost = firstLost === -1 ? [] : second.slice(firstLost);
  expect(firstLost).not.toBe(0);
  expect(lost.filter(({ isKept }) => isKept)).toEqual([]);
  const lostMs = (lost.at(-1)?.atMs ?? 0) - (lost[0]?.atMs ?? 0);
  console.log(
    `all machines destroyed: lost the last ${lost.length} of ${second.length} writes, which span ${lostMs} ms`,
  );
});
