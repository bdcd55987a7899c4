/**
 * `npm run build`: bundles the sources into `dist/`, which starts in less than half the time. npm publishes this folder,
 * and `bin/quorate` runs it unless a source file is newer.
 */
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, parse, relative } from "node:path";
import { type Plugin, rolldown } from "rolldown";
import { must } from "../src/lib/assert.ts";
import { root } from "./tools.ts";

const OUTPUT = join(root, "dist");

/** These commands get a bundle each. Sharing code with the others would split them into dozens of files, which load slowly. */
const COMMANDS = ["src/cli/node.ts", "src/cli/serve.ts"];
/** All bundles share the error classes, so that `instanceof` works across them. */
const ERRORS = "src/lib/errors.ts";
const THREADS = globSync("src/{discovery,node}/**/*-thread.ts", { cwd: root });

/** These packages have native code or optional native helpers, so they load from node_modules. All others are bundled. */
const EXTERNAL_PACKAGES = ["@node-rs/bcrypt", "@node-rs/crc32", "better-sqlite3", "ws"];
const PACKAGE_FOLDER = /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/;
const bundledPackages = new Set<string>();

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
for (const command of COMMANDS) await bundle(command, [ERRORS]);
for (const thread of THREADS) await bundle(thread, []);
writeFileSync(join(OUTPUT, "licenses.txt"), [...bundledPackages].toSorted().map(licenseOf).join("\n"));

/** @param separate Source files to import from their own bundles. */
async function bundle(entry: string, separate: readonly string[]): Promise<void> {
  const otherBundles: Plugin = {
    name: "other-bundles",
    resolveId: (source, importer = "") =>
      separate.some((file) => join(root, file) === join(importer, "..", source))
        ? { id: `./${parse(source).name}.js`, external: true }
        : undefined,
  };
  const build = await rolldown({
    cwd: root,
    input: entry,
    platform: "node",
    plugins: [otherBundles, lazyBuiltins],
    external: EXTERNAL_PACKAGES,
  });
  // The output is flat, because a thread's file must be next to the file that starts it.
  const { output } = await build.write({
    dir: OUTPUT,
    chunkFileNames: "[name]-[hash].js",
    codeSplitting: {
      groups: COMMANDS.includes(entry) ? [{ name: parse(entry).name, tags: ["$initial"] }] : [],
    },
    comments: { jsdoc: false },
    sourcemap: true,
  });
  await build.close();
  for (const id of output.flatMap((file) => (file.type === "chunk" ? file.moduleIds : [])))
    for (const folder of PACKAGE_FOLDER.exec(id) ?? []) bundledPackages.add(folder);
}

function licenseOf(folder: string): string {
  const name = relative(join(root, "node_modules"), folder);
  const [file] = globSync(join(folder, "LICENSE*"));
  return `== ${name}\n\n${readFileSync(
    must(file, () => `${name} has no licence file`),
    "utf8",
  )}`;
}
