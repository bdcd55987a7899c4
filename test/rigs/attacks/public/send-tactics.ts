/** Sends all tactics at once, within the attacker's bandwidth. */
import { openSync, readSync } from "node:fs";
import { runEvery } from "../traffic.ts";
import { AttackerClient } from "./attacker-client.ts";
import { prepareTactics } from "./tactics.ts";

const BYTES_PER_SECOND = 1_000_000;
const TICK_MS = 20;
const HEAD_START_SECONDS = 40;
/** After a stall, the attacker makes up for at most this much time. */
const CATCH_UP_SECONDS = 0.25;

const buffer = Buffer.alloc(4096);

/** The kernel's count includes packet headers, handshakes and acknowledgements. */
function readSentBytes(devices: number): number {
  const table = buffer.toString("latin1", 0, readSync(devices, buffer, 0, buffer.length, 0));
  return Number(/eth0:(?:\s*\d+){8}\s+(\d+)/.exec(table)?.[1]);
}

/** Sends until `stopTraffic` is called. Returns a function that describes what the attacker has sent and got. */
export async function sendTactics(): Promise<() => string> {
  // This stays open, because the attack may use up the process's file descriptors.
  const devices = openSync("/proc/self/net/dev", "r");
  const runs = Object.entries(await prepareTactics(new AttackerClient())).map(([name, tactic]) => ({
    name,
    tactic,
    client: new AttackerClient(),
    due: 0,
    open: 0,
    peak: 0,
  }));
  const start = { ms: performance.now(), bytes: readSentBytes(devices) };
  const getSeconds = (): number => (performance.now() - start.ms) / 1000;
  let lastSeconds = 0;
  let allowedBytes = start.bytes;

  runEvery(TICK_MS, () => {
    const seconds = getSeconds();
    const passed = Math.min(seconds - lastSeconds, CATCH_UP_SECONDS);
    const sentBytes = readSentBytes(devices);
    lastSeconds = seconds;
    allowedBytes = Math.min(allowedBytes + passed * BYTES_PER_SECOND, sentBytes + BYTES_PER_SECOND);
    if (sentBytes > allowedBytes) return;
    const started = runs.filter(
      ({ tactic }) => seconds >= HEAD_START_SECONDS || tactic.hasHeadStart === true,
    );
    for (const run of started)
      for (run.due += passed * run.tactic.perSecond; run.due >= 1; run.due--) {
        if (run.open >= run.tactic.openMax) continue;
        run.peak = Math.max(run.peak, ++run.open);
        void run.tactic.act(run.client).then(() => run.open--);
      }
  });

  return () => {
    const megabytes = (readSentBytes(devices) - start.bytes) / getSeconds() / 1e6;
    const rows = runs.map(
      ({ name, peak, client }) =>
        `  ${name.padEnd(30)}${String(peak).padStart(6)} at once  ${client.describeOutcomes()}`,
    );
    return [`The attacker sent ${megabytes.toFixed(2)} MB/s.`, ...rows].join("\n");
  };
}
