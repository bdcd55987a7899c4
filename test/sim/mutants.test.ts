import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { BACKUP_MUTANTS } from "./backup/mutants.ts";
import { HEALTH_MUTANTS } from "./health/mutants.ts";
import { HOSTILE_MUTANTS } from "./hostile/mutants.ts";
import { LEAVE_MUTANTS } from "./join/leave-mutants.ts";
import { JOIN_MUTANTS, MUTANTS, NODE_MUTANTS, REGISTRY_MUTANTS } from "./mutants.ts";
import { RECOVERY_MUTANTS } from "./recovery/mutants.ts";

const sources = join(import.meta.dirname, "../../src");
const all = [
  ...MUTANTS,
  ...NODE_MUTANTS,
  ...REGISTRY_MUTANTS,
  ...JOIN_MUTANTS,
  ...LEAVE_MUTANTS,
  ...BACKUP_MUTANTS,
  ...HEALTH_MUTANTS,
  ...HOSTILE_MUTANTS,
  ...RECOVERY_MUTANTS,
];

test("every mutant's text occurs exactly once in its source file", () => {
  const misfits = all
    .flatMap((mutant) => [mutant, ...(mutant.also ?? [])])
    .filter(({ file, text }) => readFileSync(join(sources, file), "utf8").split(text).length !== 2);
  expect(misfits.map(({ text, file }) => `${text}: bring this text up to date with src/${file}`)).toEqual([]);
});

test("there are at least 24 Raft mutants, and all mutants have unique names", () => {
  expect(new Set(all.map(({ name }) => name)).size).toBe(all.length);
  expect(MUTANTS.length).toBeGreaterThanOrEqual(24);
});
