/** The auth workload: an administrator enables auth, then grants and revokes a permission that a guest tries to use. */

import { RPC_ERRORS, type RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { RequestOutcome } from "#node/replica/effects.ts";
import type { Log } from "#test/support/linearizability/v3/check.ts";
import {
  administer,
  checkGrants,
  type Denial,
  type Grant,
  ROOT,
  type Step,
  type StepResult,
} from "#test/support/linearizability/v3/grants.ts";
import { Violation } from "../violation.ts";
import type { NodeEnvironment } from "./environment.ts";
import type { SimNode } from "./node.ts";
import { proposeAs } from "./propose-as.ts";

/** The chance per tick, in permille, that a pause ends. */
const PAUSE_END_PERMILLE = 50;
/** Transient errors, after which a client retries. */
export const RETRYABLE: ReadonlySet<RpcError> = new Set([RPC_ERRORS.authOldRevision, RPC_ERRORS.userEmpty]);

export class AuthClients {
  readonly grants: Grant[] = [];
  readonly denials: Denial[] = [];
  readonly #world: NodeEnvironment;
  readonly #steps: Generator<Step, never, StepResult>;
  #step: Step;
  #isWaiting = false;

  constructor(world: NodeEnvironment, clock: () => number) {
    this.#world = world;
    this.#steps = administer(clock, this.grants);
    this.#step = this.#steps.next().value;
  }

  /** @param node Must be running. */
  tick(node: SimNode): void {
    if (this.#isWaiting) return;
    const step = this.#step;
    if (step.type === "pause") {
      if (this.#world.random.chance(PAUSE_END_PERMILLE)) this.#handleResult({ type: "unknown" });
      return;
    }
    this.#isWaiting = true;
    const onOutcome = (outcome: RequestOutcome): void => this.#handleResult(toStepResult(outcome, node));
    if (step.type === "readRevision") node.request((replica) => replica.requests.readIndex(), onOutcome);
    else proposeAs(node, ROOT, step.type, step.request, onOutcome);
  }

  /**
   * Checks the recorded grants and denials against the log.
   * @throws Violation
   */
  verify(log: Log): void {
    const wrong = checkGrants(log, this.grants, this.denials);
    if (wrong !== undefined) throw new Violation("permissions", wrong);
    this.#world.countState("rights taken away", this.grants.filter(({ until }) => until < Infinity).length);
    this.#world.countState("writes without a right", this.denials.length);
  }

  #handleResult(stepResult: StepResult): void {
    this.#isWaiting = false;
    this.#step = this.#steps.next(stepResult).value;
  }
}

function toStepResult(outcome: RequestOutcome, { replica }: SimNode): StepResult {
  if (outcome.type === "failed") return { type: "unknown" };
  if (outcome.type !== "rejected") return { type: "done", revision: replica.v3.kv.revision };
  return RETRYABLE.has(outcome.error) ? { type: "unknown" } : { type: "refused" };
}
