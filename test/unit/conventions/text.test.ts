/** Text that no file may contain. Each test's name says how to fix a failure. */
import { expect, test } from "vitest";
import { VERSION } from "#lib/version.ts";
import { findMatchingLines, projectFiles, read } from "./support/files.ts";

const THIS = "test/unit/conventions/text.test.ts";
const files = projectFiles.filter((file) => file !== THIS && !/\.(?:db|png)$/.test(file));
const code = files.filter((file) => /\.(ts|cjs|sh)$/.test(file) || file.startsWith("bin/"));
const typeScript = files.filter((file) => file.endsWith(".ts"));

test("there are no default exports, except where a tool requires one", () => {
  const exempt = ["vitest.config.ts", "scripts/mutate/vitest.config.ts"];
  expect(
    findMatchingLines(
      code.filter((file) => !exempt.includes(file)),
      /^export default\b/,
    ),
  ).toEqual([]);
});

test("classes use #private members, not TypeScript's private (except for constructors)", () => {
  expect(findMatchingLines(code, /^\s*private (?!constructor\()/)).toEqual([]);
});

test("src avoids the FileHandle methods that Yarn lacks: use syncDescriptor, syncDescriptorData or node:fs", () => {
  const sources = code.filter((file) => file.startsWith("src/"));
  const calls = findMatchingLines(sources, /\.(?:sync|datasync|readv|utimes)\(/);
  // The WAL's segment file is not a FileHandle, and has a `sync` of its own.
  const segmentSync = /^src\/etcd-core\/wal\/[\w-]+\.ts:.*\bthis(?:\.#file)?\.sync\(/;
  expect(calls.filter((call) => !segmentSync.test(call))).toEqual([]);
});

test("no test is disabled by hand: a skip must be conditional and say why, and .only must not be committed", () => {
  expect(findMatchingLines(code, /\b(?:test|it|describe)\.(?:only|todo|skip)\(/)).toEqual([]);
});

test("concurrent tests use context.expect and context.onTestFinished, because the globals guess the test", () => {
  const concurrent = code.filter((file) => read(file).includes(".concurrent"));
  const guessing =
    /(?<!context\.)\b(?:expect\.(?:poll|soft)|onTest(?:Finished|Failed))\(|^\s*\.(?:poll|soft)\(/;
  expect(findMatchingLines(concurrent, guessing)).toEqual([]);
});

test("the lock file names no registry, so that npm uses the one that is configured on the machine", () => {
  expect(findMatchingLines(["package-lock.json"], /"resolved": "(?!scripts\/bundled")/)).toEqual([]);
});

test("no file names the host of a package registry or mirror", () => {
  const hosts = ["registry.npmjs", "registry.yarnpkg", "deb.debian", "snapshot.debian", "proxy.golang"];
  const pattern = new RegExp(hosts.map((host) => RegExp.escape(host)).join("|"));
  expect(findMatchingLines(files, pattern)).toEqual([]);
});

test("src and deploy name no earlier version of quorate: the past belongs in migrations/ and the changelog", () => {
  const shipped = files.filter((file) => /^(?:src|deploy)\//.test(file));
  const minors = Array.from({ length: Number(VERSION.split(".")[1]) - 1 }, (_, at) => at + 1);
  const earlier = `0\\.(?:${minors.join("|")})`;
  // A bare 0.5 is usually a factor or a duration, so look for the words that make it a version.
  const words = "quorate|versions?|releases?|charts?|before|since|until|than|from|to|of|in|under";
  const named = `\\b(?:${words}) v?${earlier}(?![.,]?\\d| ?(?:%|m?s\\b))`;
  const complete = `(?<![\\d.])${earlier}\\.\\d+(?![.\\d]*\\d)`;
  expect(findMatchingLines(shipped, new RegExp(`${named}|${complete}`, "i"))).toEqual([]);
});

test("text files end with one newline and have no blanks at the end of a line", () => {
  // Skip the recorded responses of real servers, which are kept byte for byte, and the generator's output.
  const text = files
    .filter((file) => !file.startsWith("src/etcd-api/proto/gen/"))
    .filter((file) => /\.(ts|cjs|md|json|sh|sql|yml|yaml|txt)$/.test(file) || file === "bin/quorate");
  expect(text.filter((file) => !/[^\n]\n$/.test(read(file)))).toEqual([]);
  expect(findMatchingLines(text, /[ \t]+$/)).toEqual([]);
});

test("imports that climb two folders use an alias such as #lib/, which the linter can check", () => {
  expect(findMatchingLines(typeScript, /(?:from |import\(?) ?"\.\.\/\.\.\//)).toEqual([]);
});
