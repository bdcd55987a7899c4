/** Folders that last until the end of a test file, when `setup.ts` deletes them. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const folders: string[] = [];

export function createTemporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-test-"));
  folders.push(folder);
  return folder;
}

export function deleteTemporaryFolders(): void {
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true, force: true });
}
