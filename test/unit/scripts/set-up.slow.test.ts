/** The setup of a clone. test/release/packages/fresh-clone.test.ts tries it with the real npm. */
import { rmSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { RunOptions } from "#test/unit/cli/support/command.ts";
import { FakeClone } from "./support/fake-clone.ts";

const STARTED = { code: 0, stdout: "started\n" };
const QUIET = { ...STARTED, stderr: "" };

/** Makes the fake npm hang. The file `stopped` shows that a signal has ended it. */
const HANG = `process.on("SIGTERM", () => { fs.writeFileSync("stopped", ""); process.exit(1); });
  console.error("hanging"); new Promise((resolve) => setTimeout(resolve, 60_000));`;
/** Makes the fake npm wait for the file `resume`. */
const PAUSE = `console.error("paused");
  while (!fs.existsSync("resume")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);`;

/** Some shells compare whole seconds, so the installation has to be clearly older than the lock file. */
function pull(clone: FakeClone, packages: object): void {
  utimesSync(join(clone.folder, "node_modules/.package-lock.json"), 1, 1);
  clone.lock(packages);
}

describe.each([
  ["npm start", ["ci"], (clone: FakeClone, options?: RunOptions) => clone.runScript("start", options)],
  ["npm run up", ["ci", "build"], (clone: FakeClone, options?: RunOptions) => clone.runScript("up", options)],
  ["npm test", ["ci", "build"], (clone: FakeClone, options?: RunOptions) => clone.runScript("test", options)],
  ["bin/quorate", ["ci", "build"], (clone: FakeClone, options?: RunOptions) => clone.launch(options)],
])("%s in a fresh clone", (_command, steps, start) => {
  test("sets it up once, and prints only the command's output on stdout", async () => {
    const clone = new FakeClone();
    expect(await start(clone)).toMatchObject(STARTED);
    expect(await start(clone)).toMatchObject(QUIET);
    expect(clone.steps).toEqual(steps);
  });

  test("sets it up again after a pull has changed the dependencies", async () => {
    const clone = new FakeClone();
    await start(clone);
    pull(clone, { "node_modules/hono": { version: "2" } });
    expect(await start(clone)).toMatchObject(STARTED);
    expect(clone.steps).toEqual([...steps, ...steps]);
  });

  test("sets it up once for two commands that start at the same time", async () => {
    const clone = new FakeClone();
    const paused = Promise.withResolvers<void>();
    const first = start(clone, {
      env: { ON_NPM: PAUSE },
      onStderr: (text) => void (text.includes("paused") && paused.resolve()),
    });
    await Promise.race([paused.promise, first]);
    // The second command has seen the unfinished installation once it says that it installs.
    const second = start(clone, { onStderr: () => clone.write("resume", "") });
    expect(await Promise.all([first, second])).toMatchObject([STARTED, STARTED]);
    expect(clone.steps).toEqual(steps);
  });

  test("starts afresh after the setup was killed while it held the lock", async () => {
    const clone = new FakeClone();
    const killed = await start(clone, {
      env: { ON_NPM: 'process.kill(process.ppid, "SIGKILL"); process.exit()' },
    });
    expect(killed.stdout).toBe("");
    expect(await start(clone)).toMatchObject(STARTED);
    expect(clone.steps).toEqual(["ci", ...steps]);
  });

  test("exits with 1 and does not run the command if the installation fails", async () => {
    expect(await start(new FakeClone(), { env: { ON_NPM: "process.exit(9)" } })).toMatchObject({
      code: 1,
      stdout: "",
      stderr: expect.stringMatching(
        /quorate cannot set up this clone: fix the error above, and try again\n$/,
      ),
    });
  });

  test("says in one line that Node is too old, and changes nothing", async () => {
    const clone = new FakeClone();
    clone.write("old.cjs", 'Object.defineProperty(process, "version", { value: "v25.9.0" });');
    clone.write(
      "path/node",
      `#!/bin/sh
      [ "$1" != --version ] || { echo v25.9.0; exit; }
      exec "${process.execPath}" --require "${clone.folder}/old.cjs" "$@"`,
    );
    expect(await start(clone)).toMatchObject({
      code: 1,
      stdout: "",
      stderr: expect.stringMatching(/^quorate needs Node 26 or newer, and found v25\.9\.0.*\n$/),
    });
    expect(clone.steps).toEqual([]);
  });
});

describe("npm start", () => {
  test.each(["up", "test", "prepare"])(
    "leaves the tools and the build to the script %s, which does not empty node_modules",
    async (script) => {
      const clone = new FakeClone();
      await clone.runScript("start");
      expect(clone.has("node_modules/rolldown")).toBe(false);
      await clone.runScript(script);
      expect(clone.steps).toEqual(["ci", "install", "build"]);
    },
  );

  test("updates the tools of a clone that has them", async () => {
    const clone = new FakeClone();
    await clone.launch();
    pull(clone, { "node_modules/new": { version: "1", dev: true } });
    await clone.runScript("start");
    expect(clone.has("node_modules/new")).toBe(true);
  });

  test("passes on the arguments, the environment and the exit code", async () => {
    const clone = new FakeClone();
    const tell = "console.log(JSON.stringify([process.env.GREETING, ...process.argv.slice(2)]));";
    clone.write("src/main.ts", `${tell} process.exitCode = 3;`);
    const given = ["--a=b c", "", "$HOME", "*", "-x"];
    expect(await clone.runScript("start", { env: { GREETING: "hello" } }, given)).toMatchObject({
      code: 3,
      stdout: `${JSON.stringify(["hello", "serve", ...given])}\n`,
    });
  });

  test.each(["SIGINT", "SIGTERM", "SIGHUP"] as const)(
    "ends with npm on %s, and starts afresh next time",
    async (signal) => {
      const clone = new FakeClone();
      const outcome = await clone.runScript("start", {
        env: { ON_NPM: HANG },
        onStderr: (text, child) => void (text.endsWith("hanging\n") && child.kill(signal)),
      });
      expect([outcome.signal, outcome.stdout, clone.has("stopped")]).toEqual([signal, "", true]);
      expect(await clone.runScript("start")).toMatchObject(STARTED);
      expect(clone.steps).toEqual(["ci", "ci"]);
    },
  );
});

test.each(["start", "up"])(
  "the script %s becomes the program, so every signal reaches it",
  async (script) => {
    const clone = new FakeClone();
    clone.write("src/main.ts", "console.log(String(process.pid));");
    let pid: number | undefined;
    const outcome = await clone.runScript(script, {
      onStderr: (_text, child) => {
        pid = child.pid;
      },
    });
    expect(outcome.stdout).toBe(`${pid}\n`);
  },
);

test("bin/quorate runs the setup only once after a pull that has changed the lock file but no version", async () => {
  const clone = new FakeClone();
  await clone.launch();
  pull(clone, {});
  expect(await clone.launch()).toMatchObject(QUIET);
  clone.write("scripts/set-up.js", "throw new Error('the setup has run again');");
  expect(await clone.launch()).toMatchObject(QUIET);
});

describe("the setup", () => {
  test("builds again if the build is missing", async () => {
    const clone = new FakeClone();
    await clone.runScript("up");
    rmSync(join(clone.folder, "dist"), { recursive: true });
    await clone.runScript("up");
    expect(clone.steps).toEqual(["ci", "build", "build"]);
  });

  test("writes nothing in a complete clone, which may be read-only", async () => {
    const clone = new FakeClone();
    await clone.runScript("test");
    rmSync(join(clone.folder, ".cache"), { recursive: true });
    await clone.runScript("test");
    expect(clone.has(".cache")).toBe(false);
  });

  test("asks the registry if npm's cache does not know a version", async () => {
    const env = { ON_NPM: 'if (args.includes("--prefer-offline")) process.exit(1)' };
    expect(await new FakeClone().launch({ env })).toMatchObject(STARTED);
  });

  test.each([
    ["does not install if an optional package is absent", { new: { version: "1", optional: true } }, false],
    ["installs if a package is absent", { new: { version: "1" } }, true],
    ["installs if an optional package has another version", { hono: { version: "2", optional: true } }, true],
  ])("%s", async (_title, packages, installs) => {
    const clone = new FakeClone();
    await clone.runScript("start");
    pull(
      clone,
      Object.fromEntries(Object.entries(packages).map(([name, it]) => [`node_modules/${name}`, it])),
    );
    await clone.runScript("start");
    expect(clone.steps).toEqual(installs ? ["ci", "ci"] : ["ci"]);
  });
});

describe("the script prepare", () => {
  test("always builds, because npm packs the result", async () => {
    const clone = new FakeClone();
    await clone.launch();
    await clone.runScript("prepare", { env: { npm_command: "pack" } });
    expect(clone.steps).toEqual(["ci", "build", "build"]);
  });

  test("installs and builds if another project links a fresh clone", async () => {
    const clone = new FakeClone();
    await clone.runScript("prepare", { env: { npm_command: "install", npm_config_local_prefix: "/my-app" } });
    expect(clone.steps).toEqual(["ci", "build"]);
  });

  test("neither installs nor builds after npm ci --omit=dev", async () => {
    const clone = new FakeClone();
    await clone.runScript("start");
    const env = { npm_command: "ci", npm_config_local_prefix: clone.folder };
    expect(await clone.runScript("prepare", { env })).toMatchObject({ code: 0 });
    expect(clone.steps).toEqual(["ci"]);
  });

  test("rejects a global installation from Git, and names the way that works", async () => {
    const env = { _PACOTE_NO_PREPARE_: "git+file:///quorate", npm_config_global: "true" };
    expect(await new FakeClone().runScript("prepare", { env })).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("npm pack GIT_URL"),
    });
  });
});
