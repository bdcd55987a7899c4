import { createServer } from "node:http";
import type { Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { createLogger } from "#lib/log/logger.ts";
import { readHistogram } from "./support/read-histogram.ts";
import { listen } from "./support/serve.ts";
import { openWire, type Wire } from "./support/wire.ts";

interface Probed {
  readonly wire: Wire;
  readonly lines: string[];
  /** The connection of each probe. */
  readonly sockets: Socket[];
}

/** Starts a member whose only peer responds to probes with this body. */
async function startProbing(body: () => string): Promise<Probed> {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const lines: string[] = [];
  const wire = await openWire(1n, { logger: createLogger("warn", (line) => lines.push(line)) });
  const sockets: Socket[] = [];
  const server = createServer((request, response) => {
    if (request.url === "/raft/probing") {
      sockets.push(request.socket);
      response.end(body());
    } else response.writeHead(404).end();
  });
  wire.transport.addPeer(2n, [`http://127.0.0.1:${await listen(server)}`]);
  return { wire, lines, sockets };
}

const filterLines = (lines: readonly string[], text: string): string[] =>
  lines.filter((line) => line.includes(text));

test("the prober measures the round-trip time every four seconds", async () => {
  const { wire, lines } = await startProbing(() => `{"OK":true,"Now":"${new Date().toISOString()}"}\n`);
  const { roundTrip } = wire.stats.histograms;
  for (const count of [1, 2]) {
    vi.advanceTimersByTime(4_000);
    await expect.poll(() => readHistogram(roundTrip, "count", "2")).toBe(count);
  }
  expect(await readHistogram(roundTrip, "sum", "2")).toBeLessThan(10);
  expect(filterLines(lines, "prober")).toEqual([]);
});

test("the prober reuses its connection, and replaces it without a warning when the peer closes it", async () => {
  const { wire, lines, sockets } = await startProbing(() => `{"Now":"${new Date().toISOString()}"}`);
  for (const count of [1, 2, 3]) {
    if (count === 3) sockets[1]?.destroy();
    vi.advanceTimersByTime(4_000);
    await expect.poll(() => readHistogram(wire.stats.histograms.roundTrip, "count", "2")).toBe(count);
  }
  expect(sockets.map((socket) => sockets.indexOf(socket))).toEqual([0, 0, 2]);
  expect(filterLines(lines, "prober")).toEqual([]);
});

test("the prober parses Go's timestamps, and logs clock drift once for two probes", async () => {
  const { wire, lines } = await startProbing(
    () => '{"OK":true,"Now":"2020-01-02T03:04:05.123456789+01:00"}\n',
  );
  const { roundTrip } = wire.stats.histograms;
  for (const count of [1, 2]) {
    vi.advanceTimersByTime(4_000);
    await expect.poll(() => readHistogram(roundTrip, "count", "2")).toBe(count);
  }
  expect(filterLines(lines, "prober found high clock drift")).toHaveLength(1);
});

test.for(["", "{}", '{"OK":true,"Now":"soon"}', "x".repeat(10_000)])(
  "the prober logs the response %j as unhealthy",
  async (body) => {
    const { lines } = await startProbing(() => body);
    vi.advanceTimersByTime(4_000);
    await expect.poll(() => filterLines(lines, "prober detected unhealthy status")).toHaveLength(1);
  },
);
