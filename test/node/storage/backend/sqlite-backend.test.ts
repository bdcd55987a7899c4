import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { generationPath } from "../../../../src/node/storage/backend/generations.ts";
import { SqliteBackend } from "../../../../src/node/storage/backend/sqlite-backend.ts";
import { createFile } from "../../../../src/node/storage/backend/sqlite-file.ts";
import { backendContract } from "./support/contract.ts";

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-backend-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  createFile(generationPath(folder, 1));
  return folder;
}

const open = (folder: string): Promise<SqliteBackend> => SqliteBackend.open({ folder, generation: 1 });

backendContract("SQLite", async () => {
  const folder = newFolder();
  return { backend: await open(folder) };
});
