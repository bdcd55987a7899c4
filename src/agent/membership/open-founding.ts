/** Connects `Founding` to a machine. */

import { checkMemberName } from "#client/registration/check-member-name.ts";
import type { AgentContext } from "../agent-context.ts";
import { raceWithAbort } from "../race-with-abort.ts";
import type { JoinLogger } from "../rules/wait-log.ts";
import { FounderChecks } from "./founder-checks.ts";
import { Founding, type FoundingPorts } from "./founding.ts";

/** @throws RefusedError or EnvironmentError for unusable settings. */
export function openFounding(context: AgentContext, logger: JoinLogger, signal: AbortSignal): Founding {
  const { machine, token, askAgent } = context;
  const { contact, policy, protection, disk } = machine;
  checkMemberName(contact.name);
  // Make the requests abortable, so that a slow service does not delay a freeze or a stop.
  const abortable: FoundingPorts["token"] = {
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
