/** Runs a child program that shares this process's standard output and standard error. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { getErrorCode, getErrorMessage } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";

export interface ProgramFailure {
  /** 1 if a signal ended the program, or if it could not start. */
  readonly exitCode: number;
  /** The message in Go's wording. */
  readonly message: string;
}

/** Runs a program until it exits. Returns how it failed, or undefined if it succeeded. */
export async function runProgram(
  [program = "", ...args]: readonly string[],
  environment: Environment,
): Promise<ProgramFailure | undefined> {
  const child = spawn(program, args, { stdio: ["ignore", "inherit", "inherit"], env: { ...environment } });
  try {
    const [code, signal] = (await once(child, "close")) as [number | null, NodeJS.Signals | null];
    if (code === 0) return undefined;
    const message = code === null ? `signal: ${signal}` : `exit status ${code}`;
    return { exitCode: code ?? 1, message };
  } catch (error) {
    const isUnknown = getErrorCode(error) === "ENOENT";
    const message = isUnknown
      ? `exec: "${program}": executable file not found in $PATH`
      : getErrorMessage(error);
    return { exitCode: 1, message };
  }
}
