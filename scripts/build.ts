/**
 * `npm run build`: `dist/`, a file for the program and one for each of its threads and larger parts, instead of
 * hundreds of sources. It is what is published, and what `bin/quorate` runs while no source is newer: a node starts with it
 * in half the time. Packages stay outside, where npm puts them.
 */
import { globSync, rmSync } from "node:fs";
import { join, parse } from "node:path";
import { type Plugin, rolldown } from "rolldown";
import { root } from "./tools.ts";

const OUTPUT = join(root, "dist");

/**
 * Members start most often, and together. What they share with other commands would be in 50 files more, to find which takes a
 * tenth of their start: so they have a bundle of their own.
 */
const NODE = join("src", "cli", "node.ts");
/** Both bundles have the same: whoever catches an error asks for its class. */
const ERRORS = join("src", "lib", "errors.ts");

const inputs = ["src/main.ts", ERRORS, ...globSync("src/**/*-thread.ts", { cwd: root })]
  // The one that starts the others.
  .filter((file) => file !== join("src", "lib", "start-thread.ts"));

rmSync(OUTPUT, { recursive: true, force: true });
await bundle(inputs, NODE);
await bundle([NODE], ERRORS);

/** @param apart A source that is in the other bundle. */
async function bundle(files: readonly string[], apart: string): Promise<void> {
  const elsewhere: Plugin = {
    name: "elsewhere",
    resolveId: (source, importer) =>
      importer !== undefined && join(importer, "..", source) === join(root, apart)
        ? { id: `./${parse(apart).name}.js`, external: true }
        : undefined,
  };
  const made = await rolldown({
    cwd: root,
    input: Object.fromEntries(files.map((file) => [parse(file).name, file])),
    platform: "node",
    plugins: [elsewhere],
    // Packages, but for what the compiler itself brings: nobody installs that.
    external: /^(?!\.{0,2}\/|src\/|.?@oxc-project\b)/s,
  });
  // All in one folder: a thread's file lies beside the one that starts it.
  await made.write({
    dir: OUTPUT,
    entryFileNames: "[name].js",
    chunkFileNames: "[name]-[hash].js",
    sourcemap: true,
  });
  await made.close();
}
