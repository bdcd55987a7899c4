/** scripts/with-node.cjs and scripts/setup. test/release/packages/fresh-clone.test.ts tries them with the real npm and micromamba. */
import { existsSync, readdirSync, rmSync, utimesSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { type CommandResult, serveHttp } from "#test/unit/cli/support/command.ts";
import { FakeClone } from "#test/unit/scripts/support/fake-clone.ts";

const OLD = "18.20.4";
const NEW = "26.1.0";
const BUILT = "dist/index.d.ts";
const BUNDLER = "node_modules/@rolldown/binding-any";
const LINK = "node_modules/.bin/node";

/** Code that makes the fake npm or micromamba hang. The file `stopped` shows that the signal has ended the program. */
const HANG = `process.on("SIGTERM", () => { fs.writeFileSync("stopped", ""); process.exit(1); });
  console.error("hanging"); setTimeout(() => {}, 60_000);`;

/** Lists the finished downloads and the unfinished ones. */
function listDownloads(clone: FakeClone): string[] {
  const folders = [".cache/node", ".cache/setup"].map((folder) => join(clone.folder, folder));
  return folders.flatMap((folder) => (existsSync(folder) ? readdirSync(folder) : []));
}

/** Starts the clone twice. The first setup pauses at `hook` until the second one says that it waits, or has ended. */
async function overlap(clone: FakeClone, hook: string, start: "start" | "launch"): Promise<CommandResult[]> {
  const pause = `console.error("paused");
    while (!fs.existsSync("resume")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);`;
  const paused = Promise.withResolvers<void>();
  const resume = (): void => clone.write("resume", "");
  const first = clone[start]({
    env: { [hook]: pause },
    onStderr: (text) => void (text.includes("paused") && paused.resolve()),
  });
  await Promise.race([paused.promise, first]);
  const second = clone[start]({
    onStderr: (text) => void (text.includes("waiting for process") && resume()),
  });
  return Promise.all([first, second.finally(resume)]);
}

describe("npm start", () => {
  test("skips the development packages and the build", async () => {
    const clone = new FakeClone(NEW);
    expect(await clone.start({}, ["serve"])).toMatchObject({ code: 0, stdout: "system\n" });
    expect(await clone.start({}, ["serve"])).toMatchObject({ code: 0, stderr: "" });
    expect([clone.has(BUNDLER), clone.has(BUILT)]).toEqual([false, false]);
  });

  test.each([
    ["another script", "start"],
    ["npm pack", "prepare"],
  ] as const)("leaves both to %s, which does not empty node_modules", async (_title, next) => {
    const clone = new FakeClone(NEW);
    await clone.start({}, ["serve"]);
    await clone[next]();
    expect([clone.has(BUNDLER), clone.has(BUILT), clone.npmCommands]).toEqual([
      true,
      true,
      ["ci", "install"],
    ]);
  });

  test("updates the development packages of a clone that has them", async () => {
    const clone = new FakeClone(NEW);
    await clone.start();
    clone.write("package-lock.json", '{"packages":{"node_modules/new":{"version":"1","dev":true}}}');
    await clone.start({}, ["serve"]);
    expect(clone.npmCommands).toEqual(["ci", "ci"]);
  });
});

describe("an npm script", () => {
  test("passes the environment on to the program", async () => {
    const clone = new FakeClone(NEW);
    clone.write("src/main.ts", "console.log(process.env.GREETING);");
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
    expect(stderr.replaceAll(/ \.\.\.\n(?:added .*\n)?quorate: +done in [\d.]+ s/g, " DONE")).toMatch(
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
    const wanted = {
      "": {},
      "node_modules/a": { version: "1" },
      "node_modules/b": { version: "2", optional: true },
    };
    const have = Object.fromEntries(
      Object.entries(installed).map(([name, version]) => [`node_modules/${name}`, { version }]),
    );
    clone.write("package-lock.json", JSON.stringify({ packages: wanted }));
    clone.write("node_modules/.package-lock.json", JSON.stringify({ packages: have }));
    await clone.start();
    expect(clone.npmCommands).toEqual(commands);
  });
});

describe.each([OLD, NEW])("npm start under Node %s", (version) => {
  test("passes on the arguments and the exit code unchanged", async () => {
    const clone = new FakeClone(version);
    clone.write("src/main.ts", "console.log(JSON.stringify(process.argv.slice(2))); process.exitCode = 3;");
    const given = ["--a=b c", "", "$HOME", "*", "-x"];
    expect(await clone.start({}, given)).toMatchObject({ code: 3, stdout: `${JSON.stringify(given)}\n` });
  });

  test.each([
    ["SIGTERM", { code: 7, signal: null }],
    ["SIGINT", { code: null, signal: "SIGINT" }],
  ] as const)("lets %s reach the program", async (signal, expected) => {
    const clone = new FakeClone(version);
    const waits = 'setTimeout(() => {}, 60_000); process.on("SIGTERM", () => process.exit(7));';
    clone.write("src/main.ts", `${waits} console.error("waiting");`);
    const outcome = await clone.start({
      onStderr: (text, child) => void (text.includes("waiting") && child.kill(signal)),
    });
    expect(outcome).toMatchObject(expected);
  });
});

test("npm start under an old Node forwards a signal that arrives during the spawn", async () => {
  const clone = new FakeClone(OLD);
  await clone.start();
  clone.write("src/main.ts", "setTimeout(() => {}, 60_000);");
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

describe("the official Node", () => {
  type Respond = (response: ServerResponse, archive: Buffer) => void;
  const send: Respond = (response, archive) => response.end(archive);
  const trickle: Respond = (response) => {
    const timer = setInterval(() => response.write("x"), 100);
    response.on("close", () => clearInterval(timer));
  };

  async function createClone(
    respond: Respond,
    program = `FETCHED=official exec "${process.execPath}" "$@"`,
  ): Promise<FakeClone> {
    const clone = new FakeClone(OLD);
    const { url, close } = await serveHttp((_request, response) => respond(response, archive));
    onTestFinished(close);
    const archive = clone.pinOfficialNode(url, `#!/bin/sh\n${program}\n`);
    return clone;
  }

  test("is fetched once, and no other source is asked", async () => {
    const clone = (await createClone(send)).addMicromamba();
    expect(await clone.start()).toMatchObject({ code: 0, stdout: "official\n" });
    expect(await clone.start()).toMatchObject({ stdout: "official\n", stderr: "" });
    expect([clone.micromambaCommands, clone.npmCommands]).toEqual([[], ["ci (fetched Node)"]]);
  });

  test.each<[string, Respond, string]>([
    ["is blocked", (response) => response.writeHead(403).end(), "status 403"],
    ["never answers", () => {}, "only 0 bytes in 5 s"],
    ["trickles", trickle, "bytes in 5 s"],
    ["stalls halfway", (response) => response.write(Buffer.alloc(1e6)), "only 0 bytes in 5 s"],
    [
      "sends another file",
      (response, archive) => response.end(Buffer.concat([archive, Buffer.alloc(1)])),
      "its SHA-256 is",
    ],
  ])("is replaced with npm's copy if its site %s", async (_title, respond, reason) => {
    const clone = await createClone(respond);
    expect(await clone.start()).toMatchObject({
      stdout: "fetched\n",
      stderr: expect.stringContaining(reason),
    });
    expect(await clone.start()).toMatchObject({ stdout: "fetched\n", stderr: "" });
  });

  test("is replaced with conda-forge's if it does not run", async () => {
    const clone = (await createClone(send, "exit 127")).addMicromamba();
    expect(await clone.start()).toMatchObject({
      stdout: "conda\n",
      stderr: expect.stringContaining("does not run"),
    });
    expect(listDownloads(clone)).toHaveLength(1);
  });
});

describe("fetching Node", () => {
  test("discards a download with the wrong hash, and runs nothing from it", async () => {
    const clone = new FakeClone(OLD);
    clone.pinNode("#!/bin/sh\ntouch ran\n", { integrity: "sha512-other" });
    const { code, stderr } = await clone.start();
    expect(stderr).toMatch(
      /discarded node-any@99.0.0, because its hash is sha512-\S+ instead of sha512-other/,
    );
    expect([code, clone.has("ran"), listDownloads(clone)]).toEqual([1, false, []]);
  });

  test("says what to do if the registry is unreachable", async () => {
    const clone = new FakeClone(OLD);
    const { code, stderr } = await clone.start({ env: { ON_PACK: "process.exit(1)" } });
    expect(stderr).toContain("cannot download node-any@99.0.0; check your connection");
    expect([code, listDownloads(clone)]).toEqual([1, []]);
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
    expect([code, listDownloads(clone)]).toEqual([1, []]);
  });

  test("starts again after it was killed during the download", async () => {
    const clone = new FakeClone(OLD);
    const env = { ON_PACK: 'process.kill(process.ppid, "SIGKILL"); process.exit()' };
    expect(await clone.start({ env })).toMatchObject({ signal: "SIGKILL" });
    expect(await clone.start()).toMatchObject({ code: 0, stdout: "fetched\n" });
    expect(listDownloads(clone)).toHaveLength(1);
  });

  test("downloads once for two processes that start at the same time", async () => {
    const clone = new FakeClone(OLD);
    expect(await overlap(clone, "ON_PACK", "start")).toMatchObject([{ code: 0 }, { code: 0 }]);
    expect(clone.npmCommands).toEqual(["pack", "ci (fetched Node)"]);
    expect(listDownloads(clone)).toHaveLength(1);
    expect(clone.has(LINK)).toBe(true);
  });
});

describe("with micromamba on the PATH", () => {
  test("an old Node is replaced once with conda-forge's, and npm's copy is not downloaded", async () => {
    const clone = new FakeClone(OLD).addMicromamba();
    expect(await clone.start()).toMatchObject({ code: 0, stdout: "conda\n" });
    expect(await clone.start()).toMatchObject({ stdout: "conda\n", stderr: "" });
    expect(clone.npmCommands).toEqual(["ci (fetched Node)"]);
    expect(clone.micromambaCommands).toEqual([
      expect.stringMatching(/ --override-channels .*--channel conda-forge nodejs==99\.0\.0$/),
    ]);
  });

  test("a Node that is new enough is kept", async () => {
    const clone = new FakeClone(NEW).addMicromamba();
    expect(await clone.start()).toMatchObject({ code: 0, stdout: "system\n" });
    expect(clone.micromambaCommands).toEqual([]);
  });

  test("the folder of the fetched Node has no programs that would hide the user's own", async () => {
    const clone = new FakeClone(OLD).addMicromamba();
    await clone.start();
    expect(readdirSync(join(clone.folder, ".cache/node", ...listDownloads(clone), "bin"))).toEqual(["node"]);
  });

  test.each([
    ["fails", "process.exit(1)"],
    ["installs a Node that does not run", 'fs.writeFileSync(bin + "/node", "#!/bin/sh\\nexit 127")'],
  ])("npm's copy is used if micromamba %s, and the next start does not try again", async (_title, code) => {
    const clone = new FakeClone(OLD).addMicromamba();
    expect(await clone.start({ env: { ON_CREATE: code } })).toMatchObject({
      code: 0,
      stdout: "fetched\n",
      stderr: expect.stringContaining("so it will come from npm"),
    });
    expect(await clone.start()).toMatchObject({ stdout: "fetched\n", stderr: "" });
    expect(listDownloads(clone)).toHaveLength(1);
  });

  test("a signal stops micromamba, leaves nothing behind and does not lead to npm's copy", async () => {
    const clone = new FakeClone(OLD).addMicromamba();
    const outcome = await clone.start({
      env: { ON_CREATE: HANG },
      onStderr: (text, child) => void (text.endsWith("hanging\n") && child.kill("SIGTERM")),
    });
    expect(outcome).toMatchObject({ signal: "SIGTERM", stdout: "" });
    expect([clone.has("stopped"), clone.npmCommands, listDownloads(clone)]).toEqual([true, [], []]);
  });

  test("the half-made prefix of a killed start is removed, not used", async () => {
    const clone = new FakeClone(OLD).addMicromamba();
    const env = { ON_CREATE: 'process.kill(process.ppid, "SIGKILL")' };
    expect(await clone.start({ env })).toMatchObject({ signal: "SIGKILL" });
    expect(await clone.start()).toMatchObject({ code: 0, stdout: "conda\n" });
    expect(clone.micromambaCommands).toHaveLength(2);
    expect(listDownloads(clone)).toHaveLength(1);
  });

  test("two processes that start at the same time create one prefix", async () => {
    const clone = new FakeClone(OLD).addMicromamba();
    const outcomes = await overlap(clone, "ON_CREATE", "start");
    expect(outcomes).toMatchObject([{ stdout: "conda\n" }, { stdout: "conda\n" }]);
    expect(clone.micromambaCommands).toHaveLength(1);
  });
});

describe.each([
  [OLD, "conda\n"],
  [NEW, "system\n"],
])("bin/quorate in a fresh clone under Node %s", (version, stdout) => {
  test("sets the clone up once, and prints only the command's output on stdout", async () => {
    const clone = new FakeClone(version).addMicromamba();
    expect(await clone.launch()).toMatchObject({ code: 0, stdout });
    expect([clone.has(BUILT), clone.npmCommands.length]).toEqual([true, 1]);
    clone.write("scripts/setup/set-up.cjs", "throw new Error('a later start must not pay for the setup');");
    expect(await clone.launch()).toMatchObject({ code: 0, stdout, stderr: "" });
  });

  test("installs again after a pull has changed the dependencies", async () => {
    const clone = new FakeClone(version).addMicromamba();
    await clone.launch();
    // Some shells compare whole seconds.
    utimesSync(join(clone.folder, "node_modules/.package-lock.json"), 1, 1);
    expect(await clone.launch()).toMatchObject({ code: 0, stdout, stderr: "" });
    clone.write("package-lock.json", '{"packages":{"":{},"node_modules/new":{"version":"1.0.0"}}}');
    expect(await clone.launch()).toMatchObject({ code: 0, stdout });
    expect(clone.npmCommands).toHaveLength(2);
  });

  test("runs the setup only once after a pull that has changed the lock file but no version", async () => {
    const clone = new FakeClone(version).addMicromamba();
    await clone.launch();
    utimesSync(join(clone.folder, "node_modules/.package-lock.json"), 1, 1);
    await clone.launch();
    clone.write("scripts/setup/set-up.cjs", "throw new Error('the setup has run again');");
    expect(await clone.launch()).toMatchObject({ code: 0, stdout, stderr: "" });
  });

  test("passes on the arguments and the exit code unchanged", async () => {
    const clone = new FakeClone(version).addMicromamba();
    clone.write("src/main.ts", "console.log(JSON.stringify(process.argv.slice(2))); process.exitCode = 3;");
    const given = ["--a=b c", "", "$HOME", "*", "-x"];
    expect(await clone.launch({}, given)).toMatchObject({ code: 3, stdout: `${JSON.stringify(given)}\n` });
  });

  test("becomes the program after the setup, so every signal reaches it", async () => {
    const clone = new FakeClone(version).addMicromamba();
    clone.write("src/main.ts", "console.log(String(process.pid));");
    let pid: number | undefined;
    const outcome = await clone.launch({
      onStderr: (_text, child) => {
        pid = child.pid;
      },
    });
    expect(outcome.stdout).toBe(`${pid}\n`);
  });

  test.each(["SIGINT", "SIGTERM"] as const)(
    "ends with npm on %s, and starts afresh next time",
    async (signal) => {
      const clone = new FakeClone(version).addMicromamba();
      const outcome = await clone.launch({
        env: { ON_CI: `${HANG} fs.copyFileSync = () => {};` },
        onStderr: (text, child) => void (text.endsWith("hanging\n") && child.kill(signal)),
      });
      expect([outcome.signal, outcome.stdout, clone.has("stopped")]).toEqual([signal, "", true]);
      expect(await clone.launch()).toMatchObject({ code: 0, stdout });
    },
  );

  test("exits with 1 and does not run the command if the installation fails", async () => {
    const clone = new FakeClone(version).addMicromamba();
    expect(await clone.launch({ env: { ON_CI: "process.exit(9)" } })).toMatchObject({ code: 1, stdout: "" });
  });

  test("installs once for two commands that start at the same time", async () => {
    const clone = new FakeClone(version).addMicromamba();
    expect(await overlap(clone, "ON_CI", "launch")).toMatchObject([{ stdout }, { stdout }]);
    expect(clone.npmCommands).toHaveLength(1);
  });
});

test("bin/quorate fetches Node again after the download was deleted", async () => {
  const clone = new FakeClone(OLD);
  await clone.launch();
  rmSync(join(clone.folder, ".cache"), { recursive: true });
  expect(await clone.addMicromamba().launch()).toMatchObject({ code: 0, stdout: "conda\n" });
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
    // npm sets this variable for --omit=dev.
    expect(await clone.prepare({ env: { NODE_ENV: "production" } })).toMatchObject({ code: 0 });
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
