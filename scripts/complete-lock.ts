/**
 * Adds the entries that npm omits from package-lock.json although `npm ci` needs them. After changing a dependency, run
 * `node scripts/with-node.cjs scripts/complete-lock.ts`. A convention test checks the result.
 *
 * - Optional packages for other platforms that the registry did not serve. `npm ci` rejects a lock file without them.
 *   They get no integrity hash, which only the registry could supply.
 * - `gypfile: false` for packages with prebuilt binaries. Without it, npm 9 and 10 try to compile any `binding.gyp`,
 *   which needs Python and a compiler.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./tools.ts";

interface LockEntry {
  readonly version?: string;
  readonly dev?: boolean;
  readonly optional?: boolean;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly os?: readonly string[];
  readonly cpu?: readonly string[];
  readonly libc?: readonly string[];
  readonly gypfile?: boolean;
}

export interface Lock {
  packages: Record<string, LockEntry>;
}

const OPERATING_SYSTEMS = ["android", "darwin", "freebsd", "linux", "openharmony", "win32"];
const PROCESSORS = ["arm", "arm64", "ia32", "ppc64", "riscv64", "s390x", "x64"];

/** Derives the platform from a name such as `@oxlint/binding-linux-x64-musl`, so that npm skips it elsewhere. */
export function platformOf(name: string): Pick<LockEntry, "os" | "cpu" | "libc"> {
  const words = name.split(/[/-]/);
  const os = words.filter((word) => OPERATING_SYSTEMS.includes(word));
  const cpu = words.filter((word) => PROCESSORS.includes(word));
  if (os.length !== 1 || cpu.length !== 1)
    throw new Error(`${name} does not name one platform: add it by hand`);
  const libc = words.some((word) => word.startsWith("musl"))
    ? ["musl"]
    : words.some((word) => word.startsWith("gnu"))
      ? ["glibc"]
      : undefined;
  return { os, cpu, ...(libc === undefined ? {} : { libc }) };
}

/** Returns an entry for each optional dependency that the lock file references but lacks. */
export function missingFrom(lock: Lock): [path: string, entry: LockEntry][] {
  return Object.values(lock.packages).flatMap((parent) =>
    Object.entries(parent.optionalDependencies ?? {})
      .filter(([name]) => lock.packages[`node_modules/${name}`] === undefined)
      .map(([name, version]): [string, LockEntry] => [
        `node_modules/${name}`,
        { version, ...(parent.dev === true ? { dev: true } : {}), optional: true, ...platformOf(name) },
      ]),
  );
}

/** Returns the paths of packages whose `gypfile: false` is missing from the lock file. */
export function silentAboutGyp(lock: Lock): string[] {
  return Object.entries(lock.packages)
    .filter(([path, entry]) => path !== "" && entry.gypfile !== false)
    .map(([path]) => path)
    .filter((path) => {
      const manifest = join(root, path, "package.json");
      if (!existsSync(manifest)) return false;
      return (JSON.parse(readFileSync(manifest, "utf8")) as LockEntry).gypfile === false;
    });
}

export function readLock(): Lock {
  return JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")) as Lock;
}

if (import.meta.main) {
  const lock = readLock();
  const missing = missingFrom(lock);
  const packages = { ...lock.packages, ...Object.fromEntries(missing) };
  for (const path of silentAboutGyp(lock)) packages[path] = { ...packages[path], gypfile: false };
  lock.packages = Object.fromEntries(Object.entries(packages).toSorted(([a], [b]) => (a < b ? -1 : 1)));
  writeFileSync(join(root, "package-lock.json"), `${JSON.stringify(lock, null, 2)}\n`);
  process.stdout.write(`package-lock.json: ${missing.length} optional packages added\n`);
}
