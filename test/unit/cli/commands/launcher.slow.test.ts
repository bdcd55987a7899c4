/** bin/quorate, in a folder of its own whose name contains a space. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { QUORATE, run } from "#test/unit/cli/support/command.ts";

const TELL = "process.stdout.write(JSON.stringify(process.argv.slice(2) as string[])); process.exitCode = 3;";

let folder = "";
let launcher = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "quorate launcher "));
  launcher = join(folder, "bin/quorate");
  cpSync(QUORATE, launcher);
  write("package.json", '{"type":"module"}');
});
afterEach(() => rmSync(folder, { recursive: true }));

function write(file: string, text: string): void {
  mkdirSync(dirname(join(folder, file)), { recursive: true });
  writeFileSync(join(folder, file), text, { mode: 0o755 });
}

/** Returns an environment whose `node` reports this version, and otherwise prints "system". */
function withSystemNode(version: string): { env: { PATH: string } } {
  write("path/node", `#!/bin/sh\nif [ "$1" = --version ]; then echo v${version}; else echo system; fi\n`);
  return { env: { PATH: `${join(folder, "path")}:${process.env["PATH"]}` } };
}

test("bin/quorate passes on the arguments and the exit code unchanged", async () => {
  write("src/main.ts", TELL);
  const given = ["--a=b c", "", "$HOME", "*", "-x"];
  expect(await run(launcher, given)).toEqual({
    code: 3,
    signal: null,
    stdout: JSON.stringify(given),
    stderr: "",
  });
});

test("bin/quorate works through a symbolic link, as npm makes one", async () => {
  write("src/main.ts", TELL);
  symlinkSync(launcher, join(folder, "link"));
  expect(await run(join(folder, "link"), ["a"])).toMatchObject({ code: 3, stdout: '["a"]' });
});

test("bin/quorate becomes the program, so every signal reaches it", async () => {
  write("src/main.ts", "console.log(String(process.pid)); setTimeout(() => {}, 60_000);");
  const child = spawn(launcher, [], { stdio: ["ignore", "pipe", "inherit"] });
  const [line] = (await once(child.stdout, "data")) as [Buffer];
  child.kill("SIGKILL");
  await once(child, "exit");
  expect(Number(line.toString())).toBe(child.pid);
});

test("bin/quorate runs the build unless it is incomplete or a source file is newer", async () => {
  write("src/main.ts", 'process.stdout.write("source")');
  write("dist/main.js", 'process.stdout.write("built")');
  const now = Date.now() / 1000;
  const outputAt = async (seconds: number): Promise<string> => {
    utimesSync(join(folder, "src/main.ts"), now, seconds);
    return (await run(launcher, [])).stdout;
  };
  write("migrations/README.md", "");
  for (const older of ["src", "migrations/README.md", "migrations", "package.json"])
    utimesSync(join(folder, older), now, now - 60);
  expect(await outputAt(now - 60)).toBe("source");
  write("dist/index.d.ts", "");
  expect(await outputAt(now - 60)).toBe("built");
  expect(await outputAt(now + 60)).toBe("source");
});

test("bin/quorate runs the build in a package, which has no sources", async () => {
  write("dist/main.js", 'process.stdout.write("built")');
  expect(await run(launcher, [])).toMatchObject({ code: 0, stdout: "built", stderr: "" });
});

test("bin/quorate prefers the installation's own Node to the system's", async () => {
  write("node_modules/.bin/node", "#!/bin/sh\necho own\n");
  expect(await run(launcher, [], withSystemNode("25.9.0"))).toMatchObject({ stdout: "own\n" });
});

test("bin/quorate in a clone only uses the system's Node", async () => {
  write("src/main.ts", "");
  write("node_modules/.bin/node", "#!/bin/sh\necho own\n");
  expect(await run(launcher, [], withSystemNode("26.0.0"))).toMatchObject({ stdout: "system\n" });
});

test.each(["26.0.0", "26.10.0", "27.1.0", "100.0.0"])(
  "bin/quorate uses a system's Node %s",
  async (version) => {
    expect(await run(launcher, [], withSystemNode(version))).toMatchObject({ code: 0, stdout: "system\n" });
  },
);

test.each(["8.17.0", "18.20.4", "20.19.0", "22.22.1", "24.10.0", "25.9.0"])(
  "bin/quorate rejects a system's Node %s",
  async (version) => {
    expect(await run(launcher, [], withSystemNode(version))).toMatchObject({
      code: 1,
      stderr: `quorate needs Node 26 or newer, and found v${version}: install a newer Node, or use quorate's .deb or archive, which include one\n`,
    });
  },
);

test("bin/quorate says in one line that there is no Node", async () => {
  mkdirSync(join(folder, "path"));
  const { stdout: readlink } = await run("sh", ["-c", "command -v readlink"]);
  symlinkSync(readlink.trim(), join(folder, "path/readlink"));
  const { code, stderr } = await run(launcher, [], { env: { PATH: join(folder, "path") } });
  expect(stderr).toMatch(/^quorate needs Node 26 .* found none: install .*\n$/);
  expect(code).toBe(1);
});
