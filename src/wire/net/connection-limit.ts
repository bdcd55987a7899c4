/**
 * A listener's connection limit: the limit on open files, minus a reserve for the WAL, snapshots and peers. Source:
 * etcd `server/embed/etcd.go` `reservedInternalFDNum`.
 */
import { readFileSync } from "node:fs";
import type { Logger } from "../../lib/logger.ts";

const RESERVED = 150;
/** Used if the limit on open files is unknown. */
const FALLBACK = 20_000;
/** A lower connection limit is reported at the start. */
const ADVISED_MIN = 500;

/** @param limits The content of Linux's `/proc/self/limits`. */
export function connectionLimit(limits: string = readLimits()): number {
  const [, soft] = /^Max open files\s+(\d+)/m.exec(limits) ?? [];
  return soft === undefined ? FALLBACK : Math.max(1, Number(soft) - RESERVED);
}

/** Warns if the limit on open files leaves few connections. Clients would see only closed connections. */
export function warnOfLowConnectionLimit(logger: Logger): void {
  const limit = connectionLimit();
  if (limit >= ADVISED_MIN) return;
  logger.warn(
    "the limit on open files allows few connections; raise it with `ulimit -n 65536` or LimitNOFILE= in the systemd unit",
    { "max-connections": limit, "reserved-files": RESERVED },
  );
}

function readLimits(): string {
  try {
    return readFileSync("/proc/self/limits", "utf8");
  } catch {
    return "";
  }
}
