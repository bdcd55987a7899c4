/** A test file's path decides its tier, and each project's name begins with its tier. See "Tests" in CONTRIBUTING.md. */
import { availableParallelism } from "node:os";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { TestReporter } from "./scripts/test-reporter.ts";
import { TestSequencer } from "./scripts/test-sequencer.ts";

const NOT_QUICK = "test/{stress,interop,system,conventions}/**";
/** These files measure or change their whole process, so other files must not share it. */
const ISOLATED = "test/**/*.isolated.test.ts";
/** These files replace a module, which requires Vite's loader. */
const MOCKED = "test/**/*.mocked.test.ts";

/** The service's tests, which run a second time with the registry in etcd. The second run is never in the quick tier. */
const BOTH_STORES = {
  stress: ["test/stress/{fuzz,torture}/*.test.ts", "test/stress/discovery/clusters.test.ts"],
  interop: [
    "test/discovery/{access,http,service,v3}/**/*.test.ts",
    "test/discovery/registry/registry.test.ts",
    "test/discovery/rules/refused-registrations.test.ts",
    "test/cli/commands/serve.test.ts",
    "test/interop/discovery/**/!(clients|signed-only|token-refusals).test.ts",
  ],
};

type Options = NonNullable<TestProjectInlineConfiguration["test"]>;

function project(name: string, include: string[], options: Options = {}): TestProjectInlineConfiguration {
  const isSlow = /^(?:stress|interop|system)/.test(name);
  return {
    test: {
      name,
      include,
      // Node loads the sources itself, as in production. Vite's loader turns every use of an import into a getter call.
      experimental: { viteModuleRunner: false, nodeLoader: false },
      setupFiles: ["test/support/setup.ts"],
      // Starting a process costs more than most test files do, so one process runs many files.
      isolate: false,
      // All cores are busy, so helper threads only add to the cost of garbage collection. Larger heaps collect less often.
      execArgv: ["--single-threaded-gc", "--min-semi-space-size=16", "--initial-old-space-size=256"],
      restoreMocks: true,
      unstubEnvs: true,
      // The tests start etcdctl very often. Each start is cheaper with less garbage collection and fewer threads.
      env: { GOGC: "400", GOMAXPROCS: "1" },
      // Many tests wait for timers or other programs, so more files run at once than there are cores.
      maxWorkers: availableParallelism() + 2,
      sequence: { groupOrder: isSlow ? 1 : 0 },
      // The timeouts are generous because the machine may be busy. A passing test never waits for them.
      testTimeout: isSlow ? 400_000 : 180_000,
      hookTimeout: 120_000,
      expect: { poll: { timeout: 120_000 } },
      ...options,
    },
  };
}

const programs = { maxConcurrency: 2 };
const etcdStore = { ...programs, globalSetup: "test/support/store-server.ts" };

export default defineConfig({
  test: {
    reporters: [new TestReporter()],
    silent: "passed-only",
    sequence: { sequencer: TestSequencer },
    projects: [
      // The examples run as in a user's project: with Vite's loader, which also compiles `await using` for Node 22.
      project("quick-examples", ["examples/*.test.ts"], { isolate: true, experimental: {}, setupFiles: [] }),
      project("quick-isolated", [ISOLATED], { exclude: [NOT_QUICK], isolate: true }),
      project("quick-mocked", [MOCKED], { exclude: [NOT_QUICK], isolate: true, experimental: {} }),
      project("quick-sim", ["test/sim/**/*.test.ts"], { isolate: true }),
      project("quick-unit", ["test/**/*.test.ts"], { exclude: [NOT_QUICK, ISOLATED, MOCKED, "test/sim/**"] }),

      project("stress", ["test/stress/**/*.test.ts"], { isolate: true }),
      project("stress-etcd-store", BOTH_STORES.stress, { ...etcdStore, isolate: true }),

      project("interop", ["test/interop/**/*.test.ts"], programs),
      project("interop-etcd-store", BOTH_STORES.interop, etcdStore),

      // Some of these tests install quorate from scratch, or follow a cluster for minutes.
      project("system", ["test/system/**/*.test.ts"], { ...programs, testTimeout: 900_000 }),

      project("conventions", ["test/conventions/*.test.ts"]),
    ],
  },
});
