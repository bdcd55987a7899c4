/** Measures what an agent costs at rest, and how long a replacement, a recovery and a restore take. */

import { match, strictEqual } from "node:assert/strict";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { awaitBackup } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { WriteRecorder } from "#test/support/lab/fleet/write-recorder.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { readCpuMs, readMemoryBytes } from "#test/support/lab/rig/measure.ts";
import { pause } from "#test/support/lab/rig/time.ts";

const WARM_UP_MS = 20_000;
/** A multiple of the agent's slowest regular task. */
const REST_MS = 30_000;
const REPLACE_AFTER_MS = 5000;
const WRITE_PAUSE_MS = 100;
const GENERATION_REVISIONS = 1e12;

/** @param isSecure Whether to use TLS and authentication. */
export async function measureAgent(lab: Lab, kind: EtcdBinaries, isSecure: boolean): Promise<void> {
  const printRow = (event: string, value: number, unit: string): void =>
    console.log(`${event.padEnd(48)}${value.toFixed(1).padStart(6)} ${unit}`);
  const tls = isSecure ? "own-ca" : "none";
  const fleet = await Fleet.open(lab, kind, 3, { tls, hasPassword: isSecure, hasNamespaces: true });
  fleet.image = { env: fleet.backupEnv };
  const founders = await fleet.found("infra1", "infra2", "infra3");
  if (isSecure) await fleet.enableAuth(founders[0]);

  await pause(WARM_UP_MS);
  const shares = await Promise.all(founders.map(measureCpuShare));
  const residentBytes = founders.map(({ program }) => readMemoryBytes(program, "VmRSS"));
  printRow("the largest agent at rest", Math.max(...residentBytes) / 2 ** 20, "MiB");
  printRow("the busiest agent at rest", 100 * Math.max(...shares), "% of a core");

  const recorder = new WriteRecorder(lab, fleet, () => undefined);
  await recorder.startWriting(WRITE_PAUSE_MS);
  const leader = await fleet.findLeader(founders);
  const [victim, survivor] = founders.filter((host) => host !== leader) as [Host, Host];
  await victim.destroy();
  const successor = await fleet.boot({ flags: [`--replace-after=${REPLACE_AFTER_MS}ms`] });
  const bootMs = Date.now();
  await successor.program.waitForOutput(/promoted the learner/);
  printRow("a replacement, beyond --replace-after", (Date.now() - bootMs - REPLACE_AFTER_MS) / 1000, "s");
  await fleet.settle([leader, survivor, successor]);

  await Promise.all([leader.destroy(), successor.destroy()]);
  const hosts = [survivor, await fleet.boot(), await fleet.boot()];
  await fleet.awaitAnnouncements(hosts.slice(1));
  const time = async (command: string, flag: string, generation: number): Promise<void> => {
    const startMs = Date.now();
    const { code, output } = await fleet.operate(command, "--yes", flag);
    strictEqual(code, 0, output);
    match(output, /Done: .* has 3 of 3 members/);
    await eventually("all members are healthy", () => fleet.etcdctl(hosts, "endpoint", "health"));
    const healthyMs = Date.now();
    const first = await eventually("the new cluster has acknowledged a write", () =>
      Promise.resolve(recorder.writes.find(({ revision }) => revision >= generation * GENERATION_REVISIONS)),
    );
    printRow(`${command} --yes, until the first write`, (first.atMs - startMs) / 1000, "s");
    printRow(`${command} --yes, until three healthy members`, (healthyMs - startMs) / 1000, "s");
    await fleet.settle(hosts);
  };
  await time("recover", `--gone=${leader.name},${successor.name}`, 2);
  await awaitBackup(fleet.backups, 2);
  await time("restore", "--time=latest", 3);
}

/** This counts the agent's jobs that have ended, but not its member. */
async function measureCpuShare({ program }: Host): Promise<number> {
  const beforeMs = readCpuMs(program);
  await pause(REST_MS);
  return (readCpuMs(program) - beforeMs) / REST_MS;
}
