/** What the Raft core says, as lines of the node's log. */
import type { Logger } from "../../lib/logger.ts";
import type { RaftLogger } from "../raft/raft-logger.ts";

/**
 * Said at every write that was ordered while another was under way: each names all that is not stable yet, and the one
 * before has confirmed it. Only those who look for faults in the core want to read it.
 */
const CONFIRMED_TWICE = /^entry at index \d+ missing from unstable log; ignoring$/;

export function raftLogLines(logger: Logger): RaftLogger {
  const lines = logger.named("raft/raft.go");
  return {
    debug: (text) => lines.debug(text()),
    info: (text) => {
      const line = text();
      if (CONFIRMED_TWICE.test(line)) lines.debug(line);
      else lines.info(line);
    },
    warn: (text) => lines.warn(text()),
    error: (text) => lines.error(text()),
  };
}
