/** An administrator who turns auth on, gives a right and takes it away again; and the guest who has it at times. */
import type { Outcome } from "../../../src/node/replica/effects.ts";
import { RPC_ERRORS, type RpcError } from "../../../src/wire/proto/rpc-error.ts";
import type { Log } from "../../linearizability/v3/check.ts";
import {
  administer,
  checkSeasons,
  type Denial,
  type Heard,
  ROOT,
  type Season,
  type Step,
} from "../../linearizability/v3/seasons.ts";
import { Violation } from "../checkers/checker.ts";
import type { SimNode } from "./node.ts";
import { proposeAs } from "./propose-as.ts";
import type { NodeSurroundings } from "./surroundings.ts";

/** Chances in a thousand, each tick, that a rest is over. */
const RESTS_END = 50;
/** Not of the request, but of when and where it was made: ask again. */
export const ASK_AGAIN: ReadonlySet<RpcError> = new Set([RPC_ERRORS.authOldRevision, RPC_ERRORS.userEmpty]);

export class Officials {
  readonly seasons: Season[] = [];
  readonly denials: Denial[] = [];
  readonly #world: NodeSurroundings;
  readonly #steps: Generator<Step, never, Heard>;
  #step: Step;
  #isWaiting = false;

  constructor(world: NodeSurroundings, clock: () => number) {
    this.#world = world;
    this.#steps = administer(clock, this.seasons);
    this.#step = this.#steps.next().value;
  }

  /** One tick, with a node that runs. */
  tick(node: SimNode): void {
    if (this.#isWaiting) return;
    const step = this.#step;
    if (step.type === "rest") {
      if (this.#world.random.chance(RESTS_END)) this.#hear({ type: "unknown" });
      return;
    }
    this.#isWaiting = true;
    const tell = (outcome: Outcome): void => this.#hear(heardOf(outcome, node));
    if (step.type === "look") node.request((replica) => replica.requests.readIndex(), tell);
    else proposeAs(node, ROOT, step.type, step.request, tell);
  }

  /** @throws Violation */
  judge(log: Log): void {
    const wrong = checkSeasons(log, this.seasons, this.denials);
    if (wrong !== undefined) throw new Violation("permissions", wrong);
    this.#world.reached("rights taken away", this.seasons.filter(({ until }) => until < Infinity).length);
    this.#world.reached("writes without a right", this.denials.length);
  }

  #hear(heard: Heard): void {
    this.#isWaiting = false;
    this.#step = this.#steps.next(heard).value;
  }
}

function heardOf(outcome: Outcome, { replica }: SimNode): Heard {
  if (outcome.type === "failed") return { type: "unknown" };
  if (outcome.type !== "refused") return { type: "done", revision: replica.v3.kv.revision };
  return ASK_AGAIN.has(outcome.error) ? { type: "unknown" } : { type: "refused" };
}
