/**
 * Orders the files of the slow tiers. Most of them wait for other programs, so the files that only compute are spread
 * between them. That keeps the cores busy, and keeps the computing files from starving the others together.
 */
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** The system tests that compute for a long time. They start in the first half of a run, so that none ends last. */
const HEAVY = /\/(?:accessibility|documentation|server|workstation|readme|package|attacks)\.test\.ts$/;

export class TestSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    // oxlint-disable-next-line unicorn/no-array-sort -- This is vitest's method, not an array's.
    const sorted = await super.sort(files);
    const { heavy = [], stress = [], system = [], rest = [] } = Object.groupBy(sorted, kindOf);
    return [...spread(heavy, 0.5), ...spread(stress, 1), ...spread([...system, ...rest], 1)]
      .toSorted((a, b) => a.position - b.position)
      .map(({ file }) => file);
  }
}

/** @param share The part of the run in which the files start. */
function spread(files: readonly TestSpecification[], share: number) {
  return files.map((file, at) => ({ file, position: (share * at) / files.length }));
}

function kindOf({ project, moduleId }: TestSpecification): "heavy" | "stress" | "system" | "rest" {
  if (project.name === "system") return HEAVY.test(moduleId) ? "heavy" : "system";
  return project.name.startsWith("stress") ? "stress" : "rest";
}
