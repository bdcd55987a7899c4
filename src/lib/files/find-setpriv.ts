/** Ties the life of a child process to its parent's. */
import { spawnSync } from "node:child_process";
import { findProgram } from "./find-program.ts";

/**
 * Returns the command prefix that makes Linux kill a program when its parent dies. It is empty if that is not possible
 * here.
 */
export function findSetpriv(): readonly string[] {
  const setpriv = findProgram("setpriv");
  if (setpriv === undefined) return [];
  const flags = ["--pdeathsig", "KILL", "--"];
  // BusyBox's setpriv lacks the flag, and a sandbox may deny its system calls.
  const { status } = spawnSync(setpriv, [...flags, setpriv, "--version"], { stdio: "ignore" });
  return status === 0 ? [setpriv, ...flags] : [];
}
