/**
 * The operator's part in `quorate restart` (docs/internals/upkeep.md): it shows the plan, orders one agent at a time,
 * and watches. It stores nothing and holds no lock, so it may be interrupted at any point. The simulator runs it too.
 */

import { EnvironmentError, isExpectedError, type Problem, RefusedError } from "#lib/errors.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { findMachines, type MachineHints } from "../api/find-machines.ts";
import { type FollowIo, printOnce } from "../recovery/follow-attempt.ts";
import { joinNames } from "../recovery/format-plan.ts";
import { assessCluster } from "../rules/health/assess-cluster.ts";
import { type ClusterStatus, toClusterStatus } from "../rules/health/cluster-status.ts";
import { compareSettings, describeChanges } from "../rules/health/compare-settings.ts";
import type { AnsweringMachine } from "../rules/machine-survey.ts";
import {
  AWAIT_VOTER,
  classifyMachine,
  findAbsence,
  findAgain,
  findRestartFailure,
  hasName,
  isAwaitingVoter,
  needsTurn,
  planRestart,
  type RestartRequest,
  rankMachine,
} from "../rules/restart.ts";

const POLL_MS = 500;
/** An agent that is silent for this long in total is not coming back, or keeps exiting. */
const SILENCE_MS = 60_000;
/** Before the plan, a silent member gets this long, because another `quorate restart` may just have stopped it. */
const RETURN_MS = 30_000;
/** The token is read again this often, in case a machine has come back at another address. */
const HINTS_MS = 10_000;
/** A machine is normally back within this time. After it, the command says what the machine waits for. */
const EXPLAIN_MS = 20_000;
const UNIT_COMMAND = "`systemctl restart quorate-member`";

export interface RestartIo extends FollowIo {
  readonly readHints: () => Promise<MachineHints>;
  /** The local socket, and `--machine`. */
  readonly addresses: readonly string[];
  /** How long one machine may take, including the wait for its turn. */
  readonly timeoutMs: number;
  /** How long a machine must stay healthy before the next one stops. */
  readonly minReadyMs: number;
  /** Rejects unless the operator accepts the plan that was printed. */
  readonly confirmPlan: () => Promise<void>;
  /** Returns a random number from 0 up to, but not including, 1. */
  readonly random: () => number;
}

/** Resolves once every planned machine is back. @throws RefusedError not_restarted, EnvironmentError, or the signal's reason. */
export function restartCluster(io: RestartIo, request: RestartRequest): Promise<void> {
  return new RollingRestart(io, request).run();
}

class RollingRestart {
  readonly #io: RestartIo;
  readonly #request: RestartRequest;
  readonly #show: (line: string) => void;
  #hints: { readonly value: MachineHints; readonly atMs: number } | undefined;
  /** All machines at the time of the plan, with the runs that they had then. */
  #known: readonly AnsweringMachine[] = [];
  #pending: readonly AnsweringMachine[] = [];
  #wasDown = false;

  constructor(io: RestartIo, request: RestartRequest) {
    this.#io = io;
    this.#request = request;
    this.#show = printOnce(io);
  }

  async run(): Promise<void> {
    const { print, confirmPlan } = this.#io;
    const first = await this.#awaitMembers();
    const planned = planRestart(first, this.#request);
    for (const line of formatPlan(planned, first, this.#request)) print(line);
    await confirmPlan();
    this.#known = first.machines;
    this.#pending = planned;
    this.#wasDown = first.serving === undefined;
    while (this.#pending.length > 0) await this.#restartNext();
    const last = await this.#awaitQuorum();
    print(`Done: restarted ${joinNames(planned.map(({ name }) => name))}.`);
    for (const { name, warnings = [] } of last.machines)
      for (const { problem } of warnings) print(`Warning: on ${name}, ${problem}`);
    const differences = compareSettings(last.machines);
    // A script must notice a revocation that has missed a machine. With --name, the others may still be to come.
    const error = differences.find(
      ({ severity }) => severity === "error" && this.#request.name === undefined,
    );
    for (const each of differences) if (each !== error) print(`Warning: ${each.problem}`);
    if (error !== undefined) throw this.#stop(error);
  }

  /** Surveys the machines, and waits a while for silent members. */
  async #awaitMembers(): Promise<ClusterStatus> {
    const { clock } = this.#io;
    const missedAtMs = new Map<string, number>();
    for (; ; await this.#pause()) {
      const view = await this.#survey();
      const { name } = this.#request;
      const named = view.machines.find((each) => name !== undefined && hasName(each, name));
      if (named !== undefined && !needsTurn(named)) return view;
      const { silent } = view;
      for (const { id } of silent) if (!missedAtMs.has(id)) missedAtMs.set(id, clock.now());
      const isLate = silent.some(({ id }) => clock.now() - (missedAtMs.get(id) ?? 0) >= RETURN_MS);
      // The only machine may be restarting for another command, so a complete silence gets its time too.
      if (view.machines.length === 0 && (isLate || silent.length === 0)) throw this.#explain(view);
      if (silent.length === 0 || isLate) return view;
      this.#show(`Waiting for an answer from ${joinNames(silent.map(({ label }) => label))}`);
    }
  }

  /** Restarts one of the pending machines. It chooses again in each round, because the leader may change meanwhile. */
  async #restartNext(): Promise<void> {
    const { clock, timeoutMs } = this.#io;
    for (const untilMs = clock.now() + timeoutMs; ; await this.#pause()) {
      const view = await this.#survey();
      const { before, now } = this.#chooseNext(view);
      if (now === undefined || now.run !== before.run) return this.#awaitReturn(before, untilMs);
      const obstacle = now.activity.type === "stopping" ? undefined : await this.#order(now);
      if (clock.now() < untilMs) continue;
      const waited = `after ${formatDuration(timeoutMs)}`;
      if (obstacle === undefined) throw this.#stop({ problem: `${now.name} has not stopped ${waited}` });
      const advice = isAwaitingVoter(view)
        ? AWAIT_VOTER
        : `see \`quorate status\`; if the cluster may lose its quorum for a moment, run \`quorate restart --force --name ${quoteForShell(now.name)}\``;
      throw this.#stop({
        problem: `it is still not the turn of ${now.name} ${waited}: ${obstacle}`,
        advice: this.#request.force ? undefined : advice,
      });
    }
  }

  /** Waits until a machine has a new run that stays healthy. It returns early if the machine has only missed a survey. */
  async #awaitReturn(before: AnsweringMachine, untilMs: number): Promise<void> {
    const { clock, timeoutMs, minReadyMs, print } = this.#io;
    const startMs = clock.now();
    let silentMs = 0;
    let ready: { readonly run: string; readonly sinceMs: number } | undefined;
    for (let lastMs = startMs; ; await this.#pause()) {
      const view = await this.#survey();
      const now = findAgain(before, this.#known, view.machines);
      if (now === undefined) silentMs += clock.now() - lastMs;
      else if (now.run === before.run) return;
      lastMs = clock.now();
      if (silentMs >= SILENCE_MS) throw this.#stop(explainSilence(before), before);
      const absence = now ? findAbsence(before, now, view, this.#wasDown) : `${before.name} does not answer`;
      if (now !== undefined && absence === undefined) {
        if (ready?.run !== now.run) ready = { run: now.run, sinceMs: clock.now() };
        if (clock.now() - ready.sinceMs < minReadyMs) continue;
        this.#pending = this.#pending.filter((each) => each !== before);
        return print([`${now.name} is back`, ...describeChanges(before, now)].join("; "));
      }
      ready = undefined;
      const { problem = absence, advice } = (now && this.#findCause(now, view)) ?? {};
      if (clock.now() - startMs >= EXPLAIN_MS) this.#show(`Waiting: ${problem}`);
      if (clock.now() >= untilMs)
        throw this.#stop(
          { problem: `${before.name} is not back after ${formatDuration(timeoutMs)}: ${problem}`, advice },
          before,
        );
    }
  }

  /** Returns the machine whose turn it is, as it was planned and as it is now. One that is under way goes first. */
  #chooseNext(view: ClusterStatus): { before: AnsweringMachine; now: AnsweringMachine | undefined } {
    const ranked = this.#pending.map((before) => {
      const now = findAgain(before, this.#known, view.machines);
      const isUnderWay = now === undefined || now.run !== before.run || now.activity.type === "stopping";
      return { before, now, rank: isUnderWay ? -1 : rankMachine(now, view) };
    });
    return ranked.reduce((first, each) => (each.rank < first.rank ? each : first));
  }

  /** Throws if any machine has failed after a restart. Another command may have given it the same settings as this one would. */
  #checkRestarted({ machines }: ClusterStatus): void {
    for (const before of this.#known) {
      const now = findAgain(before, this.#known, machines);
      const failure = now && now.run !== before.run ? findRestartFailure(before, now) : undefined;
      if (failure !== undefined) throw this.#stop(failure, before);
    }
  }

  /** Orders the restart. Returns why the machine may not stop yet, if there is a reason. */
  async #order(machine: AnsweringMachine): Promise<string | undefined> {
    const { name } = machine;
    const obstacle = await this.#sendOrder(machine);
    this.#show(obstacle === undefined ? `Restarting ${name}` : `Waiting to restart ${name}: ${obstacle}`);
    return obstacle;
  }

  async #sendOrder({ name, address, run }: AnsweringMachine): Promise<string | undefined> {
    const { network, signal } = this.#io;
    try {
      return (await network.connect(address, signal).restart({ run, force: this.#request.force })).waitingFor;
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      // Without a response, the order may still have arrived. The next survey shows whether it did.
      if (error instanceof EnvironmentError || error.code === "not_running") return error.problem;
      throw this.#stop({ problem: `${name} cannot restart: ${error.problem}`, advice: error.advice });
    }
  }

  /** Waits until a cluster that was down serves again, unless only one of its machines was to be restarted. */
  async #awaitQuorum(): Promise<ClusterStatus> {
    const { clock, timeoutMs } = this.#io;
    for (const untilMs = clock.now() + timeoutMs; ; await this.#pause()) {
      const view = await this.#survey();
      const isAwaited = this.#wasDown && view.clusterId !== undefined && this.#request.name === undefined;
      if (view.serving !== undefined || !isAwaited) return view;
      if (clock.now() >= untilMs) throw this.#explain(view);
      this.#show("Waiting for the cluster to elect a leader");
    }
  }

  /** @throws RefusedError if a restarted machine has failed. */
  async #survey(): Promise<ClusterStatus> {
    const { network, addresses, clock, signal, readHints } = this.#io;
    if (this.#hints === undefined || clock.now() - this.#hints.atMs >= HINTS_MS)
      this.#hints = { value: await readHints(), atMs: clock.now() };
    const hints = this.#hints.value;
    const contacts = [...hints.contacts, ...this.#known];
    const survey = await findMachines({ network, addresses, contacts, date: clock.date, signal });
    const view = toClusterStatus(survey, hints);
    this.#checkRestarted(view);
    return view;
  }

  /** Pauses with jitter, so that two commands whose machines have backed off for each other do not collide again. */
  #pause(): Promise<void> {
    return this.#io.clock.sleep(POLL_MS * (0.5 + this.#io.random()));
  }

  /** Returns the first error that `quorate status` would show for this machine. */
  #findCause({ name }: AnsweringMachine, view: ClusterStatus): Problem | undefined {
    const { findings } = assessCluster(view, this.#hints?.value ?? {});
    return findings.find(
      ({ code, severity, machines }) =>
        // While a revocation spreads, the machines are meant to differ.
        severity === "error" && code !== "revoked_differs" && machines.includes(name),
    );
  }

  /** Returns the error that says what `quorate status` would say first. */
  #explain(view: ClusterStatus): RefusedError {
    const [finding] = assessCluster(view, this.#hints?.value ?? {}).findings;
    return new RefusedError("not_restarted", finding?.problem ?? "no member serves", {
      advice: finding?.advice,
    });
  }

  /** Returns the error with which the command gives up. @param failed A machine that has restarted, but is not back. */
  #stop({ problem, advice = "see `quorate status`" }: Problem, failed?: AnsweringMachine): RefusedError {
    const left = this.#pending.filter((each) => each !== failed).map(({ name }) => name);
    if (left.length > 0)
      this.#io.print(`Stopped, with ${plural(left.length, "machine")} to go: ${joinNames(left)}`);
    return new RefusedError("not_restarted", problem, { advice });
  }
}

function explainSilence({ name }: AnsweringMachine): Problem {
  return {
    problem: `the agent of ${name} has not come back within ${formatDuration(SILENCE_MS)}`,
    advice: `it may have exited because of its settings, so see \`journalctl -u quorate-member\` there, correct them, and run ${UNIT_COMMAND}`,
  };
}

function formatPlan(
  planned: readonly AnsweringMachine[],
  view: ClusterStatus,
  { force }: RestartRequest,
): readonly string[] {
  const rows = planned.map((machine) =>
    [machine.name, classifyMachine(machine, view), describeMethod(machine)].map(toPrintable),
  );
  const partial = planned.filter(({ exitsToRestart }) => !exitsToRestart);
  const notes = [
    planned.length > 1 &&
      "The machines restart one at a time, and the command stops at the first that fails.",
    partial.length > 0 &&
      `Warning: nothing would start the agent of ${joinNames(partial.map(({ name }) => name))} again, so a new etcd takes effect there, but new settings or a new quorate do not (see \`quorate docs cluster/upgrade without-the-packaged-unit\`).`,
    view.silent.length > 0 &&
      `Warning: there is no answer from ${joinNames(view.silent.map(({ label }) => label))}, which this command leaves out.`,
    force && "Warning: with --force, the cluster may have no quorum while a machine restarts.",
  ].filter((note) => note !== false);
  const table = alignColumns([["NAME", "STATE", "RESTARTS"], ...rows]);
  return notes.length === 0 ? [...table, ""] : [...table, "", ...notes, ""];
}

function describeMethod({ exitsToRestart }: AnsweringMachine): string {
  return exitsToRestart ? "agent and member" : "only the member";
}
