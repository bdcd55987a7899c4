/** A SQLite registry as version 0.6 wrote it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import type { Token } from "#discovery/rules/cluster.ts";

/** The open token in the dump. Its only member is m1. */
export const DUMPED_TOKEN = "ab5729a5a3dc9f0af9646eaef88c4bdd" as Token;

/** @param changes SQL to run after the dump. */
export function writeDumpedRegistry(path: string, changes = ""): void {
  const db = new Database(path);
  db.pragma("synchronous = OFF");
  db.exec(readFileSync(join(import.meta.dirname, "registry-format-20.sql"), "utf8"));
  db.exec(changes);
  db.close();
}
