/** A user's project, and the two forms in which it can install quorate. Every path has a space in it. */
import { cpSync, globSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Lab, Place, StartOptions } from "#test/support/lab/lab.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { ROOT } from "#test/unit/cli/support/command.ts";
import { CACHE, TOOLS } from "./tools.ts";

export interface Sources {
  readonly clone: string;
  readonly packed: string;
  /** The registry that npm is configured with. Yarn does not read npm's settings. */
  readonly registry: string;
}

/**
 * Copies the working tree as a clone that is already set up, and packs it. Linking the working tree itself would make
 * npm rebuild it under the other tests.
 */
export async function createSources(lab: Lab): Promise<Sources> {
  const clone = join(lab.dir, "a clone");
  mkdirSync(join(clone, "node_modules"), { recursive: true });
  const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as object;
  writeFileSync(join(clone, "package.json"), JSON.stringify({ ...manifest, scripts: {} }));
  // The build comes last, because it is only used if no source file is newer.
  for (const folder of ["src", "bin", "docs", "migrations", "public", "dist"])
    cpSync(join(ROOT, folder), join(clone, folder), { recursive: true });
  for (const name of readdirSync(join(ROOT, "node_modules")))
    if (!name.startsWith("."))
      symlinkSync(join(ROOT, "node_modules", name), join(clone, "node_modules", name));
  await lab.ok("npm", ["pack", clone, "--pack-destination", lab.dir]);
  const [packed = ""] = globSync(join(lab.dir, "*.tgz"));
  return { clone, packed, registry: await lab.ok("npm", ["config", "get", "registry", "--silent"]) };
}

export class Project {
  readonly dir: string;
  readonly #lab: Lab;
  readonly #registry: string;

  constructor(lab: Lab, { registry }: Sources) {
    this.dir = join(lab.dir, "a project");
    this.#lab = lab;
    this.#registry = registry;
    mkdirSync(this.dir);
    this.write("package.json", '{ "name": "project", "private": true }');
    // Node looks for packages in the parent folder too, so the project sees the tools without installing them again.
    symlinkSync(TOOLS, join(lab.dir, "node_modules"));
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.dir, file), text);
  }

  /** Runs a command in the project's folder, which must succeed. @returns its output. */
  ok(command: string, ...args: readonly string[]): Promise<string> {
    return this.#lab.ok(command, args, this.#getOptions());
  }

  #getOptions(): StartOptions {
    const place: Place = {
      wrap: (command, args) => ["sh", ["-c", 'cd "$0" && exec "$@"', this.dir, command, ...args]],
    };
    const env = {
      PATH: [join(TOOLS, ".bin"), process.env["PATH"]].join(":"),
      NO_COLOR: "1",
      npm_config_audit: "false",
      npm_config_prefer_offline: "true",
      pnpm_config_store_dir: join(CACHE, "pnpm"),
      BUN_INSTALL_CACHE_DIR: join(CACHE, "bun"),
      YARN_ENABLE_TELEMETRY: "false",
      YARN_GLOBAL_FOLDER: join(CACHE, "yarn"),
      YARN_NPM_REGISTRY_SERVER: this.#registry,
    };
    return { place, env, patienceMs: LONG_WAIT_TIMEOUT_MS };
  }
}
