/** An auto-scaling group of three machines. It knows only the termination hook's exit code and the readiness check. */
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import type { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import type { Finished, Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { pause } from "#test/support/lab/rig/time.ts";

export const STATUS_PORT = 2385;
/** The longest wait for anything that the cluster must do by itself. Compaction alone can take two minutes. */
export const HEALING_MS = 360_000;

const SIZE = 3;
const REPLACE_AFTER = "30s";
/** The packaged unit waits this long before a restart. It does not restart a member that has left. */
const RESTART_MS = 5000;
const EXIT_LEFT = 4;
const REJECTION_MS = 15_000;

export interface MachineImage {
  readonly kind: EtcdBinaries;
  /** Shell commands that run on the machine before quorate starts. */
  readonly setup?: string;
}

export class ScalingGroup {
  readonly #lab: Lab;
  readonly #fleet: Fleet;
  readonly #good: MachineImage;
  /** The oldest first. */
  readonly #hosts = new Set<Host>();
  readonly #programs: Program[] = [];
  /** How long the latest good machine took to become ready. A broken one gets twice as long. */
  #warmUpMs = 0;

  constructor(lab: Lab, fleet: Fleet, good: MachineImage) {
    this.#lab = lab;
    this.#fleet = fleet;
    this.#good = good;
    lab.onClose(() => this.#hosts.clear());
  }

  get hosts(): readonly Host[] {
    return [...this.#hosts];
  }

  /** How often the machines have logged `text`, including the machines that are gone. */
  countLogged(text: string): number {
    return this.#programs.reduce((sum, { output }) => sum + output.split(text).length - 1, 0);
  }

  async start(): Promise<void> {
    const hosts = await Promise.all(Array.from({ length: SIZE }, () => this.#launch(this.#good)));
    for (const host of hosts) await this.#awaitReady(host);
  }

  async stop(): Promise<void> {
    await Promise.all(this.hosts.map((host) => this.#destroy(host)));
  }

  /** Replaces every machine with a good one. */
  async refresh(): Promise<void> {
    for (const old of this.hosts) await this.#awaitReady(await this.#replace(old, this.#good));
  }

  /**
   * Replaces one machine with a broken one, which must never be ready. A careless group then goes on to the next machine,
   * so that machine's hook must fail. This makes the group roll back.
   */
  async refreshAndRollBack(image: MachineImage): Promise<void> {
    const [first, second] = this.hosts as [Host, Host];
    const broken = await this.#replace(first, image);
    for (const end = Date.now() + 2 * this.#warmUpMs; Date.now() < end; await pause(SLOW_POLL_MS)) {
      const answer = await this.#probeReadiness(broken);
      if (answer.code === 0) throw new Error(`the broken ${broken.name} is ready: ${answer.output}`);
    }
    const { code, output } = await this.#runHook(second, REJECTION_MS);
    if (code !== 1 || !output.includes("would have the data"))
      throw new Error(`leave did not hold ${second.name} back, but ended with ${code}\n${output}`);
    const voters = (await this.#fleet.listMembers(second)).filter(({ isLearner }) => !isLearner);
    if (voters.length !== SIZE - 1) throw new Error(`the voters are ${JSON.stringify(voters)}`);

    // This hook may fail, because the machine may never have become a member.
    await this.#runHook(broken, REJECTION_MS);
    await this.#destroy(broken);
    await this.#awaitReady(await this.#launch(this.#good));
  }

  async #replace(old: Host, image: MachineImage): Promise<Host> {
    const { code, output } = await this.#runHook(old, HEALING_MS);
    if (code !== 0) throw new Error(`leave on ${old.name} ended with ${code}\n${output}`);
    await this.#destroy(old);
    return this.#launch(image);
  }

  #runHook(host: Host, timeoutMs: number): Promise<Finished> {
    const args = ["leave", `--data-dir=${host.dataDir}`, `--timeout=${timeoutMs}ms`];
    const env = { QUORATE_JOIN_URL: this.#fleet.joinUrl };
    return this.#lab.run(QUORATE, args, { place: host, env, patienceMs: timeoutMs + HEALING_MS });
  }

  async #launch({ kind, setup }: MachineImage): Promise<Host> {
    const host = await this.#fleet.provision({ kind, flags: [`--replace-after=${REPLACE_AFTER}`] });
    if (setup !== undefined) await host.configure(setup);
    this.#hosts.add(host);
    void this.#keepRunning(host);
    return host;
  }

  async #keepRunning(host: Host): Promise<void> {
    for (; this.#hosts.has(host); await pause(RESTART_MS)) {
      const program = host.start();
      this.#programs.push(program);
      const { code, signal } = await program.exited;
      // Only the test sends SIGKILL, when it destroys the machine or ends.
      if (code === EXIT_LEFT || signal === "SIGKILL") return;
    }
  }

  #destroy(host: Host): Promise<void> {
    this.#hosts.delete(host);
    return host.destroy();
  }

  async #awaitReady(host: Host): Promise<void> {
    const startMs = Date.now();
    const check = async (): Promise<true> => {
      const { code, output } = await this.#probeReadiness(host);
      if (code !== 0) throw new Error(output);
      return true;
    };
    await eventually(`${host.name} says that one more machine may stop`, check, SLOW_POLL_MS, HEALING_MS);
    this.#warmUpMs = Date.now() - startMs;
  }

  #probeReadiness({ address }: Host): Promise<Finished> {
    const args = [
      "-sS",
      "--fail-with-body",
      "--max-time",
      "10",
      `http://${address}:${STATUS_PORT}/safe-to-stop`,
    ];
    return this.#lab.run("curl", args, { place: this.#fleet.hub });
  }
}
