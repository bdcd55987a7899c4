import type { RaftLogger } from "#raft/raft-logger.ts";

export const SILENT: RaftLogger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};
