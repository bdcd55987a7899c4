/** Picks the steps of a replacement from a machine's log, which the agent shares with its member. Pure. */
import { parseJsonObject } from "#lib/json-object.ts";
import { MSG } from "#lib/log/log-messages.ts";

export function describeProgress(log: string): readonly string[] {
  return log.split("\n").flatMap((line) => {
    const { msg, reason } = parseJsonObject(line) ?? {};
    if (msg === MSG.waitingToJoin) return [`waits: ${String(reason)}`];
    if (msg === MSG.deadMemberRemoved) return ["removed the dead member from the cluster"];
    return msg === MSG.machineAdded ? ["was added, and is copying the data"] : [];
  });
}
