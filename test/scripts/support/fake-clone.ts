/** A clone with the real setup scripts, an imitation of npm, and a pinned "Node" that wraps the running one. */
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { onTestFinished } from "vitest";
import { type Outcome, ROOT, run } from "#test/cli/support/command.ts";

/** Records its command in npm.log. `ON_PACK` is code that runs when half of the download is written. */
const NPM = `
  const fs = require("node:fs");
  const [command, ...args] = process.argv.slice(2);
  fs.appendFileSync("npm.log", command + (process.env.FETCHED ? " (fetched Node)" : "") + "\\n");
  if (command === "ci") {
    fs.rmSync("node_modules", { recursive: true, force: true });
    fs.mkdirSync("node_modules/@rolldown/binding-any", { recursive: true });
    fs.copyFileSync("package-lock.json", "node_modules/.package-lock.json");
  } else {
    const file = args[args.indexOf("--pack-destination") + 1] + "/node-any-99.0.0.tgz";
    const archive = fs.readFileSync("node.tgz");
    fs.writeFileSync(file, archive.subarray(0, 100));
    eval(process.env.ON_PACK ?? "");
    fs.appendFileSync(file, archive.subarray(100));
  }`;

const BUILD = `
  const fs = require("node:fs");
  fs.mkdirSync("dist", { recursive: true });
  fs.writeFileSync("dist/index.d.ts", "");`;

export class FakeClone {
  readonly folder = mkdtempSync(join(tmpdir(), "quorate clone "));

  /** @param systemVersion The version that the Node which runs the scripts pretends to be. */
  constructor(systemVersion: string) {
    onTestFinished(() => rmSync(this.folder, { recursive: true }));
    for (const path of ["scripts/setup", "scripts/with-node.cjs"])
      cpSync(join(ROOT, path), join(this.folder, path), { recursive: true });
    this.write("npm/npm-cli.js", NPM);
    this.write("package-lock.json", '{"packages":{"":{}}}');
    this.write("scripts/build.ts", BUILD);
    this.write("main.ts", 'console.log(process.env.FETCHED ? "fetched" : "system");');
    this.write(
      "pretend.cjs",
      `Object.defineProperty(process.versions, "node", { value: "${systemVersion}" });
      if (${Number.parseInt(systemVersion, 10)} < 22) delete process.execve;`,
    );
    this.pinNode(`#!/bin/sh\nFETCHED=yes exec "${process.execPath}" "$@"\n`);
  }

  /** Serves and pins a package with this program as its Node. */
  pinNode(program: string, changes: { platform?: string; integrity?: string } = {}): void {
    this.write("package/bin/node", program);
    this.write("package/LICENSE", "");
    execFileSync("tar", ["-czf", "node.tgz", "package"], { cwd: this.folder });
    const {
      platform = `${process.platform}-${process.arch}`,
      integrity = `sha512-${hash("sha512", readFileSync(join(this.folder, "node.tgz")), "base64")}`,
    } = changes;
    const pinned = { version: "99.0.0", platforms: { [platform]: { name: "node-any", integrity } } };
    this.write("scripts/setup/pinned-node.json", JSON.stringify(pinned));
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(join(this.folder, file)), { recursive: true });
    writeFileSync(join(this.folder, file), text, { mode: 0o755 });
  }

  has(file: string): boolean {
    return existsSync(join(this.folder, file));
  }

  get npmCommands(): string[] {
    return this.has("npm.log") ? readFileSync(join(this.folder, "npm.log"), "utf8").trim().split("\n") : [];
  }

  /** Runs main.ts as `npm start` would. */
  start(options: Parameters<typeof run>[2] = {}, args: readonly string[] = []): Promise<Outcome> {
    return this.#run("scripts/with-node.cjs", ["main.ts", ...args], options);
  }

  prepare(options: Parameters<typeof run>[2] = {}): Promise<Outcome> {
    return this.#run("scripts/setup/prepare.cjs", [], options);
  }

  #run(script: string, args: readonly string[], options: Parameters<typeof run>[2]): Promise<Outcome> {
    const env = { npm_execpath: join(this.folder, "npm/npm-cli.js"), ...options?.env };
    const argv = ["--require", join(this.folder, "pretend.cjs"), join(this.folder, script), ...args];
    return run(process.execPath, argv, { ...options, env });
  }
}
