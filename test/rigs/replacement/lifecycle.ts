/** Takes one cluster through every event of its lifecycle, under continuous writes. */
import { deepStrictEqual, doesNotMatch, match, strictEqual } from "node:assert/strict";
import { must } from "#lib/assert.ts";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { WriteRecorder } from "#test/support/lab/fleet/write-recorder.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS } from "#test/support/lab/machine.ts";
import { startS3 } from "#test/support/lab/s3.ts";

export interface LifecycleOptions {
  /** The programs of the machines, in the order of their boots. The last entry is repeated. */
  readonly kinds: readonly EtcdBinaries[];
  /** With TLS and authentication. */
  readonly isSecure: boolean;
  /** Whether new members must catch up from a snapshot. */
  readonly needsSnapshots: boolean;
  /** Replaces only two founders, and leaves out the move of a single member. */
  readonly isShort?: boolean;
  readonly writePauseMs: number;
  /** The path of SeaweedFS. */
  readonly weed: string;
  /** Gets a line for each event. */
  readonly print: (line: string) => void;
}

export interface LifecycleResult {
  readonly acknowledged: number;
  /** The number of acknowledged writes that `quorate recover` gave up after announcing the loss. */
  readonly announced: number;
  /** The keys of any other acknowledged writes that a member lacks. */
  readonly lost: readonly string[];
}

interface Disaster {
  /** The machines that run afterwards. */
  readonly machines: readonly Host[];
  readonly gone: readonly Host[];
  /** Every write up to this revision must survive. Without it, the plan must promise that none is lost. */
  readonly keptRevision?: number;
}

const REPLACE_AFTER = "2s";
/**
 * A long wait before a replacement, so that a machine that joins at the same time as another does not mistake a slow
 * start for a death. A planned change does not need this wait.
 */
const REPLACE_LATE = "5m";
/** Enough load that the members' databases are behind their logs when they are killed. */
const BURST_WRITES = 300;
const WAITS = /waiting to join.*the cluster is full/;

export async function runLifecycle(lab: Lab, options: LifecycleOptions): Promise<LifecycleResult> {
  const last = must(options.kinds.at(-1), () => "a cluster needs a kind");
  const kinds = [...options.kinds];
  const tls = options.isSecure ? "own-ca" : "none";
  const fleet = await Fleet.open(lab, last, 3, { tls, hasPassword: options.isSecure, hasNamespaces: true });
  const s3 = await startS3(lab, options.weed, { host: CLIENT_ADDRESS, place: fleet.hub });
  fleet.image = {
    flags: ["--discovery-fallback=wait", `--backup-to=${s3.bucket}/etcd`],
    etcdFlags: ["--snapshot-count=1000"],
    env: s3.env,
  };
  const recorder = new WriteRecorder(lab, fleet, options.print);
  const boot = (after = REPLACE_LATE): Promise<Host> =>
    fleet.boot({ kind: kinds.shift() ?? last, flags: [`--replace-after=${after}`] });
  const without = (...gone: readonly Host[]): Host[] => hosts.filter((host) => !gone.includes(host));

  let hosts = await recorder.record("found", async () => [await boot(), await boot(), await boot()]);
  const founders = hosts as readonly [Host, Host, Host];
  if (options.needsSnapshots) await fleet.overflowLog(founders[0]);
  // etcd 3.4 loses a password that is set through etcd 3.5, so the oldest release must come first.
  if (options.isSecure) await fleet.enableAuth(founders[0]);
  await recorder.startWriting(options.writePauseMs);

  const doomed = options.isShort ? founders.slice(0, 2) : founders;
  for (const _ of doomed) {
    const leader = await fleet.findLeader(hosts);
    const victim = must(
      [leader, ...hosts].find((host) => doomed.includes(host)),
      () => "no founder is left",
    );
    hosts = await recorder.record(`replace a ${victim === leader ? "leader" : "follower"}`, async () => {
      await victim.destroy();
      return [...without(victim), await boot(REPLACE_AFTER)];
    });
  }

  const mover = must(without(await fleet.findLeader(hosts))[0], () => "there is no follower");
  if (!options.isShort)
    hosts = await recorder.record("move a follower", async () => [
      ...without(mover),
      await fleet.move(mover),
    ]);

  hosts = await recorder.record("grow to 5", async () => {
    await fleet.succeed("resize 5");
    return [...hosts, await boot(), await boot()];
  });
  if (options.needsSnapshots)
    for (const { program } of [mover, ...hosts.filter(({ name }) => name !== mover.name)])
      await program.waitForOutput(/appl(?:ying|ied) snapshot/);

  const successor = await boot();
  await successor.program.waitForOutput(WAITS);
  const leaving = await fleet.findLeader(hosts);
  const leave = `leave --name ${leaving.name}`;
  hosts = await recorder.record("the leader leaves", async () => {
    doesNotMatch(await fleet.succeed(leave), /answers as/);
    return [...without(leaving), successor];
  });
  const [repeated, spare] = await Promise.all([
    fleet.operateWith(fleet.credentials, leave),
    boot(),
    expectToStayOut(leaving),
  ]);
  match(`${repeated.code} ${repeated.output}`, /^0 .*is not a member/s);

  // This machine still assumes the former size when the vacancies appear.
  await spare.program.waitForOutput(WAITS);
  const five = hosts;
  hosts = await recorder.record("shrink to 3", async () => {
    await fleet.succeed("resize 3");
    const lists = five.map((host) =>
      eventually("three are left", async () => isThree(await fleet.listMembers(host))),
    );
    const names = (await Promise.any(lists)).map(({ name }) => name);
    return five.filter(({ name }) => names.includes(name));
  });
  for (const host of five) if (!hosts.includes(host)) await host.destroy();

  const announced = new Set<string>();
  const recover = async (name: string, causeDisaster: () => Promise<Disaster>): Promise<void> => {
    let before = recorder.writes;
    hosts = await recorder.record(name, async () => {
      const { machines, gone, keptRevision = Infinity } = await causeDisaster();
      await fleet.awaitAnnouncements(machines.filter((host) => !hosts.includes(host)));
      before = recorder.writes;
      const flags = gone.length === 0 ? [] : [`--gone=${gone.map((host) => host.name).join()}`];
      const { code, output } = await fleet.operate("recover", "--yes", ...flags);
      strictEqual(code, 0, output);
      match(output, keptRevision === Infinity ? /no acknowledged write will be lost/ : /WILL BE LOST/);
      match(output, /Done: .* has 3 of 3 members/);
      for (const { key, revision } of before) if (revision > keptRevision) announced.add(key);
      return machines;
    });
    const newest = Math.max(...before.map(({ revision }) => revision));
    const repeating = recorder.writes.slice(before.length).filter(({ revision }) => revision <= newest);
    deepStrictEqual(repeating, []);
  };
  await recover("lose the quorum", async () => {
    const leader = await fleet.findLeader(hosts);
    const gone = [leader, ...without(leader).slice(1)];
    const keptRevision = Math.max(...recorder.writes.map(({ revision }) => revision));
    deepStrictEqual(await recorder.findMissingWrites(hosts), []);
    await Promise.all(gone.map((host) => host.destroy()));
    return { machines: [...without(...gone), spare, await boot()], gone, keptRevision };
  });
  await recover("kill and move all", async () => {
    await recorder.duringBurst(BURST_WRITES, () => Promise.all(hosts.map((host) => host.crash())));
    return { machines: await Promise.all(hosts.map((host) => fleet.move(host))), gone: [] };
  });
  const [, backedUp] = await eventually(
    "the third generation has a backup",
    async () => /Z-g3-r(\d+)/.exec(await s3.send("GET", "/backups")) ?? undefined,
  );
  await recover("lose everything", async () => {
    await Promise.all(hosts.map((host) => host.destroy()));
    const pieces = (await s3.send("GET", "/backups")).matchAll(/Z-r\d+-r(\d+)-[^<]*\.piece</g);
    return {
      machines: [await boot(), await boot(), await boot()],
      gone: hosts,
      keptRevision: Math.max(Number(backedUp), ...Array.from(pieces, ([, revision]) => Number(revision))),
    };
  });

  await fleet.etcdctl([], "put", "found", "in DNS");
  const missing = (await recorder.findMissingWrites(hosts)).map(({ key }) => key);
  for (const host of hosts) await host.crash();
  const lost = missing.filter((key) => !announced.has(key));
  return { acknowledged: recorder.writes.length, announced: missing.length - lost.length, lost };
}

/** Restarts a machine that has left, as a service manager does, and with the setting that lets a replaced one join again. */
async function expectToStayOut(host: Host): Promise<void> {
  // A removed etcd 3.5.16 sometimes hangs while it stops, so the test does not wait for its exit.
  await host.crash();
  await host.start({ env: { QUORATE_REJOIN: "true" } }).waitForExit();
  match(host.program.output, /has left the cluster on purpose/);
}

const isThree = <T>(list: readonly T[]): readonly T[] | undefined => (list.length === 3 ? list : undefined);

export function describeLifecycle({ acknowledged, announced, lost }: LifecycleResult): string {
  return `${acknowledged} acknowledged writes, ${announced} given up by a recovery as announced, ${lost.length} lost`;
}
