/**
 * Lets a test script a scenario in the simulated world. All checkers run during it, just as they do for a random seed.
 */
import { assert, must } from "#lib/assert.ts";
import { Random } from "../random.ts";
import { findHealthProblem } from "./checkers/cluster-heals.ts";
import type { Cluster } from "./etcd/cluster.ts";
import type { EtcdMember } from "./etcd/etcd-member.ts";
import { hasWrite } from "./etcd/log.ts";
import { addMachines } from "./follow-advice.ts";
import type { Host } from "./host.ts";
import { type Command, type CommandResult, Operator } from "./operator.ts";
import { type Settings, World } from "./world.ts";

const DEFAULTS: Settings = {
  size: 3,
  timeoutMs: 5000,
  foundingWindowMs: 3000,
  replaceAfterMs: 15_000,
  backups: "shared",
  backupIntervalMs: 3_600_000,
  pieceIntervalMs: 10_000,
  backupKeep: "all",
  rejoin: true,
  isSpare: true,
  hasOwnPorts: false,
  isStrict: false,
  hasSignatures: false,
};

export class Script {
  readonly world: World;
  readonly operator: Operator;

  constructor(world: World) {
    this.world = world;
    this.operator = new Operator(world, "alice");
  }

  get m1(): Host {
    return this.world.host("m1");
  }

  get m2(): Host {
    return this.world.host("m2");
  }

  get m3(): Host {
    return this.world.host("m3");
  }

  readonly getLeader = (): EtcdMember => must(this.world.leaders[0], () => "no cluster serves");

  readonly wait = (seconds: number): Promise<void> => this.world.time.sleep(seconds * 1000);

  /** Runs the command, which must succeed, and returns its output. */
  readonly succeed = async (command?: Command): Promise<string> => {
    const { error, output } = await this.operator.recover(command);
    if (error !== undefined) throw error;
    return output;
  };

  /** Runs the command, which must fail. */
  readonly fail = async (command?: Command): Promise<CommandResult & { readonly message: string }> => {
    const result = await this.operator.recover(command);
    return { ...result, message: must(result.error, () => "the command has succeeded").message };
  };

  /** Destroys the machines, and waits until the others have noticed. */
  readonly lose = (...hosts: readonly Host[]): Promise<void> => {
    for (const host of hosts) host.destroy();
    return this.wait(3);
  };

  /** Restarts all machines at new addresses, which loses the quorum but no data. */
  readonly moveAll = (): Promise<void> => {
    for (const host of this.world.hosts) host.moveTo().powerOn();
    return this.wait(6);
  };

  /** Acts once, as soon as the machine has recorded an attempt. */
  readonly onFreeze = (host: Host, act: () => unknown): void => {
    host.onStateWritten = ({ attempts }) => {
      if (attempts.length === 0) return;
      host.onStateWritten = undefined;
      act();
    };
  };

  /** Whether the serving cluster has every write that this one has acknowledged. */
  readonly keepsWrites = ({ committed }: Cluster): boolean =>
    hasWrite(this.getLeader().data.last, committed.write);

  /** Starts new machines for the lost ones, and waits for a healthy cluster. It runs no command. */
  readonly becomeHealthy = async (): Promise<Cluster> => {
    const { world } = this;
    addMachines(world, undefined);
    if (!(await world.waitFor(() => findHealthProblem(world) === undefined, 300_000)))
      throw new Error(findHealthProblem(world));
    return this.getLeader().data.cluster;
  };
}

/** Returns a test that begins and must end with a healthy cluster. The machines are m1, m2 and so on, and m1 leads. */
export function scenario(
  run: (script: Script, first: Cluster) => Promise<void>,
  settings: Partial<Settings> = {},
): () => Promise<void> {
  return foundingScenario(async (script) => {
    const first = await script.becomeHealthy();
    script.m1.member?.campaign(true);
    await script.wait(5);
    await run(script, first);
  }, settings);
}

/** Like `scenario`, but it begins before any founder's agent has started. */
export function foundingScenario(
  run: (script: Script) => Promise<void>,
  settings: Partial<Settings> = { foundingWindowMs: 600_000 },
): () => Promise<void> {
  return async () => {
    const world = new World(new Random(1), { ...DEFAULTS, ...settings }, 30);
    const script = new Script(world);
    let hasFinished = false;
    try {
      await world.run(async () => {
        await run(script);
        await script.becomeHealthy();
        hasFinished = true;
      });
      assert(hasFinished, () => "the run was abandoned before the end of the scenario");
    } catch (error) {
      if (error instanceof Error) error.message += `\nThe last events:\n${world.trace.lines.join("\n")}`;
      throw error;
    }
  };
}
