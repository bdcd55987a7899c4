// Installs and builds what the clone in the working directory lacks. `--omit=dev` leaves out the tools and the build,
// and `--build` always builds. There is no recent syntax here, so that an old Node can say that it is too old.
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";

const { argv, env, version } = process;
// The last three flags undo what an outer npm may have put in the environment.
const NPM_FLAGS = "--ignore-scripts --no-audit --no-fund --package-lock --no-dry-run --no-global".split(" ");
// `npm ci --omit=dev` runs this file too, and must not get the tools after all.
const isInstall = /^(ci|install)$/.test(env.npm_command) && env.npm_config_local_prefix === process.cwd();
const hasTools = () => fs.existsSync("node_modules/rolldown");
const needsTools = () => hasTools() || !(isInstall || argv.includes("--omit=dev"));
const needsBuild = () => needsTools() && (argv.includes("--build") || !fs.existsSync("dist/index.d.ts"));
const readLock = (file) => (fs.existsSync(file) ? JSON.parse(fs.readFileSync(file, "utf8")).packages : {});

function isInstalled(withTools = needsTools()) {
  const have = readLock("node_modules/.package-lock.json");
  return Object.entries(readLock("package-lock.json")).every(([path, want]) =>
    have[path] ? have[path].version === want.version : !path || want.optional || (want.dev && !withTools),
  );
}

async function run(program, ...args) {
  const child = spawn(program, args, { stdio: ["ignore", 2, 2] });
  // An npm that outlived this process would get in the way of the next start.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill(signal));
  const [code] = await once(child, "close");
  if (child.killed) process.exit(1);
  if (code !== 0) throw new Error("fix the error above, and try again");
}

async function setUp() {
  if (!isInstalled()) console.error("quorate: installing the dependencies ...");
  // Node's only file lock is SQLite's. The kernel releases it even if this process is killed.
  const { DatabaseSync } = process.getBuiltinModule("node:sqlite");
  fs.mkdirSync(".cache", { recursive: true });
  const lock = new DatabaseSync(".cache/set-up.lock", { timeout: 2 ** 30 });
  lock.exec("BEGIN EXCLUSIVE");
  const mustInstall = !isInstalled();
  // `npm ci` first empties node_modules, from which a service that `npm start` has started may still load files.
  const command = !hasTools() && isInstalled(false) ? ["install", "--no-save"] : ["ci"];
  const npm = (flag) =>
    run("npm", ...command, needsTools() ? "--include=dev" : "--omit=dev", ...NPM_FLAGS, flag);
  // npm's cache saves most of the time, but may be too old to know a version.
  if (mustInstall) await npm("--prefer-offline").catch(() => npm("--no-prefer-offline"));
  if (needsBuild() || (mustInstall && hasTools())) await run(process.execPath, "scripts/build.ts");
  lock.close();
}

function fail(problem) {
  console.error(`quorate ${problem}`);
  process.exit(1);
}

if (Number.parseInt(version.slice(1), 10) < 26)
  fail(`needs Node 26 or newer, and found ${version}: install a newer Node`);
// npm would report success, and leave a link to a clone that it has deleted: https://github.com/npm/cli/issues/6984
if (env._PACOTE_NO_PREPARE_ && env.npm_config_global === "true" && env.npm_config_install_links !== "true")
  fail("cannot be installed globally from Git: run `npm pack GIT_URL`, and install that file");
if (!isInstalled() || needsBuild())
  setUp().catch((error) => fail(`cannot set up this clone: ${error.message}`));
