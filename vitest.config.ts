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
/** The quick tests in which members elect a leader in real time. */
const CLUSTERS = ["test/main.test.ts"];

/**
 * These system tests install, build packages, run a browser or flood a server. That would starve another file's cluster
 * until it holds an election, so they run one at a time.
 */
const ALONE = [
  "test/system/{attacks,browser,consumers}/*.test.ts",
  "test/system/documents/{machines,moment,recording,routine,server,workstation}.test.ts",
  "test/system/fresh-clone.test.ts",
];

/** The stress and system tests that CI runs: the agent simulator, one whole life of a cluster, the README, and the packages. */
const SMOKE = {
  simulator: ["test/stress/sim/agent-first-seeds.test.ts", "test/stress/sim/scenarios/*.test.ts"],
  cluster: ["test/system/replacement/whole-life.test.ts"],
  alone: ["test/system/documents/{install,readme}.test.ts", "test/system/package.test.ts"],
};

/** The service's tests that depend on the store. They run a second time with the registry in etcd, but not in the quick tier. */
const BOTH_STORES = {
  stress: [
    "test/stress/{fuzz,torture}/*.test.ts",
    "test/stress/discovery/{clusters,dns-expiry,incremental-transfer}.test.ts",
  ],
  interop: [
    "test/discovery/{service,v3}/**/*.test.ts",
    "test/discovery/http/{cluster-health,custom-keys,idempotency,long-poll,members,new,pages,signed,status,token}.test.ts",
    "test/discovery/access/access.test.ts",
    "test/discovery/registry/registry.test.ts",
    "test/discovery/rules/refused-registrations.test.ts",
    "test/stress/discovery/{service/*,http/console/console}.test.ts",
    "test/stress/commands/serve.test.ts",
    "test/interop/discovery/{conformance,dns-cluster,token-bootstrap}.test.ts",
  ],
  system: [
    "test/interop/discovery/**/{discovery-v3,secondaries,token-restart}.test.ts",
    "test/system/interop/discovery/lost-registry.test.ts",
  ],
};

const CORES = availableParallelism();

/**
 * Projects with the same order share their workers, and begin when the previous ones have ended. A stage with clusters
 * has at most one worker per core, because members that miss their heartbeats hold elections that no test asked for.
 */
const STAGES = {
  // The extra worker uses the time in which another waits for a timer or the disk.
  quick: { order: 0, maxWorkers: CORES + 1, testTimeout: 60_000 },
  clusters: { order: 1, maxWorkers: CORES, testTimeout: 60_000 },
  stress: { order: 2, maxWorkers: CORES, testTimeout: 180_000 },
  interop: { order: 3, maxWorkers: CORES, testTimeout: 180_000 },
  // Some of these tests follow a cluster for minutes, or install quorate from scratch.
  system: { order: 3, maxWorkers: CORES, testTimeout: 360_000 },
  alone: { order: 4, maxWorkers: 1, testTimeout: 360_000 },
};

type Options = NonNullable<TestProjectInlineConfiguration["test"]>;

function project(
  name: string,
  { order, maxWorkers, testTimeout }: (typeof STAGES)[keyof typeof STAGES],
  include: string[],
  options: Options = {},
): TestProjectInlineConfiguration {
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
      maxWorkers,
      sequence: { groupOrder: order },
      testTimeout,
      hookTimeout: 60_000,
      expect: { poll: { timeout: 45_000 } },
      ...options,
    },
  };
}

const { quick, clusters, stress, interop, system, alone } = STAGES;
const programs = { maxConcurrency: 2 };
const etcdStore = { ...programs, globalSetup: "test/support/store-server.ts" };

export default defineConfig({
  test: {
    reporters: [new TestReporter()],
    silent: "passed-only",
    sequence: { sequencer: TestSequencer },
    projects: [
      // The examples run as in a user's project: with Vite's loader, which also compiles `await using` for Node 22.
      project("quick-examples", clusters, ["examples/*.test.ts"], {
        isolate: true,
        experimental: {},
        setupFiles: [],
      }),
      project("quick-clusters", clusters, CLUSTERS),
      project("quick-isolated", quick, [ISOLATED], { exclude: [NOT_QUICK], isolate: true }),
      project("quick-mocked", quick, [MOCKED], { exclude: [NOT_QUICK], isolate: true, experimental: {} }),
      project("quick-sim", quick, ["test/sim/**/*.test.ts"]),
      project("quick-unit", quick, ["test/**/*.test.ts"], {
        exclude: [NOT_QUICK, ISOLATED, MOCKED, ...CLUSTERS, "test/sim/**"],
      }),

      project("stress", stress, ["test/stress/**/*.test.ts"], {
        exclude: [MOCKED, ...SMOKE.simulator],
        isolate: true,
      }),
      // These share the interop tier's workers, because its tests often leave a core idle.
      project("stress-smoke", interop, SMOKE.simulator),
      project("stress-mocked", stress, ["test/stress/**/*.mocked.test.ts"], {
        isolate: true,
        experimental: {},
      }),
      project("stress-etcd-store", stress, BOTH_STORES.stress, { ...etcdStore, isolate: true }),

      project("interop", interop, ["test/interop/**/*.test.ts"], programs),
      project("interop-etcd-store", interop, BOTH_STORES.interop, etcdStore),

      project("system", system, ["test/system/**/*.test.ts"], {
        ...programs,
        exclude: [...ALONE, ...SMOKE.cluster, ...SMOKE.alone, MOCKED],
      }),
      project("system-mocked", system, ["test/system/**/*.mocked.test.ts"], {
        isolate: true,
        experimental: {},
      }),
      project("system-etcd-store", system, BOTH_STORES.system, etcdStore),
      project("system-smoke", system, SMOKE.cluster),
      project("system-alone", alone, ALONE, { maxConcurrency: 1 }),
      project("system-alone-smoke", alone, SMOKE.alone, { maxConcurrency: 1 }),

      project("conventions", quick, ["test/conventions/*.test.ts"]),
    ],
  },
});
