/**
 * A process's connection limit: the limit on open files, minus a reserve for the WAL, snapshots and peers. Source:
 * etcd `server/embed/etcd.go` `reservedInternalFDNum`.
 */
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import type { Logger } from "#lib/log/logger.ts";
import { throttledLog } from "#lib/log/throttled-log.ts";

const RESERVED = 150;
/** Peers may use this much of the reserve, so that clients cannot cut a member off from its cluster. */
const RESERVED_FOR_PEERS = 50;
/** Used if the limit on open files is unknown. */
const FALLBACK = 20_000;
/** A lower connection limit is reported at the start. */
const ADVISED_MIN = 500;

/** @param limits The content of Linux's `/proc/self/limits`. */
export function connectionLimit(limits = readLimits()): number {
  const [, soft] = /^Max open files\s+(\d+)/m.exec(limits) ?? [];
  return soft === undefined ? FALLBACK : Math.max(1, Number(soft) - RESERVED);
}

/** The accepted connections of all listeners that use `admitConnections`. Descriptors belong to the whole process. */
const open = { client: 0, peer: 0 };

/** Returns a listener's `admits` option. A limit for each listener would let two of them use up the reserve. */
export function admitConnections(kind: keyof typeof open, logger: Logger): (socket: Socket) => boolean {
  const limit = connectionLimit();
  const warn = throttledLog((msg, fields) => logger.warn(msg, fields));
  return (socket) => {
    const isReserved = kind === "peer" && open.peer < RESERVED_FOR_PEERS;
    if (!isReserved && open.client + Math.max(0, open.peer - RESERVED_FOR_PEERS) >= limit) {
      warn("too many open connections; rejecting new connections", { "connections-max": limit });
      return false;
    }
    open[kind] += 1;
    socket.once("close", () => (open[kind] -= 1));
    return true;
  };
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
