/** Runs the development tools that the clone has installed. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";

export const root = join(import.meta.dirname, "..");

/** Runs a tool and returns its exit code, or 1 if it cannot start. */
export function runTool(name: string, args: readonly string[]): number {
  const done = spawnSync(join(root, "node_modules/.bin", name), args, {
    cwd: root,
    stdio: "inherit",
    shell: process.platform === "win32",
  });
  return done.status ?? 1;
}
