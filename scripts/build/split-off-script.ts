/** V8 can cache a script after it has run, but Node offers that for no module. See `src/lib/code-cache.ts`. */
import { hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { assert, must } from "#lib/assert.ts";

const IMPORTS = /^import (?:(.*) from )?".*";$/gm;
const EXPORTS = /^export \{(.*)\};$/m;

/** Moves the code of a built module into a script with the same line numbers. The module keeps its imports and exports. */
export function splitOffScript(file: string): void {
  const code = readFileSync(file, "utf8");
  const imports = [...code.matchAll(IMPORTS)];
  const imported = imports.flatMap(([, names = ""]) => namesIn(names.replaceAll(/\S+ as /g, ""))).join();
  const [exports, list = ""] = must(EXPORTS.exec(code) ?? undefined, () => `${file} exports nothing`);
  const exported = namesIn(list.replaceAll(/ as [\w$]+/g, ""));
  for (const [, name = ""] of code.matchAll(/^let ([\w$]+)/gm))
    assert(!exported.includes(name), () => `${file} exports the variable ${name}; export a function instead`);

  assert(!/\\[\u0080-\uffff]|String\.raw/.test(code), () => `${file} has text that escaping would change`);

  const body = code
    .replaceAll(IMPORTS, "")
    .replace(EXPORTS, () => `return {${exported.join()}};`)
    .replaceAll(/\bimport\.meta\b/g, "__meta")
    .replaceAll(/\bimport\(/g, "__import(")
    // V8 keeps the source in memory, with two bytes for every character if a single one needs them.
    .replaceAll(
      /[\u0080-\uffff]/g,
      (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
    );
  const script = `(function (__meta, __import, ${imported}) { "use strict"; ${body}\n})`;
  const name = `${basename(file, ".js")}-${hash("sha256", script).slice(0, 8)}.js`;
  writeFileSync(join(file, "..", name), script);
  writeFileSync(
    file,
    `${imports.map(([line]) => line).join("\n")}
import { runCachedScript } from "./code-cache.js";
const __run = runCachedScript(import.meta.dirname + "/${name}");
const {${exported.join()}} = __run(import.meta, (id) => import(id), ${imported});
${exports}
`,
  );
}

function namesIn(list: string): readonly string[] {
  return [...new Set(list.match(/[\w$]+/g))];
}
