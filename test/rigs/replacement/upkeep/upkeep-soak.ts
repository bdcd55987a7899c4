/**
 * `npm run soak -- --of upkeep`: a cluster with a small quota lives through rolling refreshes, bursts of writes and a
 * failing bucket, and nobody intervenes.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { PATIENT_VARIABLES } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { writeStandIn } from "#test/support/lab/fleet/under-join.ts";
import { WriteRecorder } from "#test/support/lab/fleet/write-recorder.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { formatSeconds, pause } from "#test/support/lab/rig/time.ts";
import { checkContents, DUMP } from "./check-contents.ts";
import { BUCKET_FAULTS, type BucketFault, type FailingBucket, startFailingBucket } from "./failing-bucket.ts";
import { HEALING_MS, type MachineImage, ScalingGroup, STATUS_PORT } from "./scaling-group.ts";

export interface UpkeepOptions {
  readonly kind: EtcdBinaries;
  /** An etcd that cannot join a cluster of `kind`. */
  readonly wrongVersion: EtcdBinaries;
  readonly weed: string;
  readonly minutes: number;
  /** Chooses the broken image and the bucket's fault of the first round. */
  readonly seed: number;
}

type SoakEvent = readonly [name: string, act: () => Promise<unknown>];

const MIB = 1024 * 1024;
/** A compaction leaves at most two minutes of the normal load, which takes about a third of this quota. */
const QUOTA_BYTES = 24 * MIB;
/**
 * The smaller burst ends at this share of the quota. Above it, the agents defragment whenever that frees enough space.
 */
const SMALL_BURST_SHARE = 0.72;
const WRITE_PAUSE_MS = 500;
const VALUE_BYTES = 8 * 1024;
const BACKUP_INTERVAL_MS = 30_000;
const POLL_MS = 500;
/** Every kind of event occurs within this many rounds. A run needs one for every ten minutes, even if that takes longer. */
const ROUNDS_FOR_ALL = 3;
/** A run with all kinds of events must write this many times the quota. */
const OVERRUN_MIN = 3;
const LOGGED = {
  defragmentations: "defragmented this member",
  "alarms disarmed": "disarmed the NOSPACE alarm",
  "backups saved": "saved a backup",
  "backups failed": "the backup failed",
} as const;

export class UpkeepSoak {
  readonly #lab: Lab;
  readonly #options: UpkeepOptions;
  readonly #fleet: Fleet;
  readonly #bucket: FailingBucket;
  readonly #group: ScalingGroup;
  readonly #recorder: WriteRecorder;
  #drills = 0;

  private constructor(lab: Lab, options: UpkeepOptions, fleet: Fleet, bucket: FailingBucket) {
    this.#lab = lab;
    this.#options = options;
    this.#fleet = fleet;
    this.#bucket = bucket;
    this.#group = new ScalingGroup(lab, fleet, { kind: options.kind });
    this.#recorder = new WriteRecorder(lab, fleet, console.log);
  }

  static async open(lab: Lab, options: UpkeepOptions): Promise<UpkeepSoak> {
    const fleet = await Fleet.open(lab, options.kind, 3, { hasNamespaces: true, allowsJobs: true });
    const bucket = await startFailingBucket(lab, options.weed, fleet.hub);
    fleet.image = {
      flags: [
        `--listen-status=0.0.0.0:${STATUS_PORT}`,
        `--backup-to=${bucket.location}`,
        `--backup-interval=${BACKUP_INTERVAL_MS}ms`,
        "--backup-keep=last=12,hourly=24",
      ],
      etcdFlags: [
        "--snapshot-count=1000",
        `--quota-backend-bytes=${QUOTA_BYTES}`,
        "--auto-compaction-retention=1m",
      ],
      env: bucket.env,
    };
    return new UpkeepSoak(lab, options, fleet, bucket);
  }

  /** @throws Error if the cluster needs help, loses a write, or has a backup that does not restore. */
  async run(): Promise<void> {
    const { minutes } = this.#options;
    await this.#group.start();
    await this.#recorder.startWriting(WRITE_PAUSE_MS, VALUE_BYTES);
    const startMs = Date.now();
    const roundsMin = Math.min(ROUNDS_FOR_ALL, Math.ceil(minutes / 10));
    const isOver = (round: number): boolean => round >= roundsMin && Date.now() - startMs >= minutes * 60_000;
    for (let round = 0; !isOver(round); round++)
      for (const event of this.#listEvents(round)) if (!isOver(round)) await this.#record(event);
    const elapsedMs = Date.now() - startMs;

    await this.#recorder.stopWriting();
    await this.#checkMembers();
    // Running machines would delete old backups between the listing and the drill.
    await this.#group.stop();
    const listed = await this.#drillAll();
    console.log(this.#summarize(elapsedMs, listed));
    if (this.#group.countLogged(LOGGED.defragmentations) === 0) throw new Error("no member was defragmented");
    if (roundsMin === ROUNDS_FOR_ALL && this.#writtenBytes < OVERRUN_MIN * QUOTA_BYTES)
      throw new Error(
        `the writes have not exceeded the quota ${OVERRUN_MIN} times; is this machine overloaded?`,
      );
  }

  get #writtenBytes(): number {
    return this.#recorder.writes.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Each event fails unless it has had its effect, such as an alarm or a failed backup. */
  #listEvents(round: number): readonly SoakEvent[] {
    const turn = this.#options.seed + round;
    const [flaw, image] = pick(this.#listBrokenImages(), turn);
    const fault = pick(BUCKET_FAULTS, turn);
    return [
      ["good refresh", () => this.#group.refresh()],
      [`image: ${flaw}`, () => this.#group.refreshAndRollBack(image)],
      [`bucket: ${fault}`, () => this.#breakBucket(fault)],
      round % 2 === 0 ? ["NOSPACE", () => this.#overflow()] : ["much free space", () => this.#inflate()],
      ["restore drill", () => this.#drill("latest")],
    ];
  }

  #listBrokenImages(): readonly (readonly [flaw: string, image: MachineImage])[] {
    const { kind, wrongVersion } = this.#options;
    const real = [kind.etcd, ...(kind.command ?? [])].join(" ");
    const script = `case "$*" in *--version*) exec ${real} --version;; esac; echo "panic: broken image"; exit 2`;
    const crashing = { ...writeStandIn(this.#lab, kind, "crashing-etcd", script), command: [] };
    const firewall = `nft 'table ip image { chain input { type filter hook input priority 0; iifname eth0 tcp dport 2380 drop; }; }'`;
    return [
      ["blocked port", { kind, setup: firewall }],
      ["wrong version", { kind: wrongVersion }],
      ["crashes", { kind: crashing }],
    ];
  }

  async #record([name, act]: SoakEvent): Promise<void> {
    await this.#recorder.record(name, async () => {
      await act();
      await this.#awaitWrite();
      return this.#group.hosts;
    });
  }

  async #breakBucket(fault: BucketFault): Promise<void> {
    const { proxy, setFault } = this.#bucket;
    const mark = proxy.mark();
    const failure = fault === "hangs" ? undefined : this.#watchLog(LOGGED["backups failed"]);
    await setFault(fault);
    await (failure?.() ?? waitUntil("a request hangs", () => proxy.output.includes("request hangs", mark)));
    await pause(BACKUP_INTERVAL_MS / 2);
    const success = this.#watchLog(LOGGED["backups saved"]);
    await setFault("none");
    await success();
  }

  async #overflow(): Promise<void> {
    const { alarms } = this.#recorder;
    const disarming = this.#watchLog(LOGGED["alarms disarmed"]);
    await this.#recorder.burstUntil(() =>
      waitUntil("NOSPACE is raised", () => this.#recorder.alarms > alarms),
    );
    await disarming();
  }

  async #inflate(): Promise<void> {
    const isLarge = async (): Promise<boolean> =>
      Math.min(...(await this.#readSizes())) >= SMALL_BURST_SHARE * QUOTA_BYTES;
    await this.#recorder.burstUntil(() => waitUntil("the database has grown", isLarge));
    const defragmentation = this.#watchLog(LOGGED.defragmentations);
    await defragmentation();
  }

  async #readSizes(): Promise<readonly number[]> {
    const output = await this.#fleet.etcdctl(this.#group.hosts, "endpoint", "status", "--write-out=json");
    return Array.from(output.matchAll(/"dbSize":(\d+)/g), ([, bytes]) => Number(bytes));
  }

  /** Returns a function that waits until a machine has logged `text` since this call. */
  #watchLog(text: string): () => Promise<void> {
    const before = this.#group.countLogged(text);
    return () => waitUntil(`a machine logs "${text}"`, () => this.#group.countLogged(text) > before);
  }

  #awaitWrite(): Promise<void> {
    const before = this.#recorder.writes.length;
    return waitUntil("a write is acknowledged", () => this.#recorder.writes.length > before);
  }

  async #checkMembers(): Promise<void> {
    const { writes } = this.#recorder;
    const last = writes.reduce((highest, { revision }) => Math.max(highest, revision), 0);
    for (const host of this.#group.hosts)
      checkContents(host.name, await this.#fleet.etcdctl(host, ...DUMP), writes, last);
    const check = async (): Promise<true> => {
      const { code, output } = await this.#fleet.operate("status");
      if (code !== 0) throw new Error(output);
      return true;
    };
    await eventually("quorate status finds the cluster healthy", check, POLL_MS, HEALING_MS);
  }

  /** Restores every listed backup in a drill, and returns their number. */
  async #drillAll(): Promise<number> {
    const listing = await this.#runOutside(["backup", "list", `--backup-from=${this.#bucket.location}`]);
    const times = listing.match(/^\d{4}-\S+Z/gm) ?? [];
    if (times.length === 0) throw new Error(`no backup is listed\n${listing}`);
    for (const time of times) {
      const opened = await this.#drill(time);
      if (opened !== time) throw new Error(`--restore ${time} has opened the backup of ${opened}`);
    }
    return times.length;
  }

  /** Restores one backup in a drill, and returns the time of the backup that was opened. */
  async #drill(time: string): Promise<string> {
    const { kind } = this.#options;
    const file = join(this.#lab.dir, "drill.json");
    const dump = [kind.etcdctl, ...DUMP].map((word) => `'${word}'`).join(" ");
    const output = await this.#runOutside([
      "up",
      `--restore=${time}`,
      `--backup-from=${this.#bucket.location}`,
      ...(kind.etcd === QUORATE ? [] : [`--etcd=${kind.etcd}`]),
      `--exec=${dump} > ${file} && echo "opened $QUORATEUP_BACKUP_TIME $QUORATEUP_BACKUP_REVISION"`,
    ]);
    const [, opened = "", revision] = /^opened (\S+) (\d+)$/m.exec(output) ?? [];
    if (revision === undefined) throw new Error(`the drill did not run its command\n${output}`);
    checkContents(
      `the backup of ${opened}`,
      readFileSync(file, "utf8"),
      this.#recorder.writes,
      Number(revision),
    );
    this.#drills++;
    return opened;
  }

  /** Runs `quorate` on the operator's machine. */
  #runOutside(args: readonly string[]): Promise<string> {
    const env = { ...PATIENT_VARIABLES, ...this.#bucket.env, QUORATE_JOIN_URL: this.#fleet.joinUrl };
    return this.#lab.ok(QUORATE, args, { place: this.#fleet.hub, env, patienceMs: HEALING_MS });
  }

  #summarize(elapsedMs: number, listed: number): string {
    const { events, writes, alarms } = this.#recorder;
    const rows = [...Map.groupBy(events, ({ name }) => name)].map(([name, all]) => [
      name,
      String(all.length),
      formatSeconds(Math.max(...all.map(({ gapMs }) => gapMs))),
    ]);
    const bytes = this.#writtenBytes;
    const counts = Object.entries(LOGGED).map(([name, text]) => `${name}: ${this.#group.countLogged(text)}`);
    return [
      "",
      ...alignColumns([["EVENT", "TIMES", "LONGEST WITHOUT WRITES"], ...rows]),
      "",
      `${writes.length} acknowledged writes in ${(elapsedMs / 60_000).toFixed(1)} minutes, and every member has all of them`,
      `${(bytes / MIB).toFixed(0)} MiB written, ${(bytes / QUOTA_BYTES).toFixed(1)} times the quota of ${QUOTA_BYTES / MIB} MiB`,
      [`NOSPACE alarms: ${alarms}`, ...counts].join(", "),
      `all ${listed} listed backups restore with their writes, and so did ${this.#drills - listed} during the run`,
    ].join("\n");
  }
}

async function waitUntil(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
  await eventually(what, async () => (await isTrue()) || undefined, POLL_MS, HEALING_MS);
}

function pick<T>(choices: readonly T[], turn: number): T {
  return choices[turn % choices.length] as T;
}
