/** Assembles `quorate join`: connects the supervisor to a real disk, network, token and child process. */

import { setMaxListeners } from "node:events";
import { existsSync } from "node:fs";
import type { Logger } from "pino";
import { checkDataOwner } from "#etcd-core/data-dir/check-data-owner.ts";
import { getAgentFolder, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { checkOwner } from "#lib/files/check-owner.ts";
import { StatusPort } from "./api/status-port.ts";
import { ChildProgram } from "./member/process/child-program.ts";
import { withAgentLock } from "./member/process/orphan.ts";
import { resolveProgram } from "./member/process/spawn-member.ts";
import type { JoinCommand } from "./member/settings/read-join-command.ts";
import type { MemberExit, MemberFailure } from "./rules/machine-status.ts";
import { explainBootstrapOnly, runBootstrapOnly } from "./start/bootstrap-only.ts";
import { completeSettings, pinToken } from "./start/complete-settings.ts";
import { explainJoin } from "./start/dry-run.ts";
import { type AgentOutcome, Supervisor } from "./supervisor.ts";
import { checkFirstStart, createMachine, createTokenReader } from "./system/real-machine.ts";
import { writeRevocationFile } from "./tls/revocation-file.ts";
import { openToken } from "./token/open-token.ts";
import { createUpkeep } from "./upkeep/create-upkeep.ts";

export class Agent {
  /** With a join URL, it is called after each failure of the member, and with undefined once the member serves again. */
  onFailure: (failure: MemberFailure | undefined) => void = () => undefined;
  #command: JoinCommand;
  readonly #logger: Logger;
  #program: ChildProgram;
  #supervisor: Supervisor | undefined;

  constructor(command: JoinCommand, logger: Logger) {
    this.#command = command.hasJoinUrl ? { ...command, settings: pinToken(command.settings) } : command;
    this.#logger = logger;
    this.#program = new ChildProgram(this.#command, logger, writeRevocationFile);
  }

  /**
   * The command and its settings. Once `run` has started the supervisor, this includes the defaults chosen for this
   * machine.
   */
  get command(): JoinCommand {
    return this.#command;
  }

  /**
   * Runs until the cluster turns out to be full, or `stopping` aborts. Without a join URL, it also ends with the member.
   * @throws RefusedError, EnvironmentError
   */
  async run(stopping: AbortSignal): Promise<AgentOutcome> {
    const { etcd, config, settings, hasJoinUrl } = this.#command;
    const logger = this.#logger;
    const ended = new AbortController();
    const signal = AbortSignal.any([stopping, ended.signal]);
    setMaxListeners(0, signal);
    // If a member is there already, the agent stays, and reports these errors when it tries to start that member.
    const hasMember = hasJoinUrl && existsSync(getDataPaths(config).member);
    const folder = getAgentFolder(config.dataDir);
    if (!hasMember) resolveProgram(etcd.memberSettings.argv[0] ?? "");
    if (!hasMember || !existsSync(folder)) checkDataOwner(config);
    if (hasJoinUrl) checkOwner(config.dataDir, [config.dataDir, folder]);
    if (hasJoinUrl) checkFirstStart(settings, signal);
    const { statusAddress } = this.#command;
    const statusPort = statusAddress && new StatusPort(statusAddress, () => this.#supervisor, logger);
    try {
      if (hasJoinUrl) return await this.#runWithJoinUrl(signal);
      return await withAgentLock(config.dataDir, logger, () =>
        runBootstrapOnly({ config, logger, signal }, this.#program),
      );
    } catch (error) {
      if (stopping.aborted) return { type: "exit", code: 0 };
      throw error;
    } finally {
      void this.forward("SIGKILL");
      ended.abort();
      await statusPort?.close();
    }
  }

  /** Performs the dry run, and returns the decision and its reasons as lines to print. */
  async explain(): Promise<readonly string[]> {
    const { config, settings, hasJoinUrl } = this.#command;
    const { signal } = new AbortController();
    if (!hasJoinUrl) return explainBootstrapOnly({ config, logger: this.#logger, signal });
    const { lines: decision, chosen = {} } = await explainJoin(this.#command, this.#logger, true);
    const lines = [...decision, ...Object.entries(chosen).map(([setting, value]) => `${setting}: ${value}`)];
    try {
      openToken(settings.token, signal);
      return lines;
    } catch (error) {
      return [...lines, `this member cannot report: ${getErrorMessage(error)}`];
    }
  }

  /** Sends a signal to the member. @returns the member's exit, or undefined if no member runs. */
  forward(signal: NodeJS.Signals): Promise<MemberExit> | undefined {
    return this.#program.forward(signal);
  }

  async #runWithJoinUrl(signal: AbortSignal): Promise<AgentOutcome> {
    const logger = this.#logger;
    const { command, chosen, issue } = await completeSettings(this.#command, {
      logger,
      signal,
      isDry: false,
    });
    this.#command = command;
    this.#program = new ChildProgram(command, logger, writeRevocationFile);
    if (chosen !== undefined) logger.info(chosen, "chose this machine's settings");
    return withAgentLock(command.config.dataDir, logger, async () => {
      await issue();
      return this.#supervise(signal);
    });
  }

  async #supervise(signal: AbortSignal): Promise<AgentOutcome> {
    const { settings } = this.#command;
    if (settings.member.forceNewCluster) {
      this.#logger.warn(
        "ignoring --force-new-cluster, which would remove the other members; with a join URL, run `quorate recover` instead",
      );
    }
    const { machine, port } = createMachine(settings, this.#program, this.#logger);
    const token = createTokenReader(settings, signal);
    const supervisor = new Supervisor(machine, token, createUpkeep(settings));
    this.#supervisor = supervisor;
    supervisor.failures.onChange = this.onFailure;
    try {
      await port.open(supervisor, (fault) => supervisor.setFault("port", fault));
      const outcome = await supervisor.run(signal);
      // A proxy reads the newest report from the disk, so wait for that write.
      if (outcome.type === "full") await token.memory.keep(token.memory.isDeleted ? "deleted" : undefined);
      return outcome;
    } finally {
      await port.close();
    }
  }
}
