/** The tests that Stryker may run against each mutant. Its flag `--testFiles` chooses among them. */
import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    include: ["test/unit/**/*.test.ts"],
    // These need a process of their own, or a git repository.
    exclude: ["**/*.isolated.test.ts", "test/unit/conventions/**"],
    experimental: { viteModuleRunner: false, nodeLoader: false },
    setupFiles: ["test/support/setup.ts"],
    isolate: false,
    restoreMocks: true,
    unstubEnvs: true,
    reporters: [{}],
    // Stryker ends a run that hangs, and counts it as a timeout. A busy machine must not look like a failed test.
    testTimeout: 0,
    hookTimeout: 0,
    expect: { poll: { timeout: 600_000 } },
  },
});
