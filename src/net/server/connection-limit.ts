/**
 * A process's connection limit: the limit on open files, minus a reserve for the WAL, snapshots and peers. Source:
 * etcd `server/embed/etcd.go` `reservedInternalFDNum`.
 */
import type { Logger } from "pino";
import { readOrEmpty } from "#lib/files/read-or-empty.ts";

const RESERVED = 150;
/** Peers or DNS clients get `RESERVED_FOR_SIDE` files from the reserve, plus `SIDE_SHARE` of the connection limit. */
const RESERVED_FOR_SIDE = 50;
const SIDE_SHARE = 0.1;
/** Used if the limit on open files is unknown. */
const FALLBACK = 20_000;
/** If the connection limit is lower than this, a warning is logged at the start. */
const ADVISED_MIN = 500;

/**
 * Returns the most connections that this process may have open.
 * @param limits The content of Linux's `/proc/self/limits`.
 */
export function getConnectionLimit(limits = readOrEmpty("/proc/self/limits")): number {
  const [, soft] = /^Max open files\s+(\d+)/m.exec(limits) ?? [];
  return soft === undefined ? FALLBACK : Math.max(1, Number(soft) - RESERVED);
}

/**
 * Splits the connection limit in two, so that a flood of one kind of connection leaves room for the other kind. `main`
 * is for API clients. `side` is for a node's peers, or for a service's DNS clients.
 */
export function divideConnectionLimit(limit = getConnectionLimit()): Record<"main" | "side", number> {
  const side = Math.floor(limit * SIDE_SHARE);
  return { main: limit - side, side: side + RESERVED_FOR_SIDE };
}

/** Warns if the limit on open files leaves few connections. Clients would see only closed connections. */
export function warnIfConnectionLimitLow(logger: Logger): void {
  const limit = getConnectionLimit();
  if (limit >= ADVISED_MIN) return;
  logger.warn(
    { "max-connections": limit, "reserved-files": RESERVED },
    "the limit on open files allows few connections; raise it with `ulimit -n 65536` or LimitNOFILE= in the systemd unit",
  );
}
