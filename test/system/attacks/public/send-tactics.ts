/** The attacker's process. It attacks until SIGTERM, and then prints what it has sent and got. */
import { openSync, readSync } from "node:fs";
import { AttackerClient } from "./attacker-client.ts";
import { prepareTactics } from "./tactics.ts";

const BYTES_PER_SECOND = 1_000_000;
const TICK_MS = 20;
/** After a stall, the attacker makes up for at most this much time. */
const CATCH_UP_SECONDS = 0.25;

/** This stays open, because the attack may use up the process's file descriptors. */
const devices = openSync("/proc/self/net/dev", "r");
const buffer = Buffer.alloc(4096);

/** The kernel's count includes packet headers, handshakes and acknowledgements. */
function readSentBytes(): number {
  const table = buffer.toString("latin1", 0, readSync(devices, buffer, 0, buffer.length, 0));
  return Number(/eth0:(?:\s*\d+){8}\s+(\d+)/.exec(table)?.[1]);
}

const runs = Object.entries(await prepareTactics(new AttackerClient())).map(([name, tactic]) => ({
  name,
  tactic,
  client: new AttackerClient(),
  due: 0,
  open: 0,
  peak: 0,
}));
const start = { ms: performance.now(), bytes: readSentBytes(), cpu: process.cpuUsage() };
const getSeconds = (): number => (performance.now() - start.ms) / 1000;
let lastSeconds = 0;
let allowedBytes = start.bytes;

function tick(): void {
  const seconds = getSeconds();
  const passed = Math.min(seconds - lastSeconds, CATCH_UP_SECONDS);
  const sentBytes = readSentBytes();
  lastSeconds = seconds;
  allowedBytes = Math.min(allowedBytes + passed * BYTES_PER_SECOND, sentBytes + BYTES_PER_SECOND);
  if (sentBytes > allowedBytes) return;
  for (const run of runs)
    for (run.due += passed * run.tactic.perSecond; run.due >= 1; run.due--) {
      if (run.open >= run.tactic.openMax) continue;
      run.peak = Math.max(run.peak, ++run.open);
      void run.tactic.act(run.client).then(() => run.open--);
    }
}

function summarize(): string {
  const seconds = getSeconds();
  const { user, system } = process.cpuUsage(start.cpu);
  const megabytes = (readSentBytes() - start.bytes) / seconds / 1e6;
  const rows = runs.map(({ name, peak, client }) => {
    const outcomes = Array.from(client.outcomes, ([outcome, count]) => `${outcome}: ${count}`);
    return `  ${name.padEnd(30)}${String(peak).padStart(6)} at once  ${outcomes.toSorted().join(", ")}\n`;
  });
  const cpuPercent = Math.round((user + system) / 1e4 / seconds);
  return `The attacker sent ${megabytes.toFixed(2)} MB/s, with ${cpuPercent} % of a core.\n${rows.join("")}`;
}

setInterval(tick, TICK_MS);
process.on("SIGTERM", () => process.stdout.write(summarize(), () => process.exit(0)));
process.stdout.write("The attack has begun.\n");
