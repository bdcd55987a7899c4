/** The agent's watchdog: tells a member that hangs from one that is only starting, busy or without a quorum. */
import { setTimeout as sleep } from "node:timers/promises";
import { requestMember } from "#wire/client/http-client.ts";
import type { OwnPort } from "../own-port.ts";

/**
 * The timeout is counted in missed probes and not by the clock, so that suspending the machine costs only one probe.
 */
const PROBES_PER_TIMEOUT = 6;
/**
 * etcd and the node respond to this request once they have read their log. They need neither a quorum nor their
 * database for it.
 */
const PROBE = { method: "GET", path: "/raft/probing", responseBytesMax: 4096 } as const;

/**
 * Waits until a member that has responded before has been silent for `timeoutMs`. A rejection, for example of an
 * expired certificate, shows that the member is alive. So do writes to disk, because a node may block until a
 * defragmentation has finished.
 * @returns false if `signal` aborts first.
 */
export async function detectHang(
  peerPort: OwnPort,
  countDiskBytes: () => number,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  const intervalMs = Math.ceil(timeoutMs / PROBES_PER_TIMEOUT);
  let hasStarted = false;
  let missed = 0;
  while (!signal.aborted) {
    if (missed === PROBES_PER_TIMEOUT) return true;
    const diskBytes = countDiskBytes();
    const [answer] = await Promise.all([
      peerPort.request((url, options) => requestMember(url, PROBE, options), intervalMs, signal),
      sleep(intervalMs, undefined, { ref: false }),
    ]);
    hasStarted ||= answer.type === "answer" && answer.value.status === 200;
    const isSilent = answer.type === "timeout" && countDiskBytes() === diskBytes;
    missed = hasStarted && isSilent ? missed + 1 : 0;
  }
  return false;
}
