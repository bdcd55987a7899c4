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
import { computeMedian, summarizeLatency } from "#test/support/lab/rig/measure.ts";
import { runInLab } from "#test/support/lab/rig/run.ts";
import { formatSeconds, pause, startEvery } from "#test/support/lab/rig/time.ts";
import type { DelayLimits } from "../attack.ts";
import { AttackRunner, listDelays } from "../runner.ts";
import { isAttackerNetwork, SERVICE_FILES_MAX } from "./addresses.ts";
import { BURSTS } from "./bursts.ts";
import { openSite, type Site, type SiteOptions } from "./site.ts";
import { type Bootstrap, Users } from "./users.ts";

const V3_ETCD = etcd37.type === "found" ? etcd37 : etcd36;
const BOOT_INTERVAL_MS = 10_000;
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
}

/** Returns whether the run has passed. */
export function soakPublic(options: SoakOptions): Promise<boolean> {
  const needs = requireBoth(etcd35, fleetsNeed);
  if (needs.type === "missing") throw new UsageError(needs.reason);
  const [etcd] = needs.value;
  return runInLab({}, async (lab) => {
    const soak = new PublicSoak(lab, await openSite(lab, etcd, options), etcd);
    await soak.run(options, options.control ? await openControl(lab, etcd, options) : undefined);
    console.log("Passed.");
  });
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
  #peakStorageBytes = 0;
  #failures = 0;

  constructor(lab: Lab, site: Site, etcd: EtcdBinaries) {
    this.#lab = lab;
    this.#site = site;
    this.#users = new Users(lab, site.hub, etcd);
    const v2 = { protocol: "v2", etcd } as const;
    this.#bootstraps = V3_ETCD.type === "found" ? [v2, { protocol: "v3", etcd: V3_ETCD.value }] : [v2];
  }

  /** @throws Error if a check has failed. */
  async run(
    { minutes, tokenMinutes, store, storageLimit, memoryLimit }: SoakOptions,
    control: Users | undefined,
  ): Promise<void> {
    const memory = memoryLimit === 0 ? "no memory limit" : `a memory limit of ${memoryLimit} MiB`;
    console.log(
      `The service has --store ${store}, --storage-limit ${storageLimit}, ${memory} and ${SERVICE_FILES_MAX} open files.`,
    );
    if (V3_ETCD.type === "missing") console.log(`No member uses v3 discovery, because ${V3_ETCD.reason}.`);
    for (const users of [this.#users, control]) {
      await users?.foundSignedCluster();
      // etcd rejects member changes in a cluster's first seconds, which would inflate the base line.
      await users?.replaceMember();
    }
    console.log("The quiet phase has begun.");
    const quiet = await this.#useService(this.#users, Math.min(QUIET_MS_MAX, minutes * 30_000));

    const { service } = this.#site;
    for (const [name, { freezesStore = false }] of Object.entries(BURSTS))
      await this.#runBurst(name, freezesStore);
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
    if (this.#failures > 0) throw new Error(`${this.#failures} of the checks above have failed`);
  }

  /** Sends the whole mix of tactics beside the users, and shows what the service holds during and after that. */
  async #runWave(durationMs: number, control: Users | undefined) {
    const { attackerMachine, service } = this.#site;
    const printResources = (moment: string): void => {
      if (service.running) console.log(`${moment}: ${this.#site.describeResources()}`);
    };
    const runner = new AttackRunner(this.#lab, attackerMachine);
    const wave = await runner.run("tactics", [service], async () => {
      console.log("The attack has begun.");
      const times = await Promise.all([
        this.#useService(this.#users, durationMs),
        control && pause(CONTROL_OFFSET_MS).then(() => this.#useService(control, durationMs)),
      ]);
      printResources("Under attack");
      return times;
    });
    await runner.close();
    console.log(`${wave.report}\nIt used ${Math.round(100 * wave.cpuShare)} % of a core.`);
    await pause(SETTLE_MS);
    printResources("After the attack");
    return wave;
  }

  /** Records a failure. The run continues, so that it shows all of them. */
  #fail(failure: string): void {
    this.#failures++;
    console.log(`FAILED: ${failure}`);
  }

  /** Boots a cluster with each protocol as soon as a burst strikes, from networks that have no credit left. */
  async #runBurst(name: string, freezesStore: boolean): Promise<void> {
    const { attackerMachine, service, memoryLimit } = this.#site;
    const machines = await Promise.all(this.#bootstraps.map(() => this.#users.plugInMachine()));
    await this.#users.spendCredit(machines);
    const boot = async (bootstrap: Bootstrap, at: number): Promise<void> => {
      try {
        const tookMs = await this.#users.boot(bootstrap, { machine: machines[at] });
        console.log(`  the ${bootstrap.protocol} boot took ${formatSeconds(tookMs)}`);
      } catch (error) {
        this.#fail(`the ${bootstrap.protocol} boot: ${inspect(error)}`);
      }
    };
    console.log(`The attacker sends ${name}.`);
    const runner = new AttackRunner(this.#lab, attackerMachine);
    const { attacked, peakBytes, report } = await runner.run({ burst: name }, [service], async () => {
      if (freezesStore) await this.#freezeStore();
      return Promise.all([this.#site.readSocketBytes(), ...this.#bootstraps.map(boot)]);
    });
    await runner.close();
    const [socketBytes] = attacked;
    console.log(
      `  ${formatBinarySize(peakBytes)} resident at most, and ${formatBinarySize(socketBytes)} in sockets; ${report}`,
    );
    ok(service.running, `the service has ended\n${service.tail()}`);
    if (memoryLimit > 0 && peakBytes + socketBytes > memoryLimit * 1024 * 1024)
      this.#fail("together with its sockets, the service exceeded its memory limit");
  }

  async #freezeStore(): Promise<void> {
    const { etcdStore, service } = this.#site;
    etcdStore?.kill("SIGSTOP");
    await pause(FROZEN_MS);
    etcdStore?.kill("SIGCONT");
    if (service.running) await eventually("the service is ready again", () => this.#site.get("/readyz"));
  }

  /** Boots clusters and replaces members, each at its own interval. */
  async #useService(users: Users, durationMs: number): Promise<Times> {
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
        this.#fail(`${name}: ${inspect(error)}`);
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
      const bootstrap = this.#bootstraps[round % this.#bootstraps.length] ?? this.#bootstraps[0];
      const boot = measure(`${bootstrap.protocol} boot`, () => users.boot(bootstrap));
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
      this.#fail(`the operator cannot see the storage: ${String(error)}`);
    }
  }

  /**
   * On a small machine, the attack also takes CPU time from the members. The control suffers from that too, so if there
   * is one, its median and its worst time are the base lines. Otherwise the quiet phase's median is.
   */
  #compare(quiet: Times, attacked: Times, controlled: Times | undefined): void {
    const describe = (all: readonly number[]): string =>
      `median ${formatSeconds(computeMedian(all))} and worst ${formatSeconds(Math.max(...all))} of ${all.length}`;
    for (const [kind, times] of attacked) {
      const quietMs = computeMedian(quiet.get(kind) ?? []);
      console.log(`${kind}: quiet median ${formatSeconds(quietMs)}; under attack ${describe(times)}`);
      const controlTimes = controlled?.get(kind);
      if (controlTimes !== undefined) console.log(`${kind} at the control: ${describe(controlTimes)}`);
      const base = summarizeLatency(controlTimes ?? [quietMs]);
      for (const figure of listDelays(base, summarizeLatency(times), LIMITS))
        this.#fail(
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
      this.#fail(isKilled ? "the service ran out of memory" : `the service has ended\n${service.tail()}`);
      return;
    }
    const evictions = (await this.#site.readMetric("quorate_memory_evictions_total")) - earlierEvictions;
    console.log(`It closed ${evictions} connections to stay within its memory budget.`);
    const guardResets = await this.#site.readMetric("quorate_memory_guard_resets_total");
    if (guardResets > 0) this.#fail(`the memory guard had to act ${guardResets} times`);
    else console.log("The memory guard never had to act.");
    if (evictions === 0 && memoryLimit > 0)
      this.#fail("the attack did not fill the memory budget; lower --memory-limit");
  }

  async #describeService(): Promise<void> {
    const { output } = this.#site.service;
    const evictions = await this.#site.readMetric("quorate_storage_evictions_total");
    console.log(
      `The service used up to ${formatBinarySize(this.#peakStorageBytes)} of storage, evicted ${evictions} times and logged ${formatBinarySize(output.length)}.`,
    );
    if (evictions === 0) this.#fail("the attack did not fill the registry; lower --storage-limit");
  }

  /** Follows "Clean up after an attack" in docs/reference/public.md, for attackers that stay below the limits. */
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

function sumAttackerBytes(networks: readonly NetworkUse[]): number {
  return networks.reduce((sum, { network, bytes }) => sum + (isAttackerNetwork(network) ? bytes : 0), 0);
}
