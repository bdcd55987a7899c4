import { globSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, matchesGlob } from "node:path";
import { defineConfig } from "vitest/config";
import { TestSummary } from "./scripts/test-summary.ts";
import { importsFile } from "./test/support/imports-file.ts";

const INTEROP = "test/{interop,browser}/**/*.test.ts";
const ATTACKS = "test/system/attacks/*.test.ts";
/** Code that measures or changes its whole process, which other test files must therefore not share. */
const PROCESS_WIDE =
  /memoryUsage|getHeap|expose-gc|cpuUsage|EventLoopDelay|process\.on|setServers|name-servers|WATCHDOG_USEC/;

function filesMatching(code: RegExp): string[] {
  return globSync("test/**/*.test.ts", { cwd: import.meta.dirname, exclude: [INTEROP] }).filter((file) =>
    code.test(readFileSync(join(import.meta.dirname, file), "utf8")),
  );
}

/** Replacing a module requires Vite's loader. */
const mocked = filesMatching(/\bvi\.mock\(/);
const isolated = [
  // These files are short but run for a long time. In this project they start early enough not to finish last.
  "test/{sim,fuzz}/**/*.test.ts",
  "test/stress/torture/torture.test.ts",
  // These files leave a large heap, which would slow down garbage collection for later files.
  "test/**/{fuzz,crash,member-value,member-json}.test.ts",
  ...filesMatching(PROCESS_WIDE),
];

/** These files run only once, although they start the service. */
const ONE_STORE = [
  // These choose their own store.
  "test/interop/{metrics-reference,shared-registry,store-access,registry-*}.test.ts",
  // This guards the files of SQLite.
  "test/discovery/registry/sqlite/file-guard.test.ts",
  // These test other programs.
  "test/interop/{deploy,doctor,documents,replacement,versions}/**",
  "test/interop/{node-*,differences,discover,join-command,link-local,page-commands}.test.ts",
  "test/system/browser/documentation.test.ts",
  "test/{attacks,bench,node,tools,wire}/**",
];
/** The files that run a second time, with the registry in etcd. */
const storeTests = globSync("test/**/*.test.ts", {
  cwd: import.meta.dirname,
  exclude: ONE_STORE,
}).filter((file) => importsFile(file, "test/support/test-store.ts"));
const isolatedStoreTests = storeTests.filter((file) => isolated.some((glob) => matchesGlob(file, glob)));

const common = {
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
  // The timeouts are generous because the machine may be busy. A passing test never waits for them.
  testTimeout: 180_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 120_000 } },
};

/** Each project needs its own `env`, to which the setup adds the server's address. */
function overEtcd(name: string, include: string[]) {
  return { ...common, name, include, env: { ...common.env }, globalSetup: "test/support/store-server.ts" };
}

// The projects share one pool of workers and start in alphabetical order, so the short unit tests fill the gaps at the end.
export default defineConfig({
  test: {
    reporters: ["default", new TestSummary()],
    projects: [
      {
        test: {
          ...overEtcd("etcd", storeTests),
          exclude: isolatedStoreTests,
          testTimeout: 400_000,
          maxConcurrency: 2,
        },
      },
      { test: { ...overEtcd("etcd-isolated", isolatedStoreTests), isolate: true } },
      { test: { ...common, name: "interop", include: [INTEROP], testTimeout: 400_000, maxConcurrency: 2 } },
      { test: { ...common, name: "isolated", include: isolated, exclude: mocked, isolate: true } },
      { test: { ...common, name: "mocked", include: mocked, isolate: true, experimental: {} } },
      {
        test: {
          ...common,
          name: "unit",
          include: ["test/**/*.test.ts"],
          exclude: [INTEROP, ATTACKS, ...isolated, ...mocked],
        },
      },
      // These tests compare latencies, so they run alone after all others.
      { test: { ...common, name: "attacks", include: [ATTACKS], execArgv: [], sequence: { groupOrder: 1 } } },
    ],
  },
});
