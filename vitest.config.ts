/** A test's folder says what it needs, and so decides its project. See docs/internals/testing.md. */
import { availableParallelism, totalmem } from "node:os";
import { join } from "node:path";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { TestReporter } from "./scripts/test-reporter.ts";
import { TestSequencer } from "./scripts/test-sequencer.ts";
import { cleanEnvironment, getProxyVariables } from "./test/support/host/clean-environment.ts";

/** These files take too long for `npm test`. Each gets its own process, in which `vi.mock` works. */
const SLOW = "test/**/*.slow.test.ts";
/** These files measure or change their whole process, or replace a module, so other files must not share the process. */
const ISOLATED = "test/unit/**/*.isolated.test.ts";
const CONVENTIONS = "test/unit/conventions/*.test.ts";

/** The service's tests that depend on the store. They run a second time with the registry in etcd. */
const BOTH_STORES = [
  "test/unit/cli/commands/serve.*",
  "test/unit/discovery/{clusters,dns-as-code,dns-expiry,incremental-transfer,token-edits,torture}.*",
  "test/unit/discovery/{service,v3}/*.test.ts",
  "test/unit/discovery/access/access.*",
  "test/unit/discovery/http/{cluster-health,custom-keys,fleet,idempotency,long-poll,members,new,signed,status,token}.test.ts",
  "test/unit/discovery/http/{browser/pages,console/console}.*",
  "test/unit/discovery/registry/registry.*",
  "test/unit/discovery/rules/registration/refused-registrations.*",
  "test/unit/fuzz/*.test.ts",
  "test/e2e/discovery/{conformance,crowds,dns-cluster,lost-registry,token-bootstrap,token-lifetime,token-restart,v3}.*",
  "test/e2e/discovery/dns/secondaries.*",
];

/** Only a registry in etcd has several front ends. */
const ETCD_STORE_ONLY = "test/unit/discovery/service/front-ends.test.ts";

/** More workers would hardly shorten a run, because each of them first loads all sources. */
const WORKERS_MAX = 8;
/** A worker grows to about 850 MiB. The rest is for vitest itself, and for the programs that tests start. */
const WORKER_BYTES = 1280 * 2 ** 20;

/** A container often sees all cores of a large host, but may only use a small part of its memory. */
function limitWorkers(wanted: number): number {
  const memoryBytes = Math.min(totalmem(), process.constrainedMemory() || Infinity);
  return Math.max(1, Math.min(wanted, WORKERS_MAX, Math.floor(memoryBytes / WORKER_BYTES)));
}

const WORKERS = limitWorkers(availableParallelism());

/** The projects of a stage share their workers, and begin when the previous stage has ended. */
const STAGES = {
  // The extra worker uses the time in which another waits for a timer or the disk.
  quick: { sequence: { groupOrder: 1 }, maxWorkers: limitWorkers(WORKERS + 1), testTimeout: 60_000 },
  // Members that miss their heartbeats hold elections that no test asked for, so these get one worker per core.
  programs: { sequence: { groupOrder: 2 }, maxWorkers: WORKERS, maxConcurrency: 2, testTimeout: 360_000 },
  // An installation, a package build or a browser could starve the clusters of the stage above, so these run last.
  release: { sequence: { groupOrder: 3 }, maxWorkers: WORKERS, maxConcurrency: 2, testTimeout: 360_000 },
};

type Options = NonNullable<TestProjectInlineConfiguration["test"]>;

function project(name: string, include: string[], options: Options): TestProjectInlineConfiguration {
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
      hookTimeout: 60_000,
      expect: { poll: { timeout: 45_000 } },
      ...options,
      // The tests start etcdctl very often. Each start is cheaper with less garbage collection and fewer threads.
      env: { GOGC: "400", GOMAXPROCS: "1", ...options.env },
    },
  };
}

const proxyVariables = getProxyVariables(process.env);
cleanEnvironment(process.env);
// Tests check the modes of files. Under a stricter umask, they could not tell whether quorate makes a file private.
process.umask(0o022);

// With the compile cache, only the first worker that loads a source file strips its types.
process.env["NODE_COMPILE_CACHE"] = join(import.meta.dirname, ".cache/compile");

const { quick, programs, release } = STAGES;

export default defineConfig({
  test: {
    globalSetup: "test/support/build-if-outdated.ts",
    reporters: [new TestReporter()],
    coverage: { include: ["src/**/*.ts"], reporter: ["text-summary", "html"] },
    silent: "passed-only",
    sequence: { sequencer: TestSequencer },
    projects: [
      project("unit", ["test/unit/**/*.test.ts"], {
        ...quick,
        exclude: [SLOW, ISOLATED, CONVENTIONS, ETCD_STORE_ONLY],
      }),
      // The examples run as in a user's project: with Vite's loader.
      project("isolated", [ISOLATED, "examples/*.test.ts"], { ...programs, isolate: true, experimental: {} }),
      project("conventions", [CONVENTIONS], quick),
      project("slow", [SLOW], { ...programs, isolate: true, experimental: { viteModuleRunner: false } }),
      project("sim", ["test/sim/**/*.test.ts"], { ...programs, exclude: [SLOW] }),
      // With an `exclude` of its own, this project would ignore the `--exclude` lines of .ci/tests.
      project("e2e", ["test/e2e/**/*.test.ts", `!${SLOW}`], programs),
      project("etcd-store", BOTH_STORES, {
        ...programs,
        // These open no store, and count the timers of their whole process.
        exclude: ["test/unit/discovery/service/{long-polls,refusal-writer}.*"],
        globalSetup: "test/support/store-server.ts",
      }),
      // Only these tests download packages, for which they may need the developer's proxy.
      project("release", ["test/release/**/*.test.ts"], { ...release, env: proxyVariables }),
    ],
  },
});
