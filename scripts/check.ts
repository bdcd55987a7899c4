/** `npm run check`: types, lint, format and conventions. It stops at the first step that fails. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { listPureFiles } from "./pure-files.ts";
import { root, runTool } from "./tools.ts";

const PURE_CONFIG = ".cache/tsconfig.pure.json";
/** Hashes and conversions of bytes depend on nothing but their input, so they are the parts of Node that a pure file may use. */
const PURE_TYPES = `/// <reference path="../node_modules/@types/node/buffer.d.ts" />
/// <reference path="../node_modules/@types/node/buffer.buffer.d.ts" />
declare const TextEncoder: new () => { encode(text: string): Uint8Array<ArrayBuffer> };
declare const TextDecoder: new (label: string, options: object) => { decode(bytes: Uint8Array): string };
declare module "node:crypto" {
  export function hash(algorithm: string, data: string): string;
  export function createHash(algorithm: string): { update(data: string | Uint8Array): { digest(encoding: "hex"): string } };
}`;

const STEPS: readonly (readonly [title: string, tool: string, args: readonly string[]])[] = [
  ["types", "tsc", ["-p", "tsconfig.json"]],
  [
    'types of the files that say "Pure", without Node\'s modules, timers or console',
    "tsc",
    ["-p", PURE_CONFIG],
  ],
  ["types of the browser's scripts", "tsc", ["-p", "tsconfig.web.json"]],
  ["lint", "oxlint", ["--type-aware"]],
  ["format and import order (`npm run fix` corrects them)", "biome", ["check", "."]],
  ["conventions", "vitest", ["run", "--project=conventions"]],
];

mkdirSync(join(root, ".cache"), { recursive: true });
writeFileSync(join(root, ".cache/pure.d.ts"), PURE_TYPES);
writeFileSync(
  join(root, PURE_CONFIG),
  JSON.stringify({
    extends: "../tsconfig.json",
    compilerOptions: { types: [] },
    include: ["pure.d.ts", ...listPureFiles().map((file) => `../${file}`)],
  }),
);

for (const [title, tool, args] of STEPS) {
  process.stdout.write(`== ${title}\n`);
  if (runTool(tool, args) === 0) continue;
  process.stdout.write(`check failed at: ${title}\n`);
  process.exit(1);
}
