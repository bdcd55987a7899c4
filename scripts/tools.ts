/** Runs development tools under the current Node by putting it first on the PATH. */
import { spawnSync } from "node:child_process";
import { delimiter, dirname, join } from "node:path";

export const root = join(import.meta.dirname, "..");

/** Runs a tool and returns its exit code, or 1 if it cannot start. */
export function runTool(name: string, args: readonly string[]): number {
  const path = [dirname(process.execPath), process.env["PATH"] ?? ""].join(delimiter);
  const done = spawnSync(join(root, "node_modules/.bin", name), args, {
    cwd: root,
    stdio: "inherit",
    env: { ...process.env, PATH: path },
    shell: process.platform === "win32",
  });
  return done.status ?? 1;
}
