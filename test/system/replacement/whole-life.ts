/** Takes one cluster through every event of its life, under continuous writes. */
import { deepStrictEqual, doesNotMatch, match } from "node:assert/strict";
import { must } from "#lib/assert.ts";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS } from "#test/support/lab/machine.ts";
import { startS3 } from "#test/support/lab/s3.ts";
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
  /** The path of SeaweedFS. */
  readonly weed: string;
  /** Shortens the roll call of `quorate recover`. */
  readonly recoverWait?: string;
  /** Gets a line for each event. */
  readonly print: (line: string) => void;
}

export interface Life {
  readonly acknowledged: number;
  /** The acknowledged writes that `quorate recover` gave up, and said so. */
  readonly announced: number;
  /** The keys of any other acknowledged writes that a member lacks. */
  readonly lost: readonly string[];
}

const REPLACE_AFTER = "2s";
/** A machine that joins beside another must not mistake a slow start for a death. A planned change needs no such wait. */
const REPLACE_LATE = "5m";
const NO_QUORUM = /the cluster has no quorum/;
const WAITS = /waiting to join.*the cluster is full/;

export async function liveWholeLife(lab: Lab, options: LifeOptions): Promise<Life> {
  const last = must(options.kinds.at(-1), () => "a cluster needs a kind");
  const kinds = [...options.kinds];
  const fleet = await Fleet.open(lab, { etcdctl: last.etcdctl, hasTls: options.isSecure });
  const s3 = await startS3(lab, options.weed, { host: CLIENT_ADDRESS, place: fleet.hub });
  const backups = [`--backup-to=${s3.bucket}/etcd`, "--backup-interval=15s"];
  fleet.image = { flags: ["--discovery-fallback=wait", ...backups], env: s3.env };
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

  const mover = must(without(await fleet.leaderAmong(hosts))[0], () => "there is no follower");
  hosts = await diary.record("move a follower", async () => [...without(mover), await fleet.move(mover)]);

  hosts = await diary.record("grow to 5", async () => {
    await fleet.type(["token", "resize", fleet.url, "5"]);
    return [...hosts, await boot(), await boot()];
  });
  if (options.needsSnapshots)
    for (const { program } of [mover, ...hosts.filter(({ name }) => name !== mover.name)])
      await program.says(/appl(?:ying|ied) snapshot/);

  const successor = await boot();
  await successor.program.says(WAITS);
  const retired = await fleet.leaderAmong(hosts);
  const leave = ["leave", "--discovery", fleet.url, "--name", retired.name];
  hosts = await diary.record("the leader leaves", async () => {
    doesNotMatch(await fleet.type(leave), /answers as/);
    return [...without(retired), successor];
  });
  const [repeated, spare] = await Promise.all([fleet.run(...leave), boot(), staysAway(retired)]);
  match(`${repeated.code} ${repeated.output}`, /^0 .*is not a member/s);

  // This machine believes in the former size when the vacancies appear.
  await spare.program.says(WAITS);
  const five = hosts;
  hosts = await diary.record("shrink to 3", async () => {
    await fleet.type(["token", "resize", fleet.url, "3"]);
    const lists = five.map((host) =>
      eventually("three are left", async () => isThree(await fleet.members(host))),
    );
    const names = (await Promise.any(lists)).map(({ name }) => name);
    return five.filter(({ name }) => names.includes(name));
  });
  for (const host of five) if (!hosts.includes(host)) await host.destroy();
  deepStrictEqual(await diary.missingFrom(hosts), []);

  const announced = new Set<string>();
  const recover = async (name: string, lose: () => Promise<readonly Host[]>): Promise<void> => {
    let [kept, before] = [0, diary.writes];
    hosts = await diary.record(name, async () => {
      const marks = new Map([...hosts, spare].map(({ program }) => [program, program.mark()]));
      const machines = await lose();
      for (const host of machines) host.supervise();
      const wait = options.recoverWait === undefined ? [] : [`--wait=${options.recoverWait}`];
      // A machine answers a roll call once it has noticed the loss of the quorum.
      for (const { program } of machines) await program.says(NO_QUORUM, marks.get(program));
      before = diary.writes;
      const plan = await fleet.type(["recover", "--discovery", fleet.url, "--yes", ...wait]);
      kept = Number(must(/^Lost: .*after revision (\d+)/m.exec(plan) ?? undefined, () => plan)[1]);
      return machines;
    });
    for (const { key, revision } of before) if (revision > kept) announced.add(key);
    const newest = Math.max(...before.map(({ revision }) => revision));
    const repeating = diary.writes.slice(before.length).filter(({ revision }) => revision <= newest);
    deepStrictEqual(repeating, []);
  };
  await recover("lose the quorum", async () => {
    const leader = await fleet.leaderAmong(hosts);
    const victims = [leader, ...without(leader).slice(1)];
    await Promise.all(victims.map((host) => host.destroy()));
    return [...without(...victims), spare, await boot()];
  });
  await eventually(
    "the second generation has a backup",
    async () => /Z-g2-r/.exec(await s3.send("GET", "/backups")) ?? undefined,
  );
  await recover("lose everything", async () => {
    await Promise.all(hosts.map((host) => host.destroy()));
    return [await boot(), await boot(), await boot()];
  });

  await fleet.etcdctl([], "put", "found", "in DNS");
  const missing = (await diary.missingFrom(hosts)).map(({ key }) => key);
  for (const host of hosts) await host.crash();
  const lost = missing.filter((key) => !announced.has(key));
  return { acknowledged: diary.writes.length, announced: missing.length - lost.length, lost };
}

/** Restarts a machine that has left, as a service manager does, and with the setting that lets a replaced one join again. */
async function staysAway(host: Host): Promise<void> {
  // A removed etcd 3.5.16 sometimes hangs while it stops, so the test does not wait for its exit.
  await host.crash();
  await host.start({ ETCD_REJOIN: "true" }).ends();
  match(host.program.output, /has left the cluster on purpose/);
}

const isThree = <T>(list: readonly T[]): readonly T[] | undefined => (list.length === 3 ? list : undefined);

export function describeLife({ acknowledged, announced, lost }: Life): string {
  return `${acknowledged} acknowledged writes, ${announced} given up by a recovery as announced, ${lost.length} lost`;
}
