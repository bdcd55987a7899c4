/** Enables auth, and then grants and revokes a permission under load, as `grants.ts` expects. */

import { toNumber } from "#etcd-api/proto/codec.ts";
import { buildCall, type RpcCall } from "#test/e2e/node/v3/differential/rpcs.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import {
  administer,
  type Grant,
  ROOT,
  type Step,
  type StepResult,
} from "#test/support/linearizability/v3/grants.ts";
import { encodeText } from "#test/support/linearizability/v3/requests.ts";
import { createSeededRandom, type Random } from "#test/support/random.ts";
import { sendAs } from "./calls.ts";
import type { History } from "./client.ts";
import type { Members } from "./members.ts";

const REST_MS = 800;
const AGAIN_MS = 20;

export class Administrator {
  /** Auth is enabled once this has an entry. */
  readonly grants: Grant[] = [];
  readonly #members: Members;
  readonly #random: Random;
  readonly #steps: Generator<Step, never, StepResult>;

  constructor(members: Members, history: History, seed: number) {
    this.#members = members;
    this.#random = createSeededRandom(seed);
    this.#steps = administer(() => history.tick(), this.grants);
  }

  async run(signal: AbortSignal): Promise<void> {
    for (let step = this.#steps.next().value; !signal.aborted;) {
      if (step.type === "pause") await pause(this.#random.below(REST_MS), signal);
      const stepResult: StepResult =
        step.type === "pause" ? { type: "unknown" } : await this.#send(toRequest(step), signal);
      step = this.#steps.next(stepResult).value;
    }
  }

  async #send(request: RpcCall, signal: AbortSignal): Promise<StepResult> {
    while (!signal.aborted) {
      const reply = await sendAs(this.#random.pick(this.#members.all), ROOT, request);
      if (reply.type === "notDone") {
        await pause(AGAIN_MS);
        continue;
      }
      if (reply.type !== "answered") return reply;
      const { header } = reply.message as { readonly header: { readonly revision: bigint } };
      return { type: "done", revision: toNumber(header.revision) };
    }
    return { type: "unknown" };
  }
}

function toRequest(step: Exclude<Step, { type: "pause" }>): RpcCall {
  switch (step.type) {
    case "readRevision":
      return buildCall("range", { key: encodeText("nothing") });
    case "authUserAdd":
      return buildCall("userAdd", step.request);
    case "authRoleAdd":
      return buildCall("roleAdd", step.request);
    case "authRoleGrantPermission":
      return buildCall("roleGrantPermission", step.request);
    case "authUserGrantRole":
      return buildCall("userGrantRole", step.request);
    case "authUserRevokeRole":
      return buildCall("userRevokeRole", step.request);
    case "authRoleDelete":
      return buildCall("roleDelete", step.request);
    case "authEnable":
      return buildCall("authEnable", step.request);
    default:
      return step satisfies never;
  }
}
