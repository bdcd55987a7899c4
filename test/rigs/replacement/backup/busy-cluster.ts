/** Three machines with quorate's defaults, backups to a folder, and a client that keeps writing. */
import { strictEqual } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { awaitBackup } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { WriteRecorder } from "#test/support/lab/fleet/write-recorder.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { pause } from "#test/support/lab/rig/time.ts";

const EXIT_RESTART = 5;
const WRITES = { pauseMs: 100, valueBytes: 64 };

export interface Programs {
  readonly kind: EtcdBinaries;
  /** The bin/quorate of the version to measure. */
  readonly quorate: string;
}

export interface BusyCluster {
  readonly fleet: Fleet;
  readonly hosts: readonly Host[];
  readonly writer: WriteRecorder;
}

/** A full backup's revision, and the last revision of its pieces. */
export interface Span {
  readonly first: number;
  readonly last: number;
}

export function printRow(event: string, value: number, unit: string, decimals = 1): void {
  console.log(`${event.padEnd(64)}${value.toFixed(decimals).padStart(8)} ${unit}`);
}

/** Resolves once a piece has been stored. */
export async function openBusyCluster(lab: Lab, { kind, quorate }: Programs): Promise<BusyCluster> {
  const fleet = await Fleet.open(lab, kind, 3, { hasNamespaces: true, quorate });
  fleet.image = { env: { ...fleet.backupEnv, QUORATE_EXIT_TO_RESTART: "true" } };
  const hosts = await fleet.found("infra1", "infra2", "infra3");
  const restartMs = readRestartMs(quorate);
  for (const host of hosts) void keepRestarting(host, restartMs);
  const writer = new WriteRecorder(lab, fleet, () => undefined);
  await writer.startWriting(WRITES.pauseMs, WRITES.valueBytes);
  await awaitBackup(fleet.backups, 1);
  const cluster = { fleet, hosts, writer };
  await awaitStored(cluster);
  return cluster;
}

/** Runs a command that must succeed, and that may take longer than `Fleet.succeed` waits. */
export async function runToEnd(fleet: Fleet, ...args: readonly string[]): Promise<void> {
  const command = fleet.startCommand(...args);
  strictEqual((await command.exited).code, 0, command.output);
}

/** Waits until the backups reach the latest write so far, and returns their spans. */
export function awaitStored({ fleet, writer }: BusyCluster): Promise<readonly Span[]> {
  const revision = writer.writes.at(-1)?.revision ?? 0;
  const read = async (): Promise<readonly Span[] | undefined> => {
    const spans = await listSpans(fleet);
    return spans.some(({ last }) => last >= revision) ? spans : undefined;
  };
  return eventually(`the backups reach revision ${revision}`, read, 2 * SLOW_POLL_MS, LONG_WAIT_TIMEOUT_MS);
}

/** Returns what `quorate backup list` shows, the oldest backup first. */
export async function listSpans(fleet: Fleet): Promise<readonly Span[]> {
  const table = await fleet.succeed("backup list", `--backup-from=${fleet.backups}`);
  const rows = table.matchAll(/^\d.* (?<first>\d+) +\S+ +(?<last>\d+|-)$/gm);
  const spans = Array.from(rows, ([, first, last]) => ({
    first: Number(first),
    last: Number(last === "-" ? first : last),
  }));
  return spans.toSorted((a, b) => a.first - b.first);
}

/** Returns how long this version's systemd unit waits before it starts an agent again. */
function readRestartMs(quorate: string): number {
  const unit = readFileSync(join(dirname(quorate), "../deploy/systemd/quorate-member.service"), "utf8");
  const [, seconds] = /^RestartSec=(\d+)s$/m.exec(unit) ?? [];
  if (seconds === undefined) throw new Error(`the unit of ${quorate} has no RestartSec in seconds`);
  return 1000 * Number(seconds);
}

async function keepRestarting(host: Host, restartMs: number): Promise<void> {
  while ((await host.program.exited).code === EXIT_RESTART) {
    await pause(restartMs);
    host.start();
  }
}
