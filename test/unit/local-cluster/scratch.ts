/** A temporary directory for the clusters of one test, and what they have left behind. Linux only. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished, vi } from "vitest";

/** Points TMPDIR at a new directory until the test ends. */
export function useScratch(): string {
  const path = mkdtempSync(join(tmpdir(), "quorate-scratch-"));
  vi.stubEnv("TMPDIR", path);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(path, { recursive: true, force: true });
  });
  return path;
}

/** The files in the directory, and the command lines of the processes that name it. */
export function listLeftovers(path: string): readonly string[] {
  const commands = readdirSync("/proc").flatMap((pid) => {
    try {
      return /^\d+$/.test(pid) ? [readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ")] : [];
    } catch {
      return []; // The process has ended in the meantime.
    }
  });
  return [...readdirSync(path), ...commands.filter((command) => command.includes(path))];
}
