/**
 * `npm run build`: bundles the sources into `dist/`, which starts in less than half the time. npm publishes this folder,
 * and `bin/quorate` runs it unless a source file is newer.
 */
import { globSync, rmSync, writeFileSync } from "node:fs";
import { join, parse } from "node:path";
import { type Plugin, rolldown } from "rolldown";
import { lateChunks } from "./build/late-chunks.ts";
import { NATIVE_PACKAGES, serverAddons, threadAddons } from "./build/native-addons.ts";
import { splitOffScript } from "./build/split-off-script.ts";
import { licenseOf } from "./license-of.ts";
import { root } from "./tools.ts";

const OUTPUT = join(root, "dist");

/** These commands get a bundle each. Sharing code with the others would split them into dozens of files, which load slowly. */
const COMMANDS = ["src/cli/commands/node.ts", "src/cli/commands/serve.ts"];
/** All bundles share the error classes, so that `instanceof` works across them. */
const ERRORS = "src/lib/errors.ts";
const CODE_CACHE = "src/lib/code-cache.ts";
const THREADS = globSync("src/{discovery,node}/**/*-thread.ts", { cwd: root });

/** ws uses these if they are installed. All packages without native code are bundled. */
const OPTIONAL_PACKAGES = ["bufferutil", "utf-8-validate"];
const PACKAGE_FOLDER = /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/;
const bundledPackages = new Set<string>();
const lateCode: Record<string, string> = {};

/** Importing a built-in module runs all its lazy getters, which load further modules. Destructuring runs only ours. */
const lazyBuiltins: Plugin = {
  name: "lazy-builtins",
  renderChunk: (code) => ({
    code: code.replaceAll(
      /^import (\{.*\}) from ("node:.*");$/gm,
      (_line, names: string, id: string) =>
        `const ${names.replaceAll(" as ", ": ")} = process.getBuiltinModule(${id});`,
    ),
    // Every line stays in place, so the source map remains valid.
    map: null,
  }),
};

rmSync(OUTPUT, { recursive: true, force: true });
await bundle("src/main.ts", [ERRORS, ...COMMANDS]);
await bundle(ERRORS, []);
await bundle(CODE_CACHE, []);
for (const command of COMMANDS) await bundle(command, [ERRORS, CODE_CACHE]);
for (const thread of THREADS) await bundle(thread, []);
writeFileSync(join(OUTPUT, "late-chunks.json"), JSON.stringify(lateCode));
writeFileSync(join(OUTPUT, "licenses.txt"), [...bundledPackages].toSorted().map(licenseOf).join("\n"));

/** @param separate Source files to import from their own bundles. */
async function bundle(entry: string, separate: readonly string[]): Promise<void> {
  const otherBundles: Plugin = {
    name: "other-bundles",
    resolveId: (source, importer = "") =>
      separate.some(
        (file) => join(root, file) === join(importer, "..", source) || file === source.replace("#", "src/"),
      )
        ? { id: `./${parse(source).name}.js`, external: true }
        : undefined,
  };
  // A thread runs from memory, as one script.
  const isThread = THREADS.includes(entry);
  const isServer = COMMANDS.includes(entry);
  const build = await rolldown({
    cwd: root,
    input: entry,
    platform: "node",
    plugins: isThread ? [threadAddons] : [otherBundles, lazyBuiltins, ...(isServer ? [serverAddons] : [])],
    external: isThread ? [] : [...OPTIONAL_PACKAGES, ...(isServer ? [] : NATIVE_PACKAGES)],
  });
  // The output is flat, because a thread's file must be next to the file that starts it.
  const { output } = await build.write({
    dir: OUTPUT,
    ...(isThread && { format: "cjs", strict: true }),
    chunkFileNames: "[name]-[hash].js",
    codeSplitting: {
      groups: isServer ? [{ name: parse(entry).name, tags: ["$initial"] }] : [],
    },
    comments: { jsdoc: false },
    sourcemap: true,
  });
  await build.close();
  const chunks = output.filter((file) => file.type === "chunk");
  for (const { fileName, code } of lateChunks(chunks)) lateCode[fileName] = code;
  for (const { fileName, moduleIds } of isServer ? chunks : [])
    if (moduleIds.includes(join(root, entry))) splitOffScript(join(OUTPUT, fileName));
  for (const id of chunks.flatMap(({ moduleIds }) => moduleIds))
    for (const folder of PACKAGE_FOLDER.exec(id) ?? []) bundledPackages.add(folder);
}
