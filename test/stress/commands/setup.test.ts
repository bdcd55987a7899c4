/** scripts/with-node.cjs and scripts/setup. scripts/fresh-clone.sh tries them with the real npm. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { FakeClone } from "#test/scripts/support/fake-clone.ts";

const [OLD, NEW] = ["18.20.4", "24.10.0"];
const BUILT = "dist/index.d.ts";
const LINK = "node_modules/.bin/node";

const downloads = (clone: FakeClone): string[] => readdirSync(join(clone.folder, ".cache/node"));

describe("npm start", () => {
  test("passes the environment on to the program", async () => {
    const clone = new FakeClone(NEW);
    clone.write("main.ts", "console.log(process.env.GREETING);");
    expect(await clone.start({ env: { GREETING: "hello" } })).toMatchObject({ code: 0, stdout: "hello\n" });
  });

  test("installs and builds once, and fetches nothing under a Node that is new enough", async () => {
    const clone = new FakeClone(NEW);
    expect(await clone.start()).toMatchObject({ code: 0, stdout: "system\n" });
    expect(await clone.start()).toMatchObject({ code: 0, stderr: "" });
    expect(clone.npmCommands).toEqual(["ci"]);
    expect([clone.has(BUILT), clone.has(LINK)]).toEqual([true, false]);
  });

  test("builds again if the build is missing", async () => {
    const clone = new FakeClone(NEW);
    await clone.start();
    rmSync(join(clone.folder, "dist"), { recursive: true });
    await clone.start();
    expect([clone.has(BUILT), clone.npmCommands]).toEqual([true, ["ci"]]);
  });

  test("fetches a Node once under an old one, says so, and installs and runs with it", async () => {
    const clone = new FakeClone(OLD);
    const { stdout, stderr } = await clone.start();
    expect(stderr.replaceAll(/ \.\.\.\nquorate: +done in [\d.]+ s/g, " DONE")).toMatch(
      /^quorate: fetching Node 99.0.0 .* DONE\nquorate: installing .* DONE\nquorate: building quorate DONE\n$/,
    );
    expect(stdout).toBe("fetched\n");
    expect(await clone.start()).toMatchObject({ stdout: "fetched\n", stderr: "" });
    expect(clone.npmCommands).toEqual(["pack", "ci (fetched Node)"]);
    expect(clone.has(LINK)).toBe(true);
  });

  test.each([
    ["does not install if only an optional package is absent", { a: "1" }, []],
    ["installs if a package is absent", {}, ["ci"]],
    ["installs if a package has another version", { a: "0" }, ["ci"]],
    ["installs if an optional package has another version", { a: "1", b: "0" }, ["ci"]],
  ])("%s", async (_title, installed, commands) => {
    const clone = new FakeClone(NEW);
    const wanted = { "": {}, a: { version: "1" }, b: { version: "2", optional: true } };
    const have = Object.fromEntries(Object.entries(installed).map(([name, version]) => [name, { version }]));
    clone.write("package-lock.json", JSON.stringify({ packages: wanted }));
    clone.write("node_modules/.package-lock.json", JSON.stringify({ packages: have }));
    await clone.start();
    expect(clone.npmCommands).toEqual(commands);
  });
});

describe.each([OLD, NEW])("npm start under Node %s", (version) => {
  test("passes on the arguments and the exit code unchanged", async () => {
    const clone = new FakeClone(version);
    clone.write("main.ts", "console.log(JSON.stringify(process.argv.slice(2))); process.exitCode = 3;");
    const given = ["--a=b c", "", "$HOME", "*", "-x"];
    expect(await clone.start({}, given)).toMatchObject({ code: 3, stdout: `${JSON.stringify(given)}\n` });
  });

  test.each([
    ["SIGTERM", { code: 7, signal: null }],
    ["SIGINT", { code: null, signal: "SIGINT" }],
  ] as const)("lets %s reach the program", async (signal, expected) => {
    const clone = new FakeClone(version);
    const waits = 'setTimeout(() => {}, 60_000); process.on("SIGTERM", () => process.exit(7));';
    clone.write("main.ts", `${waits} console.error("waiting");`);
    const outcome = await clone.start({
      onStderr: (text, child) => void (text.includes("waiting") && child.kill(signal)),
    });
    expect(outcome).toMatchObject(expected);
  });
});

test("npm start under an old Node forwards a signal that arrives during the spawn", async () => {
  const clone = new FakeClone(OLD);
  clone.write("main.ts", "setTimeout(() => {}, 60_000);");
  clone.write(
    "signal.cjs",
    `const children = require("node:child_process");
    const { spawn } = children;
    children.spawn = (node, args) => {
      const child = spawn(node, args, { stdio: "ignore" });
      child.on("exit", (_code, signal) => console.log("the child got", signal));
      process.kill(process.pid, "SIGTERM");
      return child;
    };`,
  );
  const env = { NODE_OPTIONS: `--require "${join(clone.folder, "signal.cjs")}"` };
  expect((await clone.start({ env })).stdout).toBe("the child got SIGTERM\n");
});

describe("fetching Node", () => {
  test("discards a download with the wrong hash, and runs nothing from it", async () => {
    const clone = new FakeClone(OLD);
    clone.pinNode("#!/bin/sh\ntouch ran\n", { integrity: "sha512-other" });
    const { code, stderr } = await clone.start();
    expect(stderr).toMatch(
      /discarded node-any@99.0.0, because its hash is sha512-\S+ instead of sha512-other/,
    );
    expect([code, clone.has("ran"), downloads(clone)]).toEqual([1, false, []]);
  });

  test("says what to do if the registry is unreachable", async () => {
    const clone = new FakeClone(OLD);
    const { code, stderr } = await clone.start({ env: { ON_PACK: "process.exit(1)" } });
    expect(stderr).toContain("cannot download node-any@99.0.0; check your connection");
    expect([code, downloads(clone)]).toEqual([1, []]);
  });

  test("asks the registry if npm's cache does not know the version", async () => {
    const env = { ON_PACK: 'if (args.includes("--prefer-offline")) process.exit(1)' };
    expect(await new FakeClone(OLD).start({ env })).toMatchObject({ code: 0, stdout: "fetched\n" });
  });

  test("names a platform that has no pinned Node", async () => {
    const clone = new FakeClone(OLD);
    clone.pinNode("", { platform: "aix-ppc64" });
    const { code, stderr } = await clone.start();
    expect(stderr).toContain(`cannot fetch Node 99.0.0 for ${process.platform}-${process.arch}; install`);
    expect([code, clone.npmCommands]).toEqual([1, []]);
  });

  test("discards a Node that does not run on this system", async () => {
    const clone = new FakeClone(OLD);
    clone.pinNode("#!/bin/sh\nexit 127\n");
    const { code, stderr } = await clone.start();
    expect(stderr).toContain("node-any@99.0.0 does not run on this system");
    expect([code, downloads(clone)]).toEqual([1, []]);
  });

  test("starts again after it was killed during the download", async () => {
    const clone = new FakeClone(OLD);
    const env = { ON_PACK: 'process.kill(process.ppid, "SIGKILL"); process.exit()' };
    expect(await clone.start({ env })).toMatchObject({ signal: "SIGKILL" });
    expect(await clone.start()).toMatchObject({ code: 0, stdout: "fetched\n" });
  });

  test("succeeds in two processes that download at the same time", async () => {
    const clone = new FakeClone(OLD);
    clone.write("node_modules/hono/index.js", "");
    const env = { ON_PACK: 'while (fs.readFileSync("npm.log", "utf8") !== "pack\\npack\\n");' };
    const outcomes = await Promise.all([clone.prepare({ env }), clone.prepare({ env })]);
    expect(outcomes).toMatchObject([{ code: 0 }, { code: 0 }]);
    expect(downloads(clone)).toHaveLength(1);
    expect(clone.has(LINK)).toBe(true);
  });
});

describe("the prepare script", () => {
  test("only builds under a Node that is new enough", async () => {
    const clone = new FakeClone(NEW);
    clone.write("node_modules/@rolldown/binding-any/index.js", "");
    expect(await clone.prepare()).toMatchObject({ code: 0, stderr: "" });
    expect([clone.has(BUILT), clone.npmCommands]).toEqual([true, []]);
  });

  test("installs again with the fetched Node if npm omitted the bundler's binary", async () => {
    const clone = new FakeClone(OLD);
    clone.write("node_modules/@rolldown/pluginutils/index.js", "");
    await clone.prepare();
    expect(clone.npmCommands).toEqual(["pack", "ci (fetched Node)"]);
    expect([clone.has(BUILT), clone.has(LINK)]).toEqual([true, true]);
  });

  test("installs and builds if another project links a fresh clone", async () => {
    const clone = new FakeClone(OLD);
    expect(await clone.prepare()).toMatchObject({ code: 0 });
    expect(clone.npmCommands).toEqual(["pack", "ci (fetched Node)"]);
    expect([clone.has(BUILT), clone.has(LINK)]).toEqual([true, true]);
  });

  test("neither installs nor builds without the development dependencies", async () => {
    const clone = new FakeClone(OLD);
    clone.write("node_modules/hono/index.js", "");
    expect(await clone.prepare()).toMatchObject({ code: 0 });
    expect([clone.has(BUILT), clone.has(LINK), clone.npmCommands]).toEqual([false, true, ["pack"]]);
  });

  test("fetches no Node for a project that installs quorate from Git", async () => {
    const clone = new FakeClone(OLD);
    expect(await clone.prepare({ env: { _PACOTE_NO_PREPARE_: "git+file:///quorate" } })).toMatchObject({
      code: 1,
    });
    expect(clone.npmCommands).toEqual([]);
  });
});
