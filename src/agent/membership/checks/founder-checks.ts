/** The checks that a machine runs before it registers as a founder, and before it starts as one. */
import type { Contact } from "#agent/rules/contact.ts";
import { checkFounderVersions, type ProgramVersion } from "#agent/rules/turnover/check-version.ts";
import type { AgentContext } from "#agent/state/agent-context.ts";
import { callAgent, checkReachable } from "./call-back.ts";
import { checkLocalMachine, checkNoProxy, tryProgram } from "./check-local-machine.ts";

export class FounderChecks {
  readonly #context: AgentContext;
  readonly #signal: AbortSignal;
  /** The last failure that was logged, by the founder's name. */
  readonly #logged = new Map<string, string | undefined>();
  /** The program versions, by founder name. Founders that are silent or do not know their version are missing. */
  readonly #versions = new Map<string, ProgramVersion>();
  #isMachineChecked = false;

  constructor(context: AgentContext, signal: AbortSignal) {
    this.#context = context;
    this.#signal = signal;
  }

  /**
   * Runs all checks before this machine registers.
   * @throws RefusedError, or EnvironmentError if waiting may help.
   */
  async beforeRegistration(others: readonly Contact[]): Promise<void> {
    const { machine } = this.#context;
    checkNoProxy(machine, others);
    if (!this.#isMachineChecked) await checkLocalMachine(this.#context, this.#signal);
    this.#isMachineChecked = true;
    await Promise.all([checkReachable(machine, others, this.#signal), this.#callFounders(others)]);
    this.#compareVersions(others, false);
  }

  /**
   * Checks the other founders again, because those that registered at the same time have not seen each other yet.
   * @throws RefusedError
   */
  async beforeStart(others: readonly Contact[]): Promise<void> {
    checkNoProxy(this.#context.machine, others);
    // If an earlier process registered this machine, the program may have been replaced since then.
    if (!this.#isMachineChecked) await tryProgram(this.#context, this.#signal);
    this.#isMachineChecked = true;
    await this.#callFounders(others.filter(({ name }) => !this.#logged.has(name)));
    this.#compareVersions(others, true);
  }

  #compareVersions(others: readonly Contact[], isRegistered: boolean): void {
    const founders = others.flatMap(({ name }) => {
      const version = this.#versions.get(name);
      return version === undefined ? [] : { name, version };
    });
    checkFounderVersions(this.#context.programVersion, founders, isRegistered);
  }

  /**
   * Collects the founders' versions. A founder that does not respond is only logged, because a majority can start
   * without it and replace it later.
   */
  async #callFounders(others: readonly Contact[]): Promise<void> {
    const { agents, contact, logger } = this.#context.machine;
    const call = async (other: Contact): Promise<void> => {
      const failure = await callAgent(agents, other, this.#signal, ({ name, programVersion }) => {
        if (name === other.name && programVersion !== undefined) this.#versions.set(name, programVersion);
      });
      if (failure !== undefined && failure !== this.#logged.get(other.name))
        logger.warn("a founder does not answer; check that it runs, its --address, and the firewall", {
          reason: `${contact.name} cannot reach ${other.name} at ${failure}`,
        });
      this.#logged.set(other.name, failure);
    };
    await Promise.all(others.map(call));
  }
}
