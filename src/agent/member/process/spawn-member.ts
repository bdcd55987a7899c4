/** Starts etcd or `quorate node` as a child that does not outlive this process. */
import { type ChildProcess, type StdioOptions, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { findProgram, requireProgram } from "#lib/files/find-program.ts";
import { findSetpriv } from "#lib/files/find-setpriv.ts";
import { IS_BUILT, PACKAGE_FOLDER } from "#lib/files/package-folder.ts";
import { NO_DEBUGGER_FLAG } from "#lib/start-thread.ts";
import type { MemberLaunch } from "../settings/etcd-command.ts";

const MAIN = join(PACKAGE_FOLDER, IS_BUILT ? "dist/main.js" : "src/main.ts");
/** The command that `bin/quorate` runs for a node. */
const QUORATE = [process.execPath, NO_DEBUGGER_FLAG, "--max-semi-space-size=16", MAIN];

/** Spawns the member, and resolves once it has started. @throws EnvironmentError program_missing */
export async function spawnMember(
  { argv, environment }: MemberLaunch,
  stdio: StdioOptions,
): Promise<ChildProcess> {
  const [name = "", ...args] = argv;
  const commandLine = [...findSetpriv(), ...resolveProgram(name), ...args];
  const [program = "", ...words] = commandLine;
  try {
    const child = spawn(program, words, { env: environment, stdio });
    await once(child, "spawn");
    const kill = (): void => void child.kill("SIGKILL");
    process.once("exit", kill);
    child.once("exit", () => process.off("exit", kill));
    return child;
  } catch (cause) {
    throw new EnvironmentError("program_missing", `cannot run ${name}: ${getErrorMessage(cause)}`, { cause });
  }
}

/**
 * Returns the arguments that run a program. `quorate` always means this installation, which need not be on the PATH.
 * @throws EnvironmentError program_missing
 */
export function resolveProgram(name: string): readonly string[] {
  if (name === "quorate") return QUORATE;
  if (name === "etcd" && findProgram(name) === undefined)
    throw new EnvironmentError("program_missing", 'cannot find an executable "etcd" on the PATH', {
      advice:
        "install etcd (`apt install etcd-server` on Debian), or run quorate's own server with `quorate join -- quorate node`",
    });
  return [requireProgram(name, "give its full path after --")];
}
