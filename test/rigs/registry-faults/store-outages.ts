/** Measures when the store accepted no writes, by writing to its members directly. */
import { sendRequest } from "#test/support/lab/rig/http.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { OUTAGE_GRACE_MS } from "./check.ts";
import type { Outage } from "./history.ts";

/** An ordinary election takes up to 2 s, and members must survive it. */
const OUTAGE_MS_MIN = 3000;
const INTERVAL_MS = 200;
const TIMEOUT_MS = 500;

/** Runs until `signal` aborts, and returns the periods in which no member accepted a write in time. */
export async function measureStorePauses(urls: readonly string[], signal: AbortSignal): Promise<Outage[]> {
  const pauses: Outage[] = [];
  let last = performance.now();
  const probe = async (url: string): Promise<void> => {
    for (; !signal.aborted; await pause(INTERVAL_MS)) {
      if (!(await acceptsWrite(url))) continue;
      const now = performance.now();
      if (now - last > INTERVAL_MS + TIMEOUT_MS) pauses.push({ from: last, to: now });
      last = now;
    }
  };
  await Promise.all(urls.map(probe));
  return pauses;
}

/**
 * Returns the periods in which pauses took up most of the time that etcd gives a request. They are added up, because a
 * registration takes several calls, and so misses a short moment between two pauses that is enough for one write.
 */
export function findStoreOutages(pauses: readonly Outage[]): Outage[] {
  return pauses.flatMap(({ from }, at) => {
    const deadline = from + OUTAGE_GRACE_MS;
    const met = pauses.slice(at).filter((each) => each.from < deadline);
    const lostMs = met.reduce((sum, each) => sum + Math.min(each.to, deadline) - each.from, 0);
    return lostMs < OUTAGE_MS_MIN ? [] : { from, to: Math.max(...met.map(({ to }) => to)) };
  });
}

function acceptsWrite(url: string): Promise<boolean> {
  return sendRequest(`${url}/v2/keys/probe`, { method: "PUT", signal: AbortSignal.timeout(TIMEOUT_MS) }).then(
    ({ status }) => status < 300,
    () => false,
  );
}
