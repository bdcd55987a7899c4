/** Replaces all three founders under continuous writes, and then grows the cluster to five. */
import { join } from "node:path";
import { must } from "#lib/assert.ts";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Fleet, PASSWORD } from "./fleet.ts";
import type { Host } from "./host.ts";

export interface RenewalOptions {
  /** The programs of the eight machines, in the order of their boots. The last entry is repeated. */
  readonly kinds: readonly EtcdBinaries[];
  /** With TLS and authentication. */
  readonly isSecure: boolean;
  /** Whether new members must catch up from a snapshot. */
  readonly needsSnapshots: boolean;
  readonly writePauseMs: number;
}

export interface Renewal {
  readonly acknowledged: number;
  /** `MEMBER KEY` for each acknowledged write that a member lacks. */
  readonly lost: readonly string[];
  readonly longestGapMs: number;
  /** From the loss of a machine until the cluster, the token and DNS have three voting members again. */
  readonly longestRepairMs: number;
}

const REPLACE_AFTER = "2s";
/** Two machines grow the cluster at once. Neither must mistake the other's slow start for a death. */
const REPLACE_AFTER_GROWING = "5m";

export async function renewCluster(lab: Lab, options: RenewalOptions): Promise<Renewal> {
  const last = must(options.kinds.at(-1), () => "a renewal needs a kind");
  const kinds = [...options.kinds];
  const fleet = await Fleet.open(lab, { etcdctl: last.etcdctl, hasTls: options.isSecure });
  const boot = (after = REPLACE_AFTER): Promise<Host> => fleet.boot(kinds.shift() ?? last, after);
  const first = await boot();
  let founders = [first, await boot(), await boot()];
  await fleet.settle(founders);
  if (options.needsSnapshots) await fleet.overflowLog(first);
  // etcd 3.4 loses a password that is set through etcd 3.5, so the oldest release must come first.
  if (options.isSecure) await fleet.enableAuth(first);
  const writer = startWriter(lab, fleet, options);
  await writer.says(/written/);

  const hosts: Host[] = [];
  const repairsMs: number[] = [];
  while (founders[0] !== undefined) {
    const leader = await fleet.leaderAmong([...founders, ...hosts]);
    const victim: Host = founders.includes(leader) ? leader : founders[0];
    founders = founders.filter((host) => host !== victim);
    const lostAt = performance.now();
    await victim.destroy();
    hosts.push(await boot());
    await fleet.settle([...founders, ...hosts]);
    repairsMs.push(performance.now() - lostAt);
  }

  const resized = await fleet.resize(5);
  if (resized.code !== 0) throw new Error(resized.output);
  hosts.push(await boot(REPLACE_AFTER_GROWING), await boot(REPLACE_AFTER_GROWING));
  await fleet.settle(hosts);
  if (options.needsSnapshots)
    for (const { program } of hosts) await program.says(/appl(?:ying|ied) snapshot/);
  await fleet.etcdctl([], "put", "found", "in DNS");
  await writer.says(/written/, writer.mark());
  await writer.stop();
  return { ...(await checkWrites(fleet, hosts, writer.output)), longestRepairMs: Math.max(...repairsMs) };
}

function startWriter(lab: Lab, fleet: Fleet, { isSecure, writePauseMs }: RenewalOptions): Program {
  const program = join(import.meta.dirname, "writer-program.ts");
  const args = [program, fleet.recordsOf("client"), String(writePauseMs), ...(isSecure ? [PASSWORD] : [])];
  return lab.start("writer", process.execPath, args, {
    place: fleet.hub,
    env: { NODE_EXTRA_CA_CERTS: fleet.tls?.ca ?? "" },
  });
}

async function checkWrites(
  fleet: Fleet,
  hosts: readonly Host[],
  log: string,
): Promise<Omit<Renewal, "longestRepairMs">> {
  const writes = Array.from(log.matchAll(/^(written\S+) (\d+)$/gm), ([, key = "", ms]) => ({
    key,
    atMs: Number(ms),
  }));
  const lost: string[] = [];
  for (const host of hosts) {
    const stored = new Set(
      (await fleet.etcdctl([host], "get", "--prefix", "--keys-only", "written/")).split("\n"),
    );
    lost.push(...writes.filter(({ key }) => !stored.has(key)).map(({ key }) => `${host.name} ${key}`));
  }
  const longestGapMs = writes.reduce(
    (longest, { atMs }, at) => Math.max(longest, atMs - (writes[at - 1]?.atMs ?? atMs)),
    0,
  );
  return { acknowledged: writes.length, lost, longestGapMs };
}

export function describeRenewal({ acknowledged, lost, longestGapMs, longestRepairMs }: Renewal): string {
  const [gap, repair] = [longestGapMs, longestRepairMs].map((ms) => (ms / 1000).toFixed(1));
  return `${acknowledged} acknowledged writes, ${lost.length} lost, longest time without writes ${gap} s, slowest replacement ${repair} s`;
}
