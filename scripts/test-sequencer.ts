/**
 * Starts the long test files first, so that no core sits idle while the last of them finishes. By default, vitest sorts
 * by file size.
 */
import { BaseSequencer, type TestSpecification } from "vitest/node";

const LONG =
  /(?:whole-life|stored-data\/stored-data|first-seeds|mixed|differential|rolling|ctl\/ctl|package|routine|guides\/pages|kubernetes\/guides|(?:tunnel|main)\.isolated)\.test\.ts$/;

export class TestSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    // oxlint-disable-next-line unicorn/no-array-sort -- This is vitest's method, not an array's.
    const sorted = await super.sort(files);
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))];
  }
}

function isLong({ moduleId }: TestSpecification): boolean {
  return LONG.test(moduleId);
}
