/**
 * `node scripts/mutate.ts FOLDER`: lets Stryker plant bugs in a copy of the sources, and lists those that no test notices.
 * This takes minutes for a file and up to an hour for a folder, so it is not part of CI.
 *
 * If a listed change (a "mutant") matters, add a test for that behaviour. If it makes no difference, delete the code. Never
 * add a test that only repeats the wording of a message. A mutant that makes the tests hang counts as detected, but is
 * listed too, because an overloaded machine can cause false timeouts.
 *
 * Only code that runs in the test's own process counts. A module's constants are left out, unless a test is the first to
 * load the module. In that case they may be listed although a test would notice the change.
 *
 * A second run reuses the results in .cache/mutate. Stryker does not notice a change in a test's helper, so add `--force`
 * after you have edited one.
 */
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { UsageError } from "#lib/errors.ts";
import { boolean, describeFlags, integer, list, text } from "#lib/flags/flags.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { formatReport, type MutationReport } from "./mutate/report.ts";
import { runMain } from "./run-main.ts";
import { root } from "./tools.ts";

const USAGE = "node scripts/mutate.ts FOLDER_OR_FILE... [FLAGS]";
const STRYKER = ".cache/stryker";

const FLAGS = {
  Flags: {
    tests: list("Run these test files or folders instead of the usual ones", { placeholder: "PATH,..." }),
    sample: text("Mutate only some functions; 2/4 means the second of four parts", "1/1", "PART/PARTS"),
    workers: integer("How many mutants to test at once", 1, 1, 256),
    force: boolean("Test every mutant again, even if an earlier run has its result"),
  },
} as const;

/** Tests that exercise a folder from outside, in addition to the folder of the same name in test/unit. */
const MORE_TESTS: Readonly<Record<string, readonly string[]>> = {
  "src/discovery/rules": [
    "test/unit/discovery/http/{cluster-health,custom-keys,idempotency,signed,signed-only,status,token}.test.ts",
    "test/unit/discovery/service/{create-once,expiry,service}.test.ts",
    "test/unit/discovery/service/storage-limit.slow.test.ts",
  ],
  "src/discovery/access": [
    "test/unit/discovery/http/{long-poll,new}.test.ts",
    "test/unit/discovery/http/client-limit.slow.test.ts",
  ],
  "src/discovery/service": [
    "test/unit/discovery/access/access.test.ts",
    "test/unit/discovery/http/{idempotency,long-poll,signed,status,token}.test.ts",
  ],
  "src/wire/signed": ["test/unit/discovery/http/{cluster-health,signed}.test.ts"],
};

await runMain("mutate", (argv) => {
  const { values, rest, help } = parseFlags(FLAGS, argv, process.env, "QUORATE_MUTATE_");
  if (help) {
    process.stdout.write(`${USAGE}\n\n${describeFlags(FLAGS, "QUORATE_MUTATE_")}\n`);
    return 0;
  }
  if (rest.length === 0) throw new UsageError(`name the code to mutate: ${USAGE}`);
  const [part = 0, parts = 0] = /^\d+\/\d+$/.test(values.sample) ? values.sample.split("/").map(Number) : [];
  if (part < 1 || part > parts)
    throw new UsageError(`--sample ${values.sample} is invalid; 2/4 means the second of four parts`);

  process.chdir(root);
  const targets = rest.map(findSource);
  const tests = findTests(values.tests.length > 0 ? values.tests : targets.flatMap(listDefaultTests));
  const name = `${targets.join("+")}-${part}of${parts}`.replaceAll("src/", "").replaceAll("/", "-");
  const folder = join(".cache/mutate", name);
  const reportFile = join(folder, "report.json");
  const configFile = join(folder, "stryker.json");
  const config = {
    mutate: targets.map((target) => (target.endsWith(".ts") ? target : `${target}/**/*.ts`)),
    plugins: [
      join(root, STRYKER, "node_modules/@stryker-mutator/vitest-runner/dist/src/index.js"),
      join(root, "scripts/mutate/ignore-plugin.ts"),
    ],
    testRunner: "vitest",
    vitest: { configFile: "scripts/mutate/vitest.config.ts", related: false },
    ignorers: ["quorate"],
    // A mutant in a module's constants would need a run of every test.
    ignoreStatic: true,
    concurrency: values.workers,
    timeoutMS: 20_000,
    timeoutFactor: 3,
    dryRunTimeoutMinutes: 30,
    incremental: true,
    incrementalFile: reportFile,
    force: values.force,
    reporters: ["progress"],
    allowConsoleColors: false,
    tempDirName: join(folder, "sandbox"),
    cleanTempDir: "always",
    ignorePatterns: ["/.cache", "/dist", "/coverage", "/release", "/quorate-*"],
    // The copy is inside the repository, so Node finds node_modules by itself.
    symlinkNodeModules: false,
    // Node only erases types. Stryker would also rewrite tsconfig.json with an API that TypeScript 7 does not have.
    disableTypeChecks: false,
    tsconfigFile: "none",
  };

  if (!installStryker()) return 1;
  mkdirSync(folder, { recursive: true });
  writeFileSync(configFile, JSON.stringify(config));
  const { status } = spawnSync(
    process.execPath,
    [join(STRYKER, "node_modules/@stryker-mutator/core/bin/stryker.js"), "run", configFile],
    {
      stdio: "inherit",
      env: {
        ...process.env,
        MUTATE_TESTS: JSON.stringify(tests),
        MUTATE_SAMPLE: values.sample,
        // Each mutant gets a new worker, which would otherwise strip the types of every source again.
        NODE_COMPILE_CACHE: join(root, folder, "sandbox/compile"),
      },
    },
  );
  if (status !== 0) return 1;
  process.stdout.write(formatReport(JSON.parse(readFileSync(reportFile, "utf8")) as MutationReport));
  return 0;
});

/** Resolves the folder or file to mutate. The path may be given with or without `src/`. */
function findSource(given: string): string {
  const path = relative(root, given);
  const source = path.startsWith("src/") ? path : join("src", path);
  if (!existsSync(source)) throw new UsageError(`${source} does not exist; name a folder or a file in src`);
  return source;
}

function listDefaultTests(target: string): string[] {
  let mirror = target.replace(/^src/, "test/unit");
  while (!existsSync(mirror)) mirror = dirname(mirror);
  const more = Object.entries(MORE_TESTS).filter(([folder]) => `${target}/`.startsWith(`${folder}/`));
  return [mirror, ...more.flatMap(([, paths]) => paths)];
}

/** Lists the test files under these paths, except for those that need a process or a loader of their own. */
function findTests(paths: readonly string[]): string[] {
  const files = globSync(paths.map((path) => (path.endsWith(".ts") ? path : `${path}/**/*.test.ts`)));
  const tests = files.filter((file) => !file.includes(".isolated."));
  if (tests.length === 0) throw new UsageError(`${paths.join(", ")} has no tests; name some with --tests`);
  return tests;
}

/**
 * Installs Stryker on demand. It brings about 200 packages, which would slow down the first `npm start` if they were in
 * package.json.
 */
function installStryker(): boolean {
  const source = "scripts/mutate/stryker";
  const lock = readFileSync(join(source, "package-lock.json"), "utf8");
  const installed = join(STRYKER, "node_modules/installed-lock.json");
  if (existsSync(installed) && readFileSync(installed, "utf8") === lock) return true;

  console.error(`mutate: installing Stryker in ${STRYKER} ...`);
  cpSync(source, STRYKER, { recursive: true });
  const args = ["ci", "--ignore-scripts", "--no-audit", "--no-fund"];
  if (spawnSync("npm", args, { cwd: STRYKER, stdio: "inherit" }).status !== 0) return false;
  writeFileSync(installed, lock);
  return true;
}
