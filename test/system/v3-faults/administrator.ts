/** Enables auth, and then grants and revokes a permission under load, as `grants.ts` expects. */

import { type Ask, ask } from "#test/interop/v3/differential/rpcs.ts";
import { administer, type Grant, ROOT, type Step, type StepResult } from "#test/linearizability/v3/grants.ts";
import { bytesOf } from "#test/linearizability/v3/requests.ts";
import { type Random, seededRandom } from "#test/stress/torture/random.ts";
import {
  encodeAuthEnableRequest,
  encodeAuthRoleAddRequest,
  encodeAuthRoleDeleteRequest,
  encodeAuthRoleGrantPermissionRequest,
  encodeAuthUserAddRequest,
  encodeAuthUserGrantRoleRequest,
  encodeAuthUserRevokeRoleRequest,
  encodeRangeRequest,
  newRangeRequest,
} from "#wire/proto/gen/rpc.ts";
import { pause } from "../node-faults/pause.ts";
import { askAs } from "./calls.ts";
import type { History } from "./client.ts";
import type { AnyMember } from "./members.ts";

const REST_MS = 800;
const AGAIN_MS = 20;

export class Administrator {
  /** Auth is enabled once this has an entry. */
  readonly grants: Grant[] = [];
  readonly #members: AnyMember;
  readonly #random: Random;
  readonly #steps: Generator<Step, never, StepResult>;

  constructor(members: AnyMember, history: History, seed: number) {
    this.#members = members;
    this.#random = seededRandom(seed);
    this.#steps = administer(() => history.tick(), this.grants);
  }

  async run(signal: AbortSignal): Promise<void> {
    for (let step = this.#steps.next().value; !signal.aborted; ) {
      if (step.type === "pause") await pause(this.#random.below(REST_MS), signal);
      const heard: StepResult =
        step.type === "pause" ? { type: "unknown" } : await this.#hear(requestOf(step), signal);
      step = this.#steps.next(heard).value;
    }
  }

  async #hear(request: Ask, signal: AbortSignal): Promise<StepResult> {
    while (!signal.aborted) {
      const reply = await askAs(this.#members.any(this.#random), ROOT, request);
      if (reply.type === "notDone") {
        await pause(AGAIN_MS);
        continue;
      }
      if (reply.type !== "answered") return reply;
      const { header } = reply.message as { readonly header: { readonly revision: number } };
      return { type: "done", revision: header.revision };
    }
    return { type: "unknown" };
  }
}

function requestOf(step: Exclude<Step, { type: "pause" }>): Ask {
  switch (step.type) {
    case "readRevision":
      return ask("range", encodeRangeRequest, newRangeRequest({ key: bytesOf("nothing") }));
    case "authUserAdd":
      return ask("userAdd", encodeAuthUserAddRequest, step.request);
    case "authRoleAdd":
      return ask("roleAdd", encodeAuthRoleAddRequest, step.request);
    case "authRoleGrantPermission":
      return ask("roleGrantPermission", encodeAuthRoleGrantPermissionRequest, step.request);
    case "authUserGrantRole":
      return ask("userGrantRole", encodeAuthUserGrantRoleRequest, step.request);
    case "authUserRevokeRole":
      return ask("userRevokeRole", encodeAuthUserRevokeRoleRequest, step.request);
    case "authRoleDelete":
      return ask("roleDelete", encodeAuthRoleDeleteRequest, step.request);
    case "authEnable":
      return ask("authEnable", encodeAuthEnableRequest, step.request);
    default:
      return step satisfies never;
  }
}
