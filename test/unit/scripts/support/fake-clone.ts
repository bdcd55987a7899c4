/** A clone with the real launcher, setup and npm scripts. Its npm and its build are imitations. */
import { cpSync, existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { type CommandResult, ROOT, type RunOptions, run } from "#test/unit/cli/support/command.ts";

/** Records its command in npm.log, and runs the code in `ON_NPM` when half of its work is done. */
const NPM = `#!/usr/bin/env node
  const fs = require("node:fs");
  const [command, ...args] = process.argv.slice(2);
  fs.appendFileSync("npm.log", command + "\\n");
  if (command === "ci") fs.rmSync("node_modules", { recursive: true, force: true });
  const { packages } = JSON.parse(fs.readFileSync("package-lock.json", "utf8"));
  const wanted = Object.entries(packages).filter(([path, { dev }]) => path && !(dev && args.includes("--omit=dev")));
  for (const [path] of wanted) fs.mkdirSync(path, { recursive: true });
  console.log("added some packages");
  Promise.resolve(eval(process.env.ON_NPM ?? "")).then(() =>
    fs.writeFileSync("node_modules/.package-lock.json", JSON.stringify({ packages: Object.fromEntries(wanted) })));`;

const BUILD = `import fs from "node:fs";
  fs.mkdirSync("dist", { recursive: true });
  fs.copyFileSync("src/main.ts", "dist/main.js");
  fs.writeFileSync("dist/index.d.ts", "");
  fs.appendFileSync("npm.log", "build\\n");`;

const { scripts } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));

export class FakeClone {
  readonly folder = join(realpathSync(createTemporaryFolder()), "a clone");

  constructor() {
    for (const path of ["bin/quorate", "scripts/set-up.js"])
      cpSync(join(ROOT, path), join(this.folder, path));
    this.write("path/npm", NPM);
    this.write("path/package.json", "{}");
    this.write("package.json", '{"type":"module"}');
    this.write("scripts/build.ts", BUILD);
    for (const file of ["src/main.ts", "scripts/test.ts"]) this.write(file, 'console.log("started");');
    this.lock({});
  }

  /** Writes a lock file with one library, the bundler and these packages. */
  lock(more: object): void {
    const packages = {
      "": {},
      "node_modules/hono": { version: "1" },
      "node_modules/rolldown": { version: "1", dev: true },
      ...more,
    };
    this.write("package-lock.json", JSON.stringify({ packages }));
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(join(this.folder, file)), { recursive: true });
    writeFileSync(join(this.folder, file), text, { mode: 0o755 });
  }

  has(file: string): boolean {
    return existsSync(join(this.folder, file));
  }

  /** npm's commands and the builds so far. */
  get steps(): string[] {
    return this.has("npm.log") ? readFileSync(join(this.folder, "npm.log"), "utf8").trim().split("\n") : [];
  }

  /** Runs bin/quorate from another folder. */
  launch(options: RunOptions = {}, args: readonly string[] = []): Promise<CommandResult> {
    return run(join(this.folder, "bin/quorate"), args, this.#addPath(options));
  }

  /** Runs a script of the real package.json, as npm would. */
  runScript(name: string, options: RunOptions = {}, args: readonly string[] = []): Promise<CommandResult> {
    const line = `cd "$0" && ${scripts[name]} "$@"`;
    return run("sh", ["-c", line, this.folder, ...args], this.#addPath(options));
  }

  #addPath(options: RunOptions): RunOptions {
    const PATH = `${join(this.folder, "path")}:${process.env["PATH"]}`;
    return { ...options, env: { PATH, npm_command: "run", ...options.env } };
  }
}
