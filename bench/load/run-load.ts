import { join } from "node:path";
import type { Run } from "../run.ts";
import type { Loads } from "./main.ts";

/** Runs the load generator in its own process, on the load's core. */
export async function runLoad<W extends keyof Loads>(
  run: Run,
  work: W,
  load: Parameters<Loads[W]>[0],
): Promise<Awaited<ReturnType<Loads[W]>>> {
  const args = [join(import.meta.dirname, "main.ts"), JSON.stringify({ work, ...load })];
  return JSON.parse(await run.processes.run("load", process.execPath, args)) as Awaited<ReturnType<Loads[W]>>;
}
