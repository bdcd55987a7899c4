/** Measures when the store had no quorum, by writing to its members directly. */
import { sendRequest } from "#test/support/lab/rig/http.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import type { Outage } from "./history.ts";

/** An ordinary election takes up to 2 s, and members must survive it. */
const OUTAGE_MS_MIN = 3000;
const INTERVAL_MS = 200;
const TIMEOUT_MS = 500;

/** Runs until `signal` aborts, and returns the periods in which no member accepted a write. */
export async function measureStoreOutages(urls: readonly string[], signal: AbortSignal): Promise<Outage[]> {
  const outages: Outage[] = [];
  let last = performance.now();
  const probe = async (url: string): Promise<void> => {
    for (; !signal.aborted; await pause(INTERVAL_MS)) {
      if (!(await acceptsWrite(url))) continue;
      const now = performance.now();
      if (now - last >= OUTAGE_MS_MIN) outages.push({ from: last, to: now });
      last = now;
    }
  };
  await Promise.all(urls.map(probe));
  return outages;
}

function acceptsWrite(url: string): Promise<boolean> {
  return sendRequest(`${url}/v2/keys/probe`, { method: "PUT", signal: AbortSignal.timeout(TIMEOUT_MS) }).then(
    ({ status }) => status < 300,
    () => false,
  );
}
