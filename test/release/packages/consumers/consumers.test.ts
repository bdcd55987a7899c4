/** Other projects install quorate, and use it with their own test runners and package managers. See README.md. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, type TestContext, test } from "vitest";
import { findProgram } from "#test/support/lab/binaries.ts";
import { Lab, openLab } from "#test/support/lab/lab.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { ROOT } from "#test/unit/cli/support/command.ts";
import { createSources, Project, type Sources } from "./project.ts";
import { installTools } from "./tools.ts";

const VERSION = /^quorate \d\S+$/m;

const PAGE = readFileSync(join(ROOT, "docs/start/testing.md"), "utf8");
const JEST_EXAMPLE = /^\/\/ greeting\.test\.js\n[^]*?(?=^```)/m.exec(PAGE)?.[0] ?? "";

/** Jest replaces the timers on request, and always gives a test its own `Error` and other globals. */
const JEST_SANDBOX = `const { DiscoveryClient, EnvironmentError, startCluster } = require("quorate");
jest.setTimeout(120_000);
jest.useFakeTimers();

test("a cluster restarts a member and serves signed tokens while the clock stands still", async () => {
  const cluster = await startCluster({ discovery: true });
  await cluster.start(await cluster.kill("leader"));
  const client = new DiscoveryClient(new URL(cluster.url).origin);
  const { url } = await client.create({ size: 1, signed: true });
  expect(await client.status(url)).toMatchObject({ size: 1 });
  await cluster.stop();
});

test("errors from Node's own modules are recognized", async () => {
  const error = await new DiscoveryClient("http://127.0.0.1:1").create({ size: 1 }).catch((error) => error);
  expect(error).toBeInstanceOf(EnvironmentError);
  expect(error.message).toMatch(/: connection refused; is the service running there/);
  await expect(startCluster({ dataDir: __filename })).rejects.toThrow(/\\.js: ENOTDIR/);
});`;

const TYPED_TEST = `import { type Cluster, RefusedError, startCluster } from "quorate";
test("the declarations describe the module", async () => {
  // @ts-expect-error The declarations are not \`any\`.
  const start: Promise<Cluster> = startCluster({ size: "3" });
  await expect(start).rejects.toBeInstanceOf(RefusedError);
});`;

const BUN_TEST = `import { expect, test } from "bun:test";
import { startCluster } from "quorate";
test("a member restarts", async () => {
  await using cluster = await startCluster();
  expect(await cluster.start(await cluster.kill("leader"))).toBe("infra1");
}, 120_000);`;

/** Loads each of the members' native addons, and ends without stopping the cluster. */
const SCRIPT = `import { startCluster } from "quorate";
const { endpoints } = await startCluster();
const body = JSON.stringify({ name: "alice", password: "secret" });
const response = await fetch(endpoints[0] + "/v3/auth/user/add", { method: "POST", body });
console.log("status", response.status, endpoints[0]);
if (!response.ok) console.log(await response.text());`;

const npm = findProgram("npm");
const shared = new Lab();
let sources: Sources;
beforeAll(async () => {
  if (npm.type === "missing") return;
  await installTools(shared);
  sources = await createSources(shared);
}, 2 * LONG_WAIT_TIMEOUT_MS);
afterAll(() => shared.close());

function openProject(context: TestContext): Project {
  const [lab] = openLab(context, npm);
  return new Project(lab, sources);
}

describe.for([
  ["a linked clone", "clone"],
  ["the packed file", "packed"],
] as const)("with %s", ([, source]) => {
  test("npm installs it for npx, Jest, ts-jest and tsc", async (context) => {
    const project = openProject(context);
    await project.ok("npm", "install", "--save-dev", sources[source]);
    expect(await project.ok("npx", "quorate", "version")).toMatch(VERSION);

    project.write("greeting.test.js", JEST_EXAMPLE);
    project.write("sandbox.test.js", JEST_SANDBOX);
    expect(await project.ok("jest")).toMatch(/^Tests: +4 passed, 4 total$/m);

    project.write("typed.test.ts", TYPED_TEST);
    for (const module of ["commonjs", "node16"]) {
      const compilerOptions = { module, target: "es2020", strict: true, types: ["jest"], noEmit: true };
      project.write("tsconfig.json", JSON.stringify({ compilerOptions }));
      await project.ok("tsc");
    }
    expect(await project.ok("jest", "--preset=ts-jest", "typed")).toMatch(/^Tests: +1 passed/m);
  });

  test("Yarn installs it with Plug'n'Play, for scripts and for `yarn quorate`", async (context) => {
    const project = openProject(context);
    const protocol = source === "clone" ? "portal" : "file";
    await project.ok("yarn", "add", "--dev", `quorate@${protocol}:${sources[source]}`);
    expect(existsSync(join(project.dir, ".pnp.cjs"))).toBe(true);
    project.write("script.mjs", SCRIPT);
    expect(await project.ok("yarn", "node", "script.mjs")).toMatch(/^status 200 /m);
    expect(await project.ok("yarn", "quorate", "version")).toMatch(VERSION);
    expect(await project.ok("sh", "-c", "yarn quorate unknown 2>&1; [ $? = 2 ] || exit 1")).toMatch(
      /unknown/,
    );
    const signed = "yarn quorate up --signed --size 1 --port 0 --exec -- yarn quorate ctl put a b";
    expect(await project.ok("sh", "-c", signed)).toMatch(/^OK$/m);
  });

  test("pnpm installs it for scripts and for `pnpm quorate`", async (context) => {
    const project = openProject(context);
    await project.ok("pnpm", "add", "--save-dev", sources[source]);
    expect(existsSync(join(project.dir, "pnpm-lock.yaml"))).toBe(true);
    project.write("script.mjs", SCRIPT);
    expect(await project.ok("node", "script.mjs")).toMatch(/^status 200 /m);
    expect(await project.ok("pnpm", "quorate", "version")).toMatch(VERSION);
  });

  test("Bun runs a test, and a script that leaves its cluster running", async (context) => {
    const project = openProject(context);
    await project.ok(source === "clone" ? "npm" : "bun", "install", "-D", sources[source]);
    project.write("bun.test.ts", BUN_TEST);
    expect(await project.ok("bun", "test")).toMatch(/^ 1 pass$/m);
    project.write("script.mjs", SCRIPT);
    const [, url = ""] = /^status 200 (\S+)$/.exec(await project.ok("bun", "script.mjs")) ?? [];
    await expect
      .poll(() => fetch(url).catch((error: Error) => error.cause))
      .toMatchObject({ code: "ECONNREFUSED" });
  });
});
