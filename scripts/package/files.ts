/** File operations for assembling packages. Each creates the folders that it needs. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

export const ARCHITECTURE: string = process.arch === "x64" ? "amd64" : process.arch;

export function run(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { encoding: "utf8", stdio: "pipe" }).trim();
}

/** Runs ldd without the variables that choose other libraries, because they will not be set where a package runs. */
export function runLdd(...args: readonly string[]): string {
  return run("env", "-u", "LD_LIBRARY_PATH", "-u", "LD_PRELOAD", "ldd", ...args);
}

/** Returns the paths of the shared libraries that the binaries load. */
export function listLibraries(binaries: readonly string[]): string[] {
  return runLdd(...binaries).match(/\/.+(?= \(0x)/g) ?? [];
}

export function write(file: string, content: string | Buffer, mode = 0o644): void {
  writeFileSync(withFolder(file), content, { mode });
}

/** Copies a file. Follows links, and keeps only the executable bit of the mode. */
export function copy(from: string, to: string): void {
  write(to, readFileSync(from), statSync(from).mode & 0o100 ? 0o755 : 0o644);
}

export function link(target: string, file: string): void {
  symlinkSync(target, withFolder(file));
}

/** Copies a folder with hard links, which take no time or space. */
export function linkFolder(from: string, to: string): void {
  run("cp", "--archive", "--link", from, withFolder(to));
}

/** Adds a path within `folder` to a tar file. */
export function appendToTar(file: string, folder: string, path: string, owner = "0"): void {
  const owners = ["--numeric-owner", `--owner=${owner}`, `--group=${owner}`];
  run("tar", "--append", "--sort=name", ...owners, "--file", file, "--directory", folder, path);
}

function withFolder(file: string): string {
  mkdirSync(dirname(file), { recursive: true });
  return file;
}
