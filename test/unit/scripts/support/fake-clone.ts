/** A clone with the real setup scripts, imitations of npm and micromamba, and a pinned "Node" that wraps the running one. */
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { onTestFinished } from "vitest";
import { type CommandResult, ROOT, run } from "#test/unit/cli/support/command.ts";

/**
 * A fake npm, which records its command in npm.log. It runs the code in `ON_CI` or `ON_PACK` when half of its work is
 * done.
 */
const NPM = `
  const fs = require("node:fs");
  const [command, ...args] = process.argv.slice(2);
  fs.appendFileSync("npm.log", command + (process.env.FETCHED ? " (fetched Node)" : "") + "\\n");
  if (args.includes("--omit=dev")) {
    fs.mkdirSync("node_modules/@rolldown", { recursive: true });
    fs.writeFileSync("node_modules/.package-lock.json", '{"packages":{}}');
  } else if (command !== "pack") {
    if (command === "ci") fs.rmSync("node_modules", { recursive: true, force: true });
    fs.mkdirSync("node_modules/@rolldown/binding-any", { recursive: true });
    console.log("added 1 package");
    eval(process.env.ON_CI ?? "");
    fs.copyFileSync("package-lock.json", "node_modules/.package-lock.json");
  } else {
    const file = args[args.indexOf("--pack-destination") + 1] + "/node-any-99.0.0.tgz";
    const archive = fs.readFileSync("node.tgz");
    fs.writeFileSync(file, archive.subarray(0, 100));
    eval(process.env.ON_PACK ?? "");
    fs.appendFileSync(file, archive.subarray(100));
  }`;

/**
 * A fake micromamba, which records its arguments in micromamba.log. It runs the code in `ON_CREATE` when the prefix has
 * a Node but is still incomplete.
 */
const MICROMAMBA = `
  const fs = require("node:fs");
  const args = process.argv.slice(2);
  fs.appendFileSync("micromamba.log", args.join(" ") + "\\n");
  const bin = args[args.indexOf("--prefix") + 1] + "/bin";
  fs.mkdirSync(bin, { recursive: true });
  const start = '"' + process.execPath + '" --require "' + process.cwd() + '/own-path.cjs" "$@"';
  const program = '#!/bin/sh\\nFETCHED=conda OWN_PATH="$0" exec ' + start;
  for (const name of ["node", "openssl"]) fs.writeFileSync(bin + "/" + name, program, { mode: 0o755 });
  console.log("Transaction starting");
  eval(process.env.ON_CREATE ?? "");`;

/** Only these programs are on the clone's PATH, because the machine may have a real micromamba. */
const PROGRAMS = ["find", "gzip", "readlink", "tar", "touch"];

const BUILD = `
  const fs = require("node:fs");
  fs.mkdirSync("dist", { recursive: true });
  fs.copyFileSync("src/main.ts", "dist/main.js");
  fs.writeFileSync("dist/index.d.ts", "");`;

export class FakeClone {
  readonly folder = mkdtempSync(join(tmpdir(), "quorate clone "));

  /** @param systemVersion The version that the Node which runs the scripts pretends to be. */
  constructor(systemVersion: string) {
    onTestFinished(() => rmSync(this.folder, { recursive: true }));
    for (const path of ["bin", "scripts/setup", "scripts/with-node.cjs"])
      cpSync(join(ROOT, path), join(this.folder, path), { recursive: true });
    this.write("npm/npm-cli.js", NPM);
    this.write(
      "package-lock.json",
      '{"packages":{"":{},"node_modules/rolldown":{"version":"1","dev":true}}}',
    );
    this.write("scripts/build.ts", BUILD);
    this.write("package.json", "{}");
    this.write("src/main.ts", 'console.log(process.env.FETCHED ?? "system");');
    this.write(
      "pretend.cjs",
      `Object.defineProperty(process.versions, "node", { value: "${systemVersion}" });
      if (${Number.parseInt(systemVersion, 10)} < 22) delete process.execve;`,
    );
    this.pinNode(`#!/bin/sh\nFETCHED=fetched exec "${process.execPath}" "$@"\n`);
    this.write(
      "path/node",
      `#!/bin/sh
      [ "$1" != --version ] || { echo v${systemVersion}; exit; }
      exec "${process.execPath}" --require "${this.folder}/pretend.cjs" "$@"`,
    );
    symlinkSync("../npm/npm-cli.js", join(this.folder, "path/npm"));
    const found = execFileSync("sh", ["-c", 'for name; do command -v "$name"; done', "sh", ...PROGRAMS]);
    for (const file of found.toString().trim().split("\n"))
      symlinkSync(file, join(this.folder, "path", basename(file)));
  }

  addMicromamba(): this {
    this.write("micromamba.cjs", MICROMAMBA);
    // The setup recognises a fetched Node by its path.
    this.write("own-path.cjs", 'process.execPath = require("node:fs").realpathSync(process.env.OWN_PATH);');
    this.write("path/micromamba", `#!/bin/sh\nexec "${process.execPath}" micromamba.cjs "$@"`);
    return this;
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
    const pinned = { version: "99.0.0", official: {}, npm: { [platform]: { name: "node-any", integrity } } };
    this.write("scripts/setup/pinned-node.json", JSON.stringify(pinned));
  }

  /** Pins an official archive with this program as its Node, and returns the archive for `site` to serve. */
  pinOfficialNode(site: string, program: string): Buffer {
    const platform = `${process.platform}-${process.arch}`;
    const name = `node-v99.0.0-${platform}`;
    for (const path of ["bin/node", "LICENSE"]) this.write(`${name}/${path}`, program);
    const archive = execFileSync("tar", ["-czf", "-", name], { cwd: this.folder });
    const file = "scripts/setup/pinned-node.json";
    const pinned = JSON.parse(readFileSync(join(this.folder, file), "utf8")) as object;
    this.write(file, JSON.stringify({ ...pinned, site, official: { [platform]: hash("sha256", archive) } }));
    return archive;
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(join(this.folder, file)), { recursive: true });
    writeFileSync(join(this.folder, file), text, { mode: 0o755 });
  }

  has(file: string): boolean {
    return existsSync(join(this.folder, file));
  }

  get npmCommands(): string[] {
    return this.#readLines("npm.log");
  }

  get micromambaCommands(): string[] {
    return this.#readLines("micromamba.log");
  }

  /** Runs bin/quorate, without the variables that npm would set. */
  launch(options: Parameters<typeof run>[2] = {}, args: readonly string[] = []): Promise<CommandResult> {
    const env = { PATH: join(this.folder, "path"), npm_execpath: "", ...options.env };
    return run(join(this.folder, "bin/quorate"), args, { ...options, env });
  }

  /** Runs src/main.ts as an npm script would. `npm start` passes the argument `serve`. */
  start(options: Parameters<typeof run>[2] = {}, args: readonly string[] = []): Promise<CommandResult> {
    return this.#run("scripts/with-node.cjs", ["src/main.ts", ...args], options);
  }

  prepare(options: Parameters<typeof run>[2] = {}): Promise<CommandResult> {
    return this.#run("scripts/setup/prepare.cjs", [], options);
  }

  #readLines(file: string): string[] {
    return this.has(file) ? readFileSync(join(this.folder, file), "utf8").trim().split("\n") : [];
  }

  #run(script: string, args: readonly string[], options: Parameters<typeof run>[2]): Promise<CommandResult> {
    const env = {
      PATH: join(this.folder, "path"),
      npm_execpath: join(this.folder, "npm/npm-cli.js"),
      ...options?.env,
    };
    const argv = ["--require", join(this.folder, "pretend.cjs"), join(this.folder, script), ...args];
    return run(process.execPath, argv, { ...options, env });
  }
}
