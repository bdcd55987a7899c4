/** Settings for the bundler that shorten the start of the built program. */
import { globSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import type { ChunkingContext, CodeSplittingGroup, Plugin } from "rolldown";
import { root } from "./tools.ts";

/**
 * Puts all modules that the same commands need into one file. The bundler would give each command about a hundred
 * small files, and finding and linking those takes longer than running them.
 * @param common The source file that loads every command.
 * @param commands Patterns of the source files that each command loads.
 */
export function groupByCommands(
  common: string,
  commands: Readonly<Record<string, readonly string[]>>,
): CodeSplittingGroup {
  let needs: [name: string, modules: ReadonlySet<string>][] | undefined;
  return {
    debugName: "commands",
    includeDependenciesRecursively: false,
    name(id, context) {
      needs ??= Object.entries({ run: [common], ...commands }).map(([name, files]) => [
        name,
        listImported(files, context),
      ]);
      const users = needs.filter(([, modules]) => modules.has(id)).map(([name]) => name);
      return users.includes("run") ? "run" : users.join("-") || undefined;
    },
  };
}

/** Returns the IDs of these files, and of all modules that they import statically. */
function listImported(patterns: readonly string[], context: ChunkingContext): ReadonlySet<string> {
  const ids = new Set(globSync(patterns, { cwd: root }).map((file) => join(root, file)));
  for (const id of ids)
    for (const imported of context.getModuleInfo(id)?.importedIds ?? []) ids.add(imported);
  return ids;
}

const OWN_REQUIRE = "const require = createRequire(import.meta.url);";

/**
 * Bundles the libraries that a source file loads with its own `require`. They still only run when they are first needed,
 * but unlike with `import()`, their code is in memory by then, so an upgrade cannot take it away.
 */
export function bundleRequiredLibraries(file: string): Plugin {
  return {
    name: "bundle-required-libraries",
    transform: {
      filter: { id: join(root, file) },
      // The bundler only follows the global `require`.
      handler: (code) => ({ code: code.replace(OWN_REQUIRE, ""), map: null }),
    },
  };
}

const IMPORT = /^import (?:([\w$]+)(?:, )?)?(?:\{([^}\n]*)\})? from ("[^"\n]+");$/gm;

/**
 * Replaces the imports of Node's own modules with `process.getBuiltinModule`. An import evaluates every export, and many
 * of those load more of Node: `node:fs` loads its streams and `node:readline`, for example.
 */
export function loadBuiltinsLazily(): Plugin {
  const rewrite = (
    line: string,
    whole: string | undefined,
    parts: string | undefined,
    name: string,
  ): string => {
    if (!isBuiltin(JSON.parse(name) as string)) return line;
    const targets = [whole, parts && `{${parts.replaceAll(" as ", ": ")}}`].filter(Boolean);
    return `const ${targets.map((target) => `${target} = process.getBuiltinModule(${name})`).join(", ")};`;
  };
  return {
    name: "load-builtins-lazily",
    // Each line stays in its place, so the source map remains valid.
    renderChunk: (code) => ({ code: code.replaceAll(IMPORT, rewrite), map: null }),
  };
}
