/** Connects `Founding` to a machine. */
import { checkMemberName } from "#discovery-api/client/registration/rules.ts";
import { isSameFounder } from "#discovery-api/signed/supersedes.ts";
import { checkFounderVersions, type ProgramVersion } from "#etcd-core/cluster/check-version.ts";
import type { Contact } from "../rules/contact.ts";
import type { JoinLogger } from "../rules/wait-log.ts";
import type { AgentContext } from "../state/agent-context.ts";
import { raceWithAbort } from "../system/abort.ts";
import { callAgent, checkReachable } from "./call-back.ts";
import { type FounderCalls, Founding, type FoundingIo } from "./founding.ts";
import { checkLocalMachine, checkNoProxy, tryProgram } from "./newcomer-checks.ts";

/** @throws RefusedError or EnvironmentError for unusable settings. */
export function openFounding(context: AgentContext, logger: JoinLogger, signal: AbortSignal): Founding {
  const { machine, token, askAgent } = context;
  const { contact, policy, protection, disk } = machine;
  checkMemberName(contact.name);
  // Make the requests abortable, so that a slow service does not delay a freeze or a stop.
  const abortable: FoundingIo["token"] = {
    key: token.key,
    get report() {
      return token.report;
    },
    get retryAfterMs() {
      return token.retryAfterMs;
    },
    read: () => raceWithAbort(token.read(), signal),
    post(message) {
      signal.throwIfAborted();
      return raceWithAbort(token.post(message), signal);
    },
    checkClock: () => token.checkClock(),
  };
  return new Founding(
    { ...contact, protection, joinOnly: policy.joinOnly || policy.isProxy },
    {
      token: abortable,
      probe: machine.openMembers(askAgent, signal),
      checks: new FounderChecks(context, signal),
      mark: disk.mark,
      clock: machine.clock(signal),
      logger,
    },
  );
}

/** The checks that a machine runs before it registers as a founder, and before it starts as one. */
class FounderChecks {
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
  async beforeRegistration(others: readonly Contact[]): Promise<FounderCalls> {
    const { machine } = this.#context;
    checkNoProxy(machine, others);
    if (!this.#isMachineChecked) await checkLocalMachine(this.#context, this.#signal);
    this.#isMachineChecked = true;
    const [calls] = await Promise.all([
      this.#callFounders(others),
      checkReachable(machine, others, this.#signal),
    ]);
    this.#compareVersions(others, false);
    return calls;
  }

  /**
   * Checks the other founders again, because those that registered at the same time have not seen each other yet.
   * @throws RefusedError
   */
  async beforeStart(others: readonly Contact[]): Promise<FounderCalls> {
    checkNoProxy(this.#context.machine, others);
    // If an earlier process registered this machine, the program may have been replaced since then.
    if (!this.#isMachineChecked) await tryProgram(this.#context, this.#signal);
    this.#isMachineChecked = true;
    const calls = await this.#callFounders(others);
    this.#compareVersions(others, true);
    return calls;
  }

  #compareVersions(others: readonly Contact[], isRegistered: boolean): void {
    const founders = others.flatMap(({ name }) => {
      const version = this.#versions.get(name);
      return version === undefined ? [] : { name, version };
    });
    checkFounderVersions(this.#context.programVersion, founders, isRegistered);
  }

  /** Finds out which founders answer at their registered addresses, and collects their versions. */
  async #callFounders(others: readonly Contact[]): Promise<FounderCalls> {
    const results = await Promise.all(others.map((other) => this.#callFounder(other)));
    const failures = results.filter((failure) => failure !== undefined).toSorted();
    return { reached: others.length - failures.length, failures };
  }

  /** Returns undefined if the founder answers, or else a description of the failure. */
  async #callFounder(other: Contact): Promise<string | undefined> {
    const { agents, contact, logger } = this.#context.machine;
    // On a shared host, a founder may have another port after a restart, which only its announcement shows.
    const announced = this.#context.token.announcements.find((each) => isSameFounder(each, other));
    const called = { ...other, agentPort: announced?.agentPort ?? other.agentPort };
    // A private address may lead to another machine from here, or to the founder after it has changed its address.
    let stranger: string | undefined;
    const silence = await callAgent(agents, called, this.#signal, (status) => {
      const { name, peerUrls, programVersion } = status;
      if (!isSameFounder(status, other))
        stranger = `${other.peerUrls.join(",")} (the agent of ${name} answers, with ${peerUrls.join(",")})`;
      else if (programVersion !== undefined) this.#versions.set(name, programVersion);
    });
    const cause = silence ?? stranger;
    const failure = cause && `${contact.name} cannot reach ${other.name} at ${cause}`;
    if (failure !== undefined && failure !== this.#logged.get(other.name))
      logger.warn(
        { reason: failure },
        "a founder does not answer; check that it runs, its --address, and the firewall",
      );
    this.#logged.set(other.name, failure);
    return failure;
  }
}
