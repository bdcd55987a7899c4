/** Gives a fleet's machines and its operator any of two secrets. */
import { strictEqual } from "node:assert/strict";
import { READY } from "#test/support/lab/etcd.ts";
import type { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host, Variables } from "#test/support/lab/fleet/host.ts";
import { awaitStatus, type ClusterStatus, type Operator } from "#test/support/lab/fleet/operator.ts";
import { findJoinUrl } from "#test/support/lab/fleet/under-join.ts";
import type { Finished } from "#test/support/lab/lab.ts";

export class Secrets implements Operator {
  readonly joinUrl: string;
  readonly env: Variables;
  readonly #fleet: Fleet;

  constructor(fleet: Fleet, joinUrl: string, previousJoinUrl = "") {
    this.#fleet = fleet;
    this.joinUrl = joinUrl;
    this.env = { QUORATE_JOIN_URL: joinUrl, QUORATE_PREVIOUS_JOIN_URL: previousJoinUrl };
  }

  operate(command: string, ...flags: readonly string[]): Promise<Finished> {
    return this.#fleet.operateWith({ ...this.#fleet.operatorEnv, ...this.env }, command, ...flags);
  }

  async succeed(command: string, ...flags: readonly string[]): Promise<string> {
    const { code, output } = await this.operate(command, ...flags);
    strictEqual(code, 0, output);
    return output.trimEnd();
  }

  /** Restarts a machine with these secrets, and waits until its member serves. */
  async giveTo(host: Host): Promise<void> {
    await host.restart({ env: this.env });
    await host.program.waitForOutput(READY);
  }

  /** Allows the warnings that belong to a replacement. */
  awaitHealthy(): Promise<ClusterStatus> {
    return awaitStatus(this, ({ state }) => strictEqual(state, "healthy"));
  }
}

/** Runs `quorate adopt`, and returns the secrets that a machine has before, during and after the replacement. */
export async function createNewSecret(
  fleet: Fleet,
  operator: Operator = fleet,
): Promise<Record<"old" | "both" | "fresh", Secrets>> {
  const joinUrl = findJoinUrl((await operator.operate("adopt")).output);
  return {
    old: new Secrets(fleet, fleet.joinUrl),
    both: new Secrets(fleet, joinUrl, fleet.joinUrl),
    fresh: new Secrets(fleet, joinUrl),
  };
}
