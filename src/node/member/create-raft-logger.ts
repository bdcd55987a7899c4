/** Adapts the node's logger to the Raft core. */
import type { Logger } from "#lib/log/logger.ts";
import type { RaftLogger } from "#raft/raft-logger.ts";

/**
 * Raft logs this whenever two writes overlap, because each write covers all unstable entries and the first has already
 * confirmed them. The line is only useful for debugging.
 */
const CONFIRMED_TWICE = /^entry at index \d+ missing from unstable log; ignoring$/;

export function createRaftLogger(logger: Logger): RaftLogger {
  const lines = logger.named("raft");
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
