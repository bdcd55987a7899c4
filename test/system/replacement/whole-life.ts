/** Takes one cluster through every event of its life, under continuous writes. */
import { deepStrictEqual, doesNotMatch, match } from "node:assert/strict";
import { must } from "#lib/assert.ts";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { Diary } from "./diary.ts";
import { Fleet } from "./fleet.ts";
import type { Host } from "./host.ts";

export interface LifeOptions {
  /** The programs of the machines, in the order of their boots. The last entry is repeated. */
  readonly kinds: readonly EtcdBinaries[];
  /** With TLS and authentication. */
  readonly isSecure: boolean;
  /** Whether new members must catch up from a snapshot. */
  readonly needsSnapshots: boolean;
  readonly writePauseMs: number;
  /** Gets a line for each event. */
  readonly print: (line: string) => void;
}

export interface Life {
  readonly acknowledged: number;
  /** The keys of the acknowledged writes that a member lacks. */
  readonly lost: readonly string[];
}

const REPLACE_AFTER = "2s";
/** A machine that joins beside another must not mistake a slow start for a death. A planned change needs no such wait. */
const REPLACE_LATE = "5m";
const WAITS = /waiting to join.*the cluster is full/;

export async function liveWholeLife(lab: Lab, options: LifeOptions): Promise<Life> {
  const last = must(options.kinds.at(-1), () => "a cluster needs a kind");
  const kinds = [...options.kinds];
  const fleet = await Fleet.open(lab, {
    etcdctl: last.etcdctl,
    hasTls: options.isSecure,
    flags: ["--discovery-fallback=wait"],
  });
  const diary = new Diary(lab, fleet, options.print);
  const boot = (after = REPLACE_LATE): Promise<Host> => fleet.boot(kinds.shift() ?? last, after);
  const without = (...gone: readonly Host[]): Host[] => hosts.filter((host) => !gone.includes(host));

  let hosts = await diary.record("found", async () => [await boot(), await boot(), await boot()]);
  const founders = hosts as readonly [Host, Host, Host];
  if (options.needsSnapshots) await fleet.overflowLog(founders[0]);
  // etcd 3.4 loses a password that is set through etcd 3.5, so the oldest release must come first.
  if (options.isSecure) await fleet.enableAuth(founders[0]);
  await diary.startWriting(options.writePauseMs);

  for (const _ of founders) {
    const leader = await fleet.leaderAmong(hosts);
    const victim = must(
      [leader, ...hosts].find((host) => founders.includes(host)),
      () => "no founder is left",
    );
    hosts = await diary.record(`replace a ${victim === leader ? "leader" : "follower"}`, async () => {
      await victim.destroy();
      return [...without(victim), await boot(REPLACE_AFTER)];
    });
  }

  hosts = await diary.record("grow to 5", async () => {
    await fleet.type(["token", "resize", fleet.url, "5"]);
    return [...hosts, await boot(), await boot()];
  });
  if (options.needsSnapshots)
    for (const { program } of hosts) await program.says(/appl(?:ying|ied) snapshot/);

  const successor = await boot();
  await successor.program.says(WAITS);
  const retired = await fleet.leaderAmong(hosts);
  const leave = ["leave", "--discovery", fleet.url, "--name", retired.name];
  hosts = await diary.record("the leader leaves", async () => {
    doesNotMatch(await fleet.type(leave), /answers as/);
    return [...without(retired), successor];
  });
  // A removed etcd 3.5.16 sometimes hangs while it stops, so the test does not wait for its exit.
  await retired.crash();
  const repeated = await fleet.run(...leave);
  match(`${repeated.code} ${repeated.output}`, /^0 .*is not a member/s);

  // This machine believes in the former size when the vacancies appear.
  const spare = await boot();
  await spare.program.says(WAITS);
  const surplus = hosts.slice(-2);
  hosts = await diary.record("shrink to 3", async () => {
    await fleet.type(["token", "resize", fleet.url, "3"]);
    return without(...surplus);
  });
  await Promise.all(surplus.map((host) => host.destroy()));
  deepStrictEqual(await diary.missingFrom(hosts), []);

  await fleet.etcdctl([], "put", "found", "in DNS");
  const lost = (await diary.missingFrom(hosts)).map(({ key }) => key);
  return { acknowledged: diary.writes.length, lost };
}

export function describeLife({ acknowledged, lost }: Life): string {
  return `${acknowledged} acknowledged writes, ${lost.length} lost`;
}
