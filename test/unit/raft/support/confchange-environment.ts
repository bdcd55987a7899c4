import { RefusedError } from "#lib/errors.ts";
import { type ConfChangeSingle, EMPTY_CONF_STATE } from "#raft/conf.ts";
import { applySimpleChange, type ConfChangeResult, enterJoint, leaveJoint } from "#raft/confchange.ts";
import { Tracker } from "#raft/tracker.ts";
import { type Directive, type Environment, getArgValue } from "./datadriven.ts";
import { parseChanges } from "./script-text.ts";

/**
 * Runs changes on a configuration that starts empty: `simple`, `enter-joint [autoleave=true]` and `leave-joint`, with
 * the changes as input. The log's last index counts the commands, so that a member's `next` shows when it was added.
 */
export const confchangeEnvironment: Environment = {
  name: "confchange",
  commands: ["simple", "enter-joint", "leave-joint"],
  start: () => {
    const tracker = new Tracker(10, 0);
    tracker.adopt(EMPTY_CONF_STATE, new Set(), 0);
    let lastIndex = 0;
    return (directive) => {
      const index = lastIndex++;
      try {
        const { config, added } = change(tracker, directive, parseChanges(directive.input));
        tracker.adopt(config, added, index);
      } catch (error) {
        if (error instanceof RefusedError) return error.message;
        throw error;
      }
      return `${tracker.describeConfig()}\n${tracker.describeMembers()}`;
    };
  },
};

function change(
  tracker: Tracker,
  directive: Directive,
  changes: readonly ConfChangeSingle[],
): ConfChangeResult {
  switch (directive.command) {
    case "simple":
      return applySimpleChange(tracker.config, changes);
    case "enter-joint":
      return enterJoint(tracker.config, getArgValue(directive, "autoleave") === "true", changes);
    case "leave-joint":
      if (changes.length > 0) throw new Error("leave-joint takes no changes");
      return leaveJoint(tracker.config);
    default:
      throw new Error("unknown command");
  }
}
