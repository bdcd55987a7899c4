/** `npm run soak -- --of public`: an attacker attacks a public service, and its users must hardly notice. */
import { ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { must } from "#lib/assert.ts";
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import { UsageError } from "#lib/errors.ts";
import { type EtcdBinaries, etcd35, etcd36, requireBoth } from "#test/support/lab/binaries.ts";
import { fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { Lab } from "#test/support/lab/lab.ts";
import type { NetworkUse } from "#wire/discovery/admin-api.ts";
import { isAttackerNetwork, SERVICE_FILES_MAX } from "./addresses.ts";
import { openSite, type Site, type SiteOptions } from "./site.ts";
import { type Bootstrap, Users } from "./users.ts";

const BOOT_INTERVAL_MS = 10_000;
/**
 * Replacements are spaced out, because a network that keeps the service busy loses its priority over the attacker's
 * networks.
 */
const REPLACEMENT_INTERVAL_MS = 30_000;
/** The control's users start this much later, so that their work falls between that of the other users. */
const CONTROL_OFFSET_MS = 15_000;
/** The peak is read this often, because it vanishes with a process that is killed. */
const MEMORY_SAMPLE_MS = 250;
const QUIET_MS_MAX = 60_000;
/** How much longer than its base line a boot or a replacement may take. */
const DELAY_MS_MAX = 2000;
/**
 * The largest part of the attacker's storage that may be left after the purge. A purge by size spares those of its
 * networks that hold as little as a real user.
 */
const LEFT_PART_MAX = 0.05;

type Print = (line: string) => void;
/** The milliseconds that each boot and replacement took, by its kind. */
type Times = Map<string, number[]>;

interface SoakOptions extends SiteOptions {
  readonly minutes: number;
  /** Also times the users of a second service, which shares the machine but is not attacked. */
  readonly control: boolean;
}

/** Runs the soak, and returns the exit code. */
export async function soakPublic(options: SoakOptions, logs: string, print: Print): Promise<number> {
  const needs = requireBoth(etcd35, fleetsNeed);
  if (needs.type === "missing") throw new UsageError(needs.reason);
  const [etcd] = needs.value;
  const lab = new Lab();
  const failures: string[] = [];
  const fail = (failure: string): void => {
    failures.push(failure);
    print(`FAILED: ${failure}`);
  };
  try {
    const soak = new PublicSoak(lab, await openSite(lab, etcd, options), etcd, print, fail);
    await soak.run(options, options.control ? await openControl(lab, etcd, options) : undefined);
  } catch (error) {
    fail(inspect(error));
  } finally {
    if (failures.length > 0) lab.saveOutputs(logs);
    await lab.close();
  }
  print(failures.length === 0 ? "Passed." : `${failures.length} failures; whole logs: ${logs}`);
  return failures.length === 0 ? 0 : 1;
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
  readonly #print: Print;
  /** Records a failure. The run continues, so that it shows all of them. */
  readonly #fail: Print;
  #peakStorageBytes = 0;
  #peakMemoryBytes = 0;

  constructor(lab: Lab, site: Site, etcd: EtcdBinaries, print: Print, fail: Print) {
    this.#lab = lab;
    this.#site = site;
    this.#users = new Users(lab, site.hub, etcd);
    const v2 = { protocol: "v2", etcd } as const;
    this.#bootstraps = etcd36.type === "found" ? [v2, { protocol: "v3", etcd: etcd36.value }] : [v2];
    this.#print = print;
    this.#fail = fail;
  }

  async run(
    { minutes, store, storageLimit, memoryLimit }: SoakOptions,
    control: Users | undefined,
  ): Promise<void> {
    const memory = memoryLimit === 0 ? "no memory limit" : `a memory limit of ${memoryLimit} MiB`;
    this.#print(
      `The service has --store ${store}, --storage-limit ${storageLimit}, ${memory} and ${SERVICE_FILES_MAX} open files.`,
    );
    if (etcd36.type === "missing") this.#print(`No member uses v3 discovery, because ${etcd36.reason}.`);
    for (const users of [this.#users, control]) {
      await users?.foundSignedCluster();
      // etcd rejects member changes in a cluster's first seconds, which would inflate the base line.
      await users?.replaceMember();
    }
    this.#print("The quiet phase has begun.");
    const quiet = await this.#useService(this.#users, Math.min(QUIET_MS_MAX, minutes * 30_000));

    const program = [join(import.meta.dirname, "send-tactics.ts")];
    const attacker = this.#lab.start("attacker", process.execPath, program, {
      place: this.#site.attackerMachine,
    });
    this.#print((await attacker.waitForOutput(/The attack has begun\./))[0]);
    const mark = attacker.mark();
    const sampler = setInterval(() => this.#sampleMemory(), MEMORY_SAMPLE_MS).unref();
    const [attacked, controlled] = await Promise.all([
      this.#useService(this.#users, minutes * 60_000),
      control && sleep(CONTROL_OFFSET_MS).then(() => this.#useService(control, minutes * 60_000)),
    ]);
    const { code } = await attacker.stop();
    clearInterval(sampler);
    this.#print(attacker.output.slice(mark).trimEnd());
    if (code !== 0) this.#fail("the attacker did not last until the end");

    this.#compare(quiet, attacked, controlled);
    await this.#describeMemory();
    if (!this.#site.service.running) return;
    await this.#describeService();
    await this.#cleanUp();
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
        this.#print(`  ${name} took ${formatSeconds(tookMs)}`);
        return true;
      } catch (error) {
        this.#fail(`${name}: ${inspect(error)}`);
        return false;
      }
    };
    const keepReplacing = async (): Promise<void> => {
      for (let dueMs = 0; dueMs < durationMs; dueMs += REPLACEMENT_INTERVAL_MS) {
        await sleep(Math.max(0, dueMs - getElapsedMs()));
        if (!(await measure("replacement", () => users.replaceMember()))) return;
      }
    };
    const tasks: Promise<unknown>[] = [keepReplacing()];
    for (let round = 0; round * BOOT_INTERVAL_MS < durationMs; round++) {
      const bootstrap = this.#bootstraps[round % this.#bootstraps.length] ?? this.#bootstraps[0];
      tasks.push(measure(`${bootstrap.protocol} boot`, () => users.boot(bootstrap)));
      await sleep(BOOT_INTERVAL_MS);
      if (!this.#site.service.running) break;
      if (!isControl) tasks.push(this.#sampleStorage());
    }
    await Promise.all(tasks);
    return times;
  }

  async #sampleStorage(): Promise<void> {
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
    const summarize = (all: readonly number[]) => ({ median: getMedian(all), worst: Math.max(...all) });
    const describe = (all: readonly number[]): string =>
      `median ${formatSeconds(getMedian(all))} and worst ${formatSeconds(Math.max(...all))} of ${all.length}`;
    for (const [kind, times] of attacked) {
      const quietMs = getMedian(quiet.get(kind) ?? []);
      this.#print(`${kind}: quiet median ${formatSeconds(quietMs)}; under attack ${describe(times)}`);
      const controlTimes = controlled?.get(kind);
      if (controlTimes !== undefined) this.#print(`${kind} at the control: ${describe(controlTimes)}`);
      const base = summarize(controlTimes ?? [quietMs]);
      for (const figure of ["median", "worst"] as const) {
        const delayMs = summarize(times)[figure] - base[figure];
        if (delayMs > DELAY_MS_MAX)
          this.#fail(`${kind}: the ${figure} time is ${formatSeconds(delayMs)} above its base line`);
      }
    }
  }

  #sampleMemory(): void {
    const status = `/proc/${this.#site.service.pid}/status`;
    try {
      const peakKib = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(status, "utf8"))?.[1] ?? 0);
      this.#peakMemoryBytes = Math.max(this.#peakMemoryBytes, peakKib * 1024);
    } catch {
      // The service has ended, which `#describeMemory` reports.
    }
  }

  /** The cgroup's own peak would say nothing, because it includes the page cache, which the kernel can reclaim. */
  async #describeMemory(): Promise<void> {
    const { service, memoryLimit } = this.#site;
    this.#sampleMemory();
    const isKilled = this.#site.wasKilled();
    this.#print(
      `The service's resident memory peaked at ${formatBinarySize(this.#peakMemoryBytes)}, and the kernel ${isKilled ? "killed" : "did not kill"} it.`,
    );
    if (!service.running) {
      this.#fail(isKilled ? "the service ran out of memory" : `the service has ended\n${service.tail()}`);
      return;
    }
    const evictions = await this.#site.readMetric("quorate_memory_evictions_total");
    this.#print(`It closed ${evictions} connections and streams to stay within its memory budget.`);
    if (evictions === 0 && memoryLimit > 0)
      this.#fail("the attack did not fill the memory budget; lower --memory-limit");
  }

  async #describeService(): Promise<void> {
    const { output } = this.#site.service;
    const evictions = await this.#site.readMetric("quorate_storage_evictions_total");
    this.#print(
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
    this.#print(`quorate ${purge}\n  ${output.split("\n").at(-1)}`);
    await this.#users.checkTokens();
    await Promise.all([this.#users.boot(this.#bootstraps[0], unusedUrl), this.#users.replaceMember()]);
    this.#print("The users' tokens and the signed cluster still work.");

    const beforeBytes = sumAttackerBytes(networks);
    const leftBytes = sumAttackerBytes((await this.#site.readStorage()).networks);
    const result = `The attacker held ${formatBinarySize(beforeBytes)}, and now holds ${formatBinarySize(leftBytes)}.`;
    ok(leftBytes <= LEFT_PART_MAX * beforeBytes, result);
    this.#print(result);
  }
}

function sumAttackerBytes(networks: readonly NetworkUse[]): number {
  return networks.reduce((sum, { network, bytes }) => sum + (isAttackerNetwork(network) ? bytes : 0), 0);
}

function getMedian(numbers: readonly number[]): number {
  return must(
    numbers.toSorted((a, b) => a - b)[(numbers.length - 1) >> 1],
    () => "the quiet phase has failed",
  );
}

function formatSeconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
