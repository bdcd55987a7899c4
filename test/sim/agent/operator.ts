/** A person at a laptop, who runs the real commands. */

import { locateCluster } from "#agent/api/locate-cluster.ts";
import { backUpNow } from "#agent/backup/back-up-now.ts";
import { resizeCluster } from "#agent/cli/commands/resize.ts";
import { readAllHints, type SurveyAccess, surveyAgents } from "#agent/cli/support/survey-agents.ts";
import type { AgentNetwork } from "#agent/machine.ts";
import { leaveCluster, type Removal, shrinkCluster } from "#agent/membership/remove-members.ts";
import { RecoveryBlockedError, recoverCluster } from "#agent/recovery/recover-cluster.ts";
import type { CollectedBackups } from "#agent/rules/backups/summarize-backups.ts";
import { assessCluster, type ClusterVerdict } from "#agent/rules/health/assess-cluster.ts";
import { toClusterStatus } from "#agent/rules/health/cluster-status.ts";
import type { SilentMember } from "#agent/rules/machine-survey.ts";
import type { FullPlan } from "#agent/rules/recovery/confirm-plan.ts";
import type { RecoveryDecision } from "#agent/rules/recovery/plan-recovery.ts";
import type { RecoveryRequest } from "#agent/rules/recovery/recovery-request.ts";
import type { RestartRequest } from "#agent/rules/restart.ts";
import { adoptCluster } from "#agent/token/adopt-cluster.ts";
import { restartCluster } from "#agent/upkeep/restart-cluster.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError, isExpectedError, type RefusedError } from "#lib/errors.ts";
import { watchRequest } from "./checkers/backups-are-regular.ts";
import { watchDeparture } from "./checkers/departures-are-safe.ts";
import { parsePrintedRevision } from "./checkers/restores-are-exact.ts";
import { checkPlannedHistory, type ShownPlan } from "./checkers/rollbacks-are-noticed.ts";
import type { Cluster } from "./etcd/cluster.ts";
import { ClusterClient } from "./etcd/cluster-client.ts";
import type { Host } from "./host.ts";
import { type Computer, Process } from "./process.ts";
import type { World } from "./world.ts";

const DEPARTURE_MS = 20_000;

export interface Command extends Partial<Omit<RecoveryRequest, "report">> {
  /** `--machine`, with which the command does not ask the service. */
  readonly machines?: readonly Host[];
  /** Decides the order of two attempts. Random by default. */
  readonly attemptId?: string;
  readonly confirmGone?: (member: SilentMember) => boolean;
  /** Runs while the operator reads the plan. */
  readonly beforeYes?: (plan: FullPlan) => unknown;
}

interface LeaveFlags {
  readonly force?: boolean;
  readonly machine?: Host | undefined;
}

interface RestartFlags extends Partial<RestartRequest> {
  readonly minReadyMs?: number;
  readonly timeoutMs?: number;
}

export interface CommandResult {
  readonly output: string;
  readonly error: RefusedError | EnvironmentError | undefined;
  /** Why the command was blocked, if it was. */
  readonly decision: RecoveryDecision | undefined;
}

export class Operator implements Computer {
  readonly name: string;
  pausedUntilMs = 0;
  clockAheadMs = 0;
  readonly #world: World;
  #process: Process | undefined;

  constructor(world: World, name: string) {
    this.#world = world;
    this.name = name;
  }

  /** Presses Ctrl-C. */
  interrupt(): void {
    this.#process?.kill();
  }

  /** `quorate recover`, or `quorate restore` if the command has a time. */
  async recover({
    machines = [],
    attemptId = this.#drawAttemptId(),
    confirmGone,
    beforeYes,
    ...request
  }: Command = {}): Promise<CommandResult> {
    const world = this.#world;
    const startedAt = world.date;
    let output = "";
    let shown: ShownPlan | undefined;
    const error = await this.#run(`recover ${JSON.stringify(request)}`, async (process) => {
      const agents = this.#openAgents(process, machines);
      const connect: AgentNetwork["connect"] = (address, signal) => {
        const agent = agents.network.connect(address, signal);
        return {
          ...agent,
          recover(order) {
            world.recoveries.set(order.id, {
              order,
              announcesLoss: output.includes("WILL BE LOST"),
              printedRevision: parsePrintedRevision(output),
              shown: must(shown, () => "an order comes without a plan"),
              frozen: new Map(),
              excuses: new Map(),
            });
            return agent.recover(order);
          },
        };
      };
      await recoverCluster(
        {
          network: { ...agents.network, connect },
          clock: process.clock(),
          signal: new AbortController().signal,
          print: (line) => {
            output += `${line}\n`;
            if (line !== "") this.#note(line);
          },
          readHints: () => readAllHints(agents),
          addresses: agents.addresses,
          attemptId,
          waitMs: 3000,
          confirmGone: (member) => Promise.resolve(confirmGone?.(member) ?? false),
          async confirmPlan(plan) {
            shown = { plan, request, output, startedAt };
            await checkPlannedHistory(world, shown);
            await beforeYes?.(plan);
          },
          onHandover: () => undefined,
        },
        { gone: [], ...request },
      );
      const recovery = world.recoveries.get(attemptId);
      world.check(
        recovery === undefined || recovery.lineage !== undefined,
        "true-success",
        `${this.name}'s command succeeds without a commit`,
      );
    });
    const decision = error instanceof RecoveryBlockedError ? error.decision : undefined;
    // An unknown size is too rare among the seeds to demand it, so a scenario covers it.
    if (decision !== undefined && decision.type !== "healthy" && decision.type !== "unknown-size")
      world.states.add(`obstacle: ${decision.type === "plan" ? "not declared gone" : decision.type}`);
    return { output, error, decision };
  }

  /** Runs `quorate recover` or `quorate restore` up to its question, presses Ctrl-C there, and returns the output. */
  async readPlan(command: Command): Promise<string> {
    const beforeYes = (): Promise<never> => new Promise(() => this.interrupt());
    const { output } = await this.recover({ ...command, confirmGone: () => true, beforeYes });
    return output;
  }

  /** `quorate status`. With `machines`, it does not ask the service. */
  async status(machines: readonly Host[] = []): Promise<ClusterVerdict> {
    const process = new Process(this.#world, this);
    const { survey, hints } = await surveyAgents(
      this.#openAgents(process, machines),
      new AbortController().signal,
    );
    process.kill();
    return assessCluster(survey, hints);
  }

  /** `quorate backup now`. A failure leaves the result empty. */
  async backUpNow(): Promise<CollectedBackups> {
    const world = this.#world;
    const check = watchRequest(world);
    let result: CollectedBackups = { backups: [], warnings: [] };
    await this.#run("backup now", async (process) => {
      const { signal } = new AbortController();
      const agents = this.#openAgents(process);
      const { survey, hints } = await surveyAgents(agents, signal);
      result = await backUpNow(agents.network, toClusterStatus(survey, hints), signal);
    });
    for (const backup of result.backups) check(backup);
    return result;
  }

  /** `quorate restart --yes` */
  async restart({
    timeoutMs = 60_000,
    minReadyMs = 2000,
    ...request
  }: RestartFlags = {}): Promise<Omit<CommandResult, "decision">> {
    const world = this.#world;
    let output = "";
    const error = await this.#run(`restart ${JSON.stringify(request)}`, async (process) => {
      const agents = this.#openAgents(process);
      await restartCluster(
        {
          network: agents.network,
          clock: process.clock(),
          signal: new AbortController().signal,
          print: (line) => {
            output += `${line}\n`;
            if (line !== "") this.#note(line);
          },
          readHints: () => readAllHints(agents),
          addresses: agents.addresses,
          timeoutMs,
          minReadyMs,
          confirmPlan: () => Promise.resolve(),
          random: () => world.random.below(1000) / 1000,
        },
        { force: false, ...request },
      );
      world.reach("restart finished");
    });
    if (error?.code === "not_restarted") world.reach("restart stopped");
    return { output, error };
  }

  /** `quorate leave`. With a machine, it asks that machine's agent instead of the service. */
  leave(name: string, { force = false, machine }: LeaveFlags = {}): Promise<CommandResult["error"]> {
    return this.#run(`leave ${name}${force ? " --force" : ""}`, async (process) => {
      const signal = createDeadline(process);
      const agents = this.#openAgents(process, machine && [machine]);
      const { token, usesService } = agents;
      const search = { token: usesService ? token : undefined, agents, signal, waitMs: 0, note: this.#note };
      const cluster = await locateCluster(search);
      const check = { size: 0, keptSize: force ? undefined : cluster.size };
      const removal = this.#openRemoval(
        process,
        { token, cluster, signal, skipsReport: !usesService },
        check,
      );
      await leaveCluster(removal, search, { name, force });
    });
  }

  /** `quorate resize` */
  resize(size: number): Promise<CommandResult["error"]> {
    const world = this.#world;
    world.size = size;
    world.sizeMax = Math.max(world.sizeMax, size);
    return this.#run(`resize ${size}`, async (process) => {
      const signal = createDeadline(process);
      const token = world.service.connect(process);
      await resizeCluster(token, size, (cluster) =>
        shrinkCluster(this.#openRemoval(process, { token, cluster, signal }, { size }), size),
      );
    });
  }

  /** `quorate adopt --yes` */
  adopt(cluster: Cluster): Promise<CommandResult["error"]> {
    const readCluster = () =>
      Promise.resolve({ clusterId: cluster.id, members: cluster.committed.members, isLeader: true });
    this.#world.reach("token adopted");
    return this.#run("adopt", (process) =>
      adoptCluster({ token: this.#world.service.connect(process), readCluster }, { supersedes: true }),
    );
  }

  /** @param machines The values of `--machine`. */
  #openAgents(process: Process, machines: readonly Host[] = []): SurveyAccess {
    const { service, network } = this.#world;
    return {
      network: network.openAgents(process),
      addresses: machines.map(({ agentAddress }) => agentAddress),
      local: undefined,
      token: service.connect(process),
      previousToken: undefined,
      usesService: machines.length === 0,
    };
  }

  readonly #note = (text: string): void => this.#world.note(`${this.name}: ${text}`);

  #drawAttemptId(): string {
    return `${this.#world.random.below(10)}${this.#world.createId()}`.padEnd(32, "0");
  }

  #openRemoval(
    process: Process,
    target: Pick<Removal, "token" | "cluster" | "signal" | "skipsReport">,
    check: Parameters<typeof watchDeparture>[0],
  ): Removal {
    const { states, time } = this.#world;
    const { cluster, signal } = target;
    const location = { id: cluster.clusterId, peerUrls: cluster.members.flatMap(({ peerUrls }) => peerUrls) };
    const leader = new ClusterClient(process, location, signal);
    leader.checkRemoval = watchDeparture(check, time.now + DEPARTURE_MS / 2);
    const print = (line: string): void => {
      this.#note(line);
      if (line.includes("would have the data")) states.add("leave held");
      if (line.startsWith("Moved the leadership")) states.add("leader moved");
      if (line.startsWith("Removed")) states.add("left");
    };
    const clock = process.clock(signal);
    return { ...target, leader, clock, timeoutMs: DEPARTURE_MS, certificateAdvice: "", print, note: print };
  }

  async #run(command: string, work: (process: Process) => Promise<unknown>): Promise<CommandResult["error"]> {
    const world = this.#world;
    const process = new Process(world, this);
    this.#process = process;
    this.#note(`$ ${command}`);
    const killed = new Promise(
      (_, reject) => void process.onExit.add(() => reject(new EnvironmentError("timeout", "interrupted"))),
    );
    try {
      await Promise.race([work(process), killed]);
      return undefined;
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      if (error.code === "removal_refused") world.states.add("leave rejected");
      this.#note(error.message);
      return error;
    } finally {
      process.kill();
    }
  }
}

/** `--timeout` of `quorate leave` and `quorate resize`, in virtual time. */
function createDeadline(process: Process): AbortSignal {
  const deadline = new AbortController();
  process.after(DEPARTURE_MS, () => deadline.abort(new EnvironmentError("timeout", "not finished in time")));
  return deadline.signal;
}
