/** Runs commands as a terminal does: in a process group of their own, which Ctrl-C interrupts. */
import { existsSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import type { Lab, StartOptions } from "./lab.ts";
import type { Program } from "./program.ts";
import type { Quorate } from "./quorate.ts";

const CLONE = join(import.meta.dirname, "../../..");

/** Runs `text` in the lab's directory, which stands in for the clone, so that data directories do not end up there. */
export function paste(
  lab: Lab,
  text: string,
  { shell = "bash", ...options }: StartOptions & { readonly shell?: string } = {},
): Program {
  const bin = join(lab.dir, "bin");
  if (!existsSync(bin)) symlinkSync(join(CLONE, "bin"), bin);
  const program = lab.start(text, "setsid", [shell, "-c", `cd "$1"\n${text}`, shell, lab.dir], options);
  onTestFinished(() => signalGroup(program, "SIGKILL"));
  return program;
}

export function signalGroup({ pid, running }: Program, signal: NodeJS.Signals): void {
  if (running && pid !== undefined) process.kill(-pid, signal);
}

/** Returns the first command after the given labels on one of the service's pages. */
export async function copyCommand(service: Quorate, url: string, ...labels: string[]): Promise<string> {
  const page = await service.curl("-H", "Accept: text/html", url);
  const [, command] =
    new RegExp(`${labels.join(".*?")}.*?<pre[^>]*><code>(.*?)</code>`, "s").exec(page) ?? [];
  if (command === undefined) throw new Error(`the page has no command after ${labels.join(", ")}`);
  return command.replaceAll("&#39;", "'").replaceAll("&quot;", '"').replaceAll("&amp;", "&");
}
