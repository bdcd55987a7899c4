/** Compares the bare gRPC transport with @grpc/grpc-js, using empty messages. */
import { connect } from "node:net";
import { join } from "node:path";
import { runH2load } from "../h2load.ts";
import { findFreePort } from "../processes.ts";
import type { Comparison, Report } from "../report.ts";
import { alternate, summarizeRounds } from "../rounds.ts";
import { createServerFolder, printProgress, type Run } from "../run.ts";

const CONTENDERS = ["quorate", "grpc-js"] as const;
const PATH = "/bench.Empty/Call";
/** `streams` is the number of concurrent calls per connection. */
const LOADS = [
  { connections: 100, streams: 10 },
  { connections: 10, streams: 100 },
  { connections: 1, streams: 1 },
] as const;

interface Contender {
  readonly name: (typeof CONTENDERS)[number];
  readonly url: string;
  readonly pid: number;
}

export async function measureGrpc(run: Run): Promise<Report> {
  const folder = createServerFolder(run, "grpc");
  const contenders: Contender[] = [];
  for (const name of CONTENDERS) contenders.push(await start(run, name));
  const comparisons: Comparison[] = [];
  for (const { connections, streams } of LOADS) {
    const title = `gRPC, empty answers, ${connections} x ${streams} calls at a time`;
    const rounds = await alternate(contenders, run.rounds, async ({ name, url, pid }) => {
      const load = { url, connections, streams, seconds: run.seconds, folder };
      const measured = await runH2load(run.processes, load, pid);
      printProgress(`  ${title}: ${name} ${Math.round(measured.value)}/s`);
      return measured;
    });
    const lines = contenders.map(({ name }, at) => ({
      server: name,
      sample: summarizeRounds(rounds[at] ?? []),
    }));
    comparisons.push({ title, unit: "/s", better: "more", lines });
  }
  return { comparisons, missing: [] };
}

async function start(run: Run, name: Contender["name"]): Promise<Contender> {
  const port = await findFreePort();
  const script = join(import.meta.dirname, "../servers/grpc-empty.ts");
  const ready = (): Promise<boolean> => isListening(port);
  const { pid } = await run.processes.start("server", process.execPath, [script, name, String(port)], ready);
  return { name, url: `http://127.0.0.1:${port}${PATH}`, pid };
}

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}
