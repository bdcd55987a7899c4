/** Destroys a machine and boots a blank one in its place, as an auto-scaling group would. The agents do the rest. */

import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage, RefusedError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { Child } from "#local-cluster/child.ts";
import type { ClusterFolder } from "#local-cluster/folder.ts";
import type { LocalCluster } from "#local-cluster/local-cluster.ts";
import { formatClientUrl } from "#local-cluster/plan.ts";
import type { CertificateAccess } from "./certificate-access.ts";
import { checkSurvivors } from "./check-survivors.ts";
import { Keyboard } from "./keyboard.ts";

type Note = (line: string) => void;

/** Longer than the supervisor's poll interval, because each poll parses the log. */
const POLL_MS = 200;

export class Destroyer {
  readonly #cluster: LocalCluster;
  readonly #access: CertificateAccess;
  readonly #folder: ClusterFolder;
  #isBusy = false;

  constructor(cluster: LocalCluster, access: CertificateAccess, folder: ClusterFolder) {
    this.#cluster = cluster;
    this.#access = access;
    this.#folder = folder;
  }

  /**
   * Replaces a machine, and resolves to its name once the replacement is a voter. The replacement has the same name and
   * ports, so that clients keep their endpoints.
   * @param given A machine's name, or `leader`.
   * @throws RefusedError if nothing was destroyed; EnvironmentError cannot_form, folder, timeout.
   */
  async destroy(given: string, note?: Note): Promise<string> {
    // Two calls at once would each count the other's machine as a survivor.
    if (this.#isBusy) {
      throw new RefusedError("wrong_state", "another machine is still being replaced", {
        advice: "wait until it has joined",
      });
    }
    this.#isBusy = true;
    try {
      const name = given === "leader" ? await this.#cluster.findLeader() : given;
      await this.#replace(name, note);
      return name;
    } finally {
      this.#isBusy = false;
    }
  }

  /** Destroys a machine whenever the user presses its number. */
  bindKeys(note: Note): Keyboard {
    return new Keyboard((key) => {
      const member = this.#cluster.plan.members[Number(key) - 1];
      if (member !== undefined)
        this.destroy(member.name, note).catch((error: unknown) => note(getErrorMessage(error)));
    });
  }

  async #replace(name: string, note: Note | undefined): Promise<void> {
    const { plan, supervisor } = this.#cluster;
    const member = plan.members.find((each) => each.name === name);
    if (member === undefined) {
      throw new RefusedError("no_such_member", `no machine is named ${JSON.stringify(name)}`, {
        advice: `expected one of leader, ${plan.members.map((each) => each.name).join(", ")}`,
      });
    }
    const child = supervisor.children.get(name);
    if (child === undefined) throw new RefusedError("wrong_state", `${name} has not started yet`);
    const others = plan.members.filter((each) => each !== member);
    checkSurvivors(
      name,
      await Promise.all(others.map((each) => this.#access.countVoters(formatClientUrl(each)))),
    );

    supervisor.checkNotStopped();
    await child.end("SIGKILL");
    supervisor.checkNotStopped();
    this.#folder.removeData(name);
    child.start();
    note?.(`${name} was destroyed with its disk; a blank machine starts in its place`);
    await this.#waitUntilJoined(child, formatClientUrl(member), note);
  }

  async #waitUntilJoined(child: Child, url: string, note: Note | undefined): Promise<void> {
    const { supervisor } = this.#cluster;
    const began = performance.now();
    const noted = new Set<string>();
    await supervisor.waitFor(`the new ${child.name} did not join`, [child], async (observe) => {
      if (child.state.type === "ended") throw supervisor.exitError(child);
      await pause(POLL_MS);
      const hasJoined = child.isListening() ? await this.#access.probeRead(url, observe) : undefined;
      for (const step of describeProgress(child.readLog())) {
        if (!noted.has(step)) note?.(`the new ${child.name} ${step}`);
        noted.add(step);
      }
      return hasJoined;
    });
    const seconds = ((performance.now() - began) / 1000).toFixed(1);
    note?.(`the new ${child.name} is a voting member after ${seconds} s`);
  }
}

/** Picks the steps of a replacement from a machine's log, which the agent shares with its member. */
function describeProgress(log: string): readonly string[] {
  return log.split("\n").flatMap((line) => {
    const { msg, reason } = parseJsonObject(line) ?? {};
    if (msg === MSG.waitingToJoin) return [`waits: ${String(reason)}`];
    if (msg === MSG.deadMemberRemoved) return ["removed the dead member from the cluster"];
    return msg === MSG.machineAdded ? ["was added, and is copying the data"] : [];
  });
}
