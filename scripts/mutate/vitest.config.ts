/** The tests that Stryker runs against each mutant. scripts/mutate.ts names the files in `MUTATE_TESTS`. */
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** The file that killed the previous mutant often kills the next one too. The other files follow, fastest first. */
class LikelyKillerFirst extends BaseSequencer {
  override sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const estimateCost = (file: TestSpecification): number => {
      const last = this.ctx.cache.getTestSpecificationResult(file);
      return last?.failed ? -1 : (last?.duration ?? 0);
    };
    return Promise.resolve(files.toSorted((a, b) => estimateCost(a) - estimateCost(b)));
  }
}

export default defineConfig({
  test: {
    include: JSON.parse(process.env["MUTATE_TESTS"] ?? "[]") as string[],
    experimental: { viteModuleRunner: false, nodeLoader: false },
    setupFiles: ["test/support/setup.ts"],
    isolate: false,
    restoreMocks: true,
    unstubEnvs: true,
    reporters: [{}],
    sequence: { sequencer: LikelyKillerFirst },
    // Stryker ends a run that hangs, and counts it as a timeout. A busy machine must not look like a failed test.
    testTimeout: 0,
    hookTimeout: 0,
    expect: { poll: { timeout: 600_000 } },
  },
});
