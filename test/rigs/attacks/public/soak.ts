/** `npm run soak -- --of public`: an attacker attacks a public service, and its users must hardly notice. */

import { ok } from "node:assert/strict";
import { setTimeout as timer } from "node:timers/promises";
import { inspect } from "node:util";
import type { NetworkUse } from "#discovery-api/messages/admin-api.ts";
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import { UsageError } from "#lib/errors.ts";
import { type EtcdBinaries, etcd35, etcd36, etcd37, requireBoth } from "#test/support/lab/binaries.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { Lab } from "#test/support/lab/lab.ts";
import type { Machine } from "#test/support/lab/machine.ts";
import type { Program } from "#test/support/lab/program.ts";
import { computeMedian, summarizeLatency } from "#test/support/lab/rig/measure.ts";
import { runInLab } from "#test/support/lab/rig/run.ts";
import { formatSeconds, pause, startEvery } from "#test/support/lab/rig/time.ts";
import type { DelayLimits } from "../attack.ts";
import { AttackRunner, listDelays } from "../runner.ts";
import { isAttackerNetwork, SERVICE_FILES_MAX } from "./addresses.ts";
import { BURSTS, type Burst } from "./bursts.ts";
import { openSite, type Site, type SiteOptions } from "./site.ts";
import { type Bootstrap, Users } from "./users.ts";

const V3_ETCD = etcd37.type === "found" ? etcd37 : etcd36;
const BOOT_INTERVAL_MS = 10_000;
const BURST_BOOT_INTERVAL_MS = 5000;
/** A slowed service runs for the first part of each period, as under a cgroup's CPU quota. */
const SLOWED = { runningMs: 33, stoppedMs: 67 };
/** The name with which `--only` selects the mix of tactics. */
const TACTICS = "tactics";
/** The service's log line for a user's network that has lost a connection to the memory budget. */
const USER_EVICTED = /^(?=.*is being limited)(?=.*--memory-limit).*"remote-addr":"10\.0\..*$/m;
/**
 * Replacements are spaced out, because a network that keeps the service busy loses its priority over the attacker's
 * networks.
 */
const REPLACEMENT_INTERVAL_MS = 30_000;
/** The control's users start this much later, so that their work falls between that of the other users. */
const CONTROL_OFFSET_MS = 15_000;
const QUIET_MS_MAX = 60_000;
/** Enough for the service to notice that the attacker's connections have closed. */
const SETTLE_MS = 5000;
/** Longer than a front end needs to notice an outage, after which it rejects requests at once. */
const FROZEN_MS = 10_000;
/** How much longer than its base line a boot or a replacement may take. */
const LIMITS: DelayLimits = { medianRatio: 1, extraMedianMs: 2000, extraWorstMs: 2000 };
/**
 * The largest part of the attacker's storage that may be left after the purge. A purge by size spares those of its
 * networks that hold as little as a real user.
 */
const LEFT_PART_MAX = 0.05;

/** The milliseconds that each boot and replacement took, by its kind. */
type Times = Map<string, number[]>;

interface SoakOptions extends SiteOptions {
  readonly minutes: number;
  /** Also times the users of a second service, which shares the machine but is not attacked. */
  readonly control: boolean;
  /** Runs only the bursts whose names contain this text, or only the mix of tactics. Empty runs everything. */
  readonly only: string;
}

/** What the users of all attacked services have seen. */
interface Results {
  failures: number;
  failedBoots: number;
  /** The milliseconds of each boot that succeeded during an attack. */
  readonly bootTimes: number[];
}

/** Returns whether the run has passed. */
export function soakPublic(options: SoakOptions): Promise<boolean> {
  const needs = requireBoth(etcd35, fleetsNeed);
  if (needs.type === "missing") throw new UsageError(needs.reason);
  const [etcd] = needs.value;
  if (options.only !== TACTICS && selectBursts(options.only).length === 0)
    throw new UsageError(`--only ${options.only} is neither "${TACTICS}" nor part of a burst's name`);
  return runInLab({}, async (lab) => {
    const soak = new PublicSoak(lab, await openSite(lab, etcd, options), etcd, {
      failures: 0,
      failedBoots: 0,
      bootTimes: [],
    });
    await soak.run(options, options.control ? await openControl(lab, etcd, options) : undefined);
    console.log("Passed.");
  });
}

function selectBursts(only: string): [name: string, burst: Burst][] {
  return Object.entries(BURSTS).filter(([name]) => name.includes(only));
}

/** Starts the control service, and returns its users. It has a lab of its own, because it uses the same names. */
async function openControl(parent: Lab, etcd: EtcdBinaries, options: SiteOptions): Promise<Users> {
  const lab = new Lab();
  parent.onClose(() => lab.close());
  return new Users(lab, (await openSite(lab, etcd, options)).hub, etcd);
}

class PublicSoak {
  readonly #lab: Lab;
  readonly #site: Site;
  readonly #users: Users;
  readonly #bootstraps: readonly [Bootstrap, ...Bootstrap[]];
  readonly #etcd: EtcdBinaries;
  readonly #results: Results;
  #peakStorageBytes = 0;
  #guardResets = 0;
  /** How much of the service's log has been searched for resets. */
  #checkedOutput = 0;

  constructor(lab: Lab, site: Site, etcd: EtcdBinaries, results: Results) {
    this.#etcd = etcd;
    this.#results = results;
    this.#lab = lab;
    this.#site = site;
    this.#users = new Users(lab, site.hub, etcd);
    const v2 = { protocol: "v2", etcd } as const;
    this.#bootstraps = V3_ETCD.type === "found" ? [v2, { protocol: "v3", etcd: V3_ETCD.value }] : [v2];
  }

  /** @throws Error if a check has failed. */
  async run(options: SoakOptions, control: Users | undefined): Promise<void> {
    const { store, storageLimit, memoryLimit, heapLimit, networks, only } = options;
    const memory = memoryLimit === 0 ? "no memory limit" : `a memory limit of ${memoryLimit} MiB`;
    const heap = heapLimit === 0 ? "Node's default heap" : `a heap of ${heapLimit} MiB`;
    console.log(
      `The service has --store ${store}, --storage-limit ${storageLimit}, ${memory}, ${heap} and ${SERVICE_FILES_MAX} open files.`,
    );
    console.log(`The attacker has ${networks === "1" ? "one network" : `${networks} networks and a /48`}.`);
    if (V3_ETCD.type === "missing") console.log(`No member uses v3 discovery, because ${V3_ETCD.reason}.`);
    const bursts = selectBursts(only);
    for (const [name, burst] of bursts.filter(([, { needsOwnService }]) => needsOwnService))
      await this.#runBurstOnOwnService(name, burst);
    const sharedBursts = bursts.filter(([, { needsOwnService }]) => !needsOwnService);
    if (only === "" || only === TACTICS) await this.#runTactics(options, sharedBursts, control);
    else await this.#runBursts(sharedBursts);

    const { failures, failedBoots, bootTimes } = this.#results;
    const times = bootTimes.length === 0 ? "" : `: ${describeTimes(bootTimes)}`;
    console.log(
      `Under attack, ${bootTimes.length} of ${bootTimes.length + failedBoots} clusters booted${times}.`,
    );
    if (failures > 0) throw new Error(`${failures} of the checks above have failed`);
  }

  get #hasOneNetwork(): boolean {
    return this.#site.networks === "1";
  }

  /** Measures a quiet phase, sends the bursts and then the mix of tactics, and cleans up. */
  async #runTactics(
    { minutes, tokenMinutes }: SoakOptions,
    bursts: readonly [string, Burst][],
    control: Users | undefined,
  ): Promise<void> {
    for (const users of [this.#users, control]) {
      await users?.foundSignedCluster();
      // etcd rejects member changes in a cluster's first seconds, which would inflate the base line.
      await users?.replaceMember();
    }
    console.log("The quiet phase has begun.");
    const quiet = await this.#useService(this.#users, Math.min(QUIET_MS_MAX, minutes * 30_000), false);

    const { service } = this.#site;
    await this.#runBursts(bursts);
    const earlierEvictions = await this.#site.readMetric("quorate_memory_evictions_total");
    console.log(`Before the attack: ${this.#site.describeResources()}`);
    let peakBytes = 0;
    // The attacker's own tokens expire too, and it only creates them when it begins.
    for (let leftMinutes = minutes; leftMinutes > 0 && service.running; leftMinutes -= tokenMinutes) {
      const wave = await this.#runWave(Math.min(leftMinutes, tokenMinutes) * 60_000, control);
      this.#compare(quiet, ...wave.attacked);
      peakBytes = Math.max(peakBytes, wave.peakBytes);
    }

    await this.#describeMemory(peakBytes, earlierEvictions);
    if (service.running) {
      await this.#describeService();
      await this.#cleanUp();
    }
  }

  /** Sends the whole mix of tactics beside the users, and shows what the service holds during and after that. */
  async #runWave(durationMs: number, control: Users | undefined) {
    const { attackerMachine, service } = this.#site;
    const printResources = (moment: string): void => {
      if (service.running) console.log(`${moment}: ${this.#site.describeResources()}`);
    };
    const bystander = await this.#users.startBystander();
    const runner = new AttackRunner(this.#lab, attackerMachine);
    const wave = await runner.run("tactics", [service], async () => {
      console.log("The attack has begun.");
      const times = await Promise.all([
        this.#useService(this.#users, durationMs, true),
        control && pause(CONTROL_OFFSET_MS).then(() => this.#useService(control, durationMs, false)),
      ]);
      printResources("Under attack");
      return times;
    });
    await runner.close();
    console.log(`${wave.report}\nIt used ${Math.round(100 * wave.cpuShare)} % of a core.`);
    await pause(SETTLE_MS);
    printResources("After the attack");
    await this.#checkResets(bystander);
    return wave;
  }

  /** Records a failure. The run continues, so that it shows all of them. */
  #fail(failure: string): void {
    this.#results.failures++;
    console.log(`FAILED: ${failure}`);
  }

  /** One network must not harm the users. Many networks may, as long as the service survives, so that is only reported. */
  #reportHarm(harm: string): void {
    if (this.#hasOneNetwork) this.#fail(harm);
    else console.log(`TOLERATED: ${harm}`);
  }

  /** Boots a cluster during an attack, and records the result. */
  async #bootUnderAttack(bootstrap: Bootstrap, machine?: Machine): Promise<number> {
    try {
      const tookMs = await this.#users.boot(bootstrap, { machine });
      this.#results.bootTimes.push(tookMs);
      return tookMs;
    } catch (error) {
      this.#results.failedBoots++;
      throw error;
    }
  }

  /** Looks for users' connections that the service has reset, and stops the bystander. */
  async #checkResets(bystander: Program | undefined): Promise<void> {
    const { service } = this.#site;
    const wasReset = bystander?.running === false;
    await bystander?.stop("SIGKILL");
    if (!service.running) return;
    if (wasReset) this.#reportHarm(`a bystander lost its long poll: ${bystander.output.trim()}`);
    const eviction = USER_EVICTED.exec(service.output.slice(this.#checkedOutput))?.[0];
    this.#checkedOutput = service.mark();
    if (eviction !== undefined) this.#reportHarm(`the memory budget reset a user's connection: ${eviction}`);
    const guardResets = await this.#site.readMetric("quorate_memory_guard_resets_total");
    if (guardResets > this.#guardResets)
      this.#reportHarm(`the memory guard had to act ${guardResets - this.#guardResets} times`);
    this.#guardResets = guardResets;
  }

  async #runBursts(bursts: readonly [string, Burst][]): Promise<void> {
    const { service } = this.#site;
    for (const [name, burst] of bursts) {
      await this.#runBurst(name, burst);
      ok(service.running, "the service has ended");
    }
  }

  /** The service has a lab of its own, because it uses the same names. */
  async #runBurstOnOwnService(name: string, burst: Burst): Promise<void> {
    const lab = new Lab();
    let closed: Promise<void> | undefined;
    const close = (): Promise<void> => (closed ??= lab.close());
    this.#lab.onClose(close);
    const site = await openSite(lab, this.#etcd, { ...this.#site, storageLimit: undefined });
    await new PublicSoak(lab, site, this.#etcd, this.#results).#runBurst(name, burst);
    await close();
  }

  /**
   * Boots a cluster with each protocol as soon as a burst strikes, from networks that have no credit left. If the burst
   * lasts, more clusters follow from new networks.
   */
  async #runBurst(name: string, { freezesStore, slowsService, seconds = 0 }: Burst): Promise<void> {
    const { attackerMachine, service, memoryLimit } = this.#site;
    const machines = await Promise.all(this.#bootstraps.map(() => this.#users.plugInMachine()));
    await this.#users.spendCredit(machines);
    const boot = async (bootstrap: Bootstrap, machine?: Machine): Promise<void> => {
      try {
        const tookMs = await this.#bootUnderAttack(bootstrap, machine);
        console.log(`  the ${bootstrap.protocol} boot took ${formatSeconds(tookMs)}`);
      } catch (error) {
        this.#reportHarm(`the ${bootstrap.protocol} boot: ${inspect(error)}`);
      }
    };
    const bootRound = (round: number): Promise<unknown> =>
      round === 0
        ? Promise.all(this.#bootstraps.map((bootstrap, at) => boot(bootstrap, machines[at])))
        : boot(this.#getBootstrap(round));
    // An outage of the store ends long polls, whatever the attacker does.
    const bystander = freezesStore ? undefined : await this.#users.startBystander();
    console.log(`The attacker sends ${name}.`);
    const runner = new AttackRunner(this.#lab, attackerMachine);
    const { attacked, peakBytes, report } = await runner.run({ burst: name }, [service], async () => {
      if (freezesStore) await this.#freezeStore();
      const start = { ms: performance.now(), bytes: this.#site.readWrittenBytes() };
      const end = Promise.race([timer(seconds * 1000, undefined, { ref: false }), service.exited]);
      const booting = startEvery(BURST_BOOT_INTERVAL_MS, end, bootRound);
      const [socketBytes] = await Promise.all([
        this.#site.readSocketBytes(),
        booting,
        slowsService && this.#slowService(booting),
      ]);
      const writtenBytes = Math.max(0, this.#site.readWrittenBytes() - start.bytes);
      return { socketBytes, writeRate: Math.round((1000 * writtenBytes) / (performance.now() - start.ms)) };
    });
    await runner.close();
    const { socketBytes, writeRate } = attacked;
    console.log(
      `  ${formatBinarySize(peakBytes)} resident at most, ${formatBinarySize(socketBytes)} in sockets, and ${formatBinarySize(writeRate)}/s to the disk; ${report}`,
    );
    await this.#checkResets(bystander);
    if (!service.running) this.#failForEnd();
    else if (memoryLimit > 0 && peakBytes + socketBytes > memoryLimit * 1024 * 1024)
      this.#fail("together with its sockets, the service exceeded its memory limit");
  }

  #failForEnd(): void {
    this.#fail(
      this.#site.wasKilled()
        ? "the service ran out of memory"
        : `the service has ended\n${this.#site.service.tail()}`,
    );
  }

  #getBootstrap(round: number): Bootstrap {
    return this.#bootstraps[round % this.#bootstraps.length] ?? this.#bootstraps[0];
  }

  /** Signals need no CPU controller, which a container often lacks. */
  async #slowService(until: Promise<unknown>): Promise<void> {
    const { service } = this.#site;
    const ended = new AbortController();
    void until.finally(() => ended.abort());
    while (!ended.signal.aborted) {
      service.kill("SIGSTOP");
      await pause(SLOWED.stoppedMs);
      service.kill("SIGCONT");
      await pause(SLOWED.runningMs);
    }
  }

  async #freezeStore(): Promise<void> {
    const { etcdStore, service } = this.#site;
    etcdStore?.kill("SIGSTOP");
    await pause(FROZEN_MS);
    etcdStore?.kill("SIGCONT");
    if (service.running) await eventually("the service is ready again", () => this.#site.get("/readyz"));
  }

  /** Boots clusters and replaces members, each at its own interval. */
  async #useService(users: Users, durationMs: number, isAttacked: boolean): Promise<Times> {
    const isControl = users !== this.#users;
    const times: Times = new Map();
    const startMs = performance.now();
    const getElapsedMs = (): number => performance.now() - startMs;
    const measure = async (kind: string, act: () => Promise<number>): Promise<boolean> => {
      const name = `the ${isControl ? "control's " : ""}${kind} at ${(getElapsedMs() / 1000).toFixed(0)} s`;
      try {
        const tookMs = await act();
        times.set(kind, [...(times.get(kind) ?? []), tookMs]);
        console.log(`  ${name} took ${formatSeconds(tookMs)}`);
        return true;
      } catch (error) {
        if (isAttacked) this.#reportHarm(`${name}: ${inspect(error)}`);
        else this.#fail(`${name}: ${inspect(error)}`);
        return false;
      }
    };
    const keepReplacing = async (): Promise<void> => {
      for (let dueMs = 0; dueMs < durationMs; dueMs += REPLACEMENT_INTERVAL_MS) {
        await pause(Math.max(0, dueMs - getElapsedMs()));
        if (!(await measure("replacement", () => users.replaceMember()))) return;
      }
    };
    // The timer must not keep this process alive after the service has ended.
    const end = Promise.race([timer(durationMs, undefined, { ref: false }), this.#site.service.exited]);
    const booting = startEvery<unknown>(BOOT_INTERVAL_MS, end, (round) => {
      const bootstrap = this.#getBootstrap(round);
      const boot = measure(`${bootstrap.protocol} boot`, () =>
        isAttacked ? this.#bootUnderAttack(bootstrap) : users.boot(bootstrap),
      );
      return isControl
        ? boot
        : Promise.all([boot, pause(BOOT_INTERVAL_MS).then(() => this.#sampleStorage())]);
    });
    await Promise.all([keepReplacing(), booting]);
    return times;
  }

  async #sampleStorage(): Promise<void> {
    if (!this.#site.service.running) return;
    try {
      const use = await this.#site.readStorage();
      this.#peakStorageBytes = Math.max(this.#peakStorageBytes, use.limit_bytes - use.free_bytes);
    } catch (error) {
      this.#reportHarm(`the operator cannot see the storage: ${String(error)}`);
    }
  }

  /**
   * On a small machine, the attack also takes CPU time from the members. The control suffers from that too, so if there
   * is one, its median and its worst time are the base lines. Otherwise the quiet phase's median is.
   */
  #compare(quiet: Times, attacked: Times, controlled: Times | undefined): void {
    for (const [kind, times] of attacked) {
      const quietMs = computeMedian(quiet.get(kind) ?? []);
      console.log(`${kind}: quiet median ${formatSeconds(quietMs)}; under attack ${describeTimes(times)}`);
      const controlTimes = controlled?.get(kind);
      if (controlTimes !== undefined) console.log(`${kind} at the control: ${describeTimes(controlTimes)}`);
      const base = summarizeLatency(controlTimes ?? [quietMs]);
      for (const figure of listDelays(base, summarizeLatency(times), LIMITS))
        this.#reportHarm(
          `${kind}: the ${figure} time is too far above its base line of ${formatSeconds(base[`${figure}Ms`])}`,
        );
    }
  }

  /** The cgroup's own peak would say nothing, because it includes the page cache, which the kernel can reclaim. */
  async #describeMemory(peakBytes: number, earlierEvictions: number): Promise<void> {
    const { service, memoryLimit } = this.#site;
    const isKilled = this.#site.wasKilled();
    console.log(
      `The service's resident memory peaked at ${formatBinarySize(peakBytes)}, and the kernel ${isKilled ? "killed" : "did not kill"} it.`,
    );
    if (!service.running) {
      this.#failForEnd();
      return;
    }
    const evictions = (await this.#site.readMetric("quorate_memory_evictions_total")) - earlierEvictions;
    console.log(`It closed ${evictions} connections to stay within its memory budget.`);
    if (this.#guardResets === 0) console.log("The memory guard never had to act.");
    // The limits for each network are meant to keep a single one from filling the budget, or the registry.
    if (evictions === 0 && memoryLimit > 0 && !this.#hasOneNetwork)
      this.#fail("the attack did not fill the memory budget; lower --memory-limit");
  }

  async #describeService(): Promise<void> {
    const { output } = this.#site.service;
    const evictions = await this.#site.readMetric("quorate_storage_evictions_total");
    console.log(
      `The service used up to ${formatBinarySize(this.#peakStorageBytes)} of storage, evicted ${evictions} times and logged ${formatBinarySize(output.length)}.`,
    );
    if (evictions === 0 && !this.#hasOneNetwork)
      this.#fail("the attack did not fill the registry; lower --storage-limit");
  }

  /** Follows "Clean up after an attack" in docs/reference/limits.md, for attackers that stay below the limits. */
  async #cleanUp(): Promise<void> {
    const unusedUrl = await this.#users.createToken();
    const { networks } = await this.#site.readStorage();
    const realBytes = networks.filter(({ network }) => !isAttackerNetwork(network)).map(({ bytes }) => bytes);
    ok(realBytes.length > 0, "the users' networks are not listed");
    const sizeKib = Math.ceil((1.5 * Math.max(...realBytes)) / 1024);
    const purge = `token purge --larger-than ${sizeKib} --include-protected --yes`;
    const output = await this.#site.operate(...purge.split(" "));
    console.log(`quorate ${purge}\n  ${output.split("\n").at(-1)}`);
    await this.#users.checkTokens(this.#site.tokenMinutes * 60_000);
    await Promise.all([
      this.#users.boot(this.#bootstraps[0], { url: unusedUrl }),
      this.#users.replaceMember(),
    ]);
    console.log("The users' tokens and the signed cluster still work.");

    const beforeBytes = sumAttackerBytes(networks);
    const leftBytes = sumAttackerBytes((await this.#site.readStorage()).networks);
    const result = `The attacker held ${formatBinarySize(beforeBytes)}, and now holds ${formatBinarySize(leftBytes)}.`;
    ok(leftBytes <= LEFT_PART_MAX * beforeBytes, result);
    console.log(result);
  }
}

function describeTimes(all: readonly number[]): string {
  return `median ${formatSeconds(computeMedian(all))} and worst ${formatSeconds(Math.max(...all))} of ${all.length}`;
}

function sumAttackerBytes(networks: readonly NetworkUse[]): number {
  return networks.reduce((sum, { network, bytes }) => sum + (isAttackerNetwork(network) ? bytes : 0), 0);
}
