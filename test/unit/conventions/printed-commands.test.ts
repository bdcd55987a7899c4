/** People paste the commands that we print, so a path with a space or a name with shell syntax must stay one word. */
import { expect, test } from "vitest";
import { projectFiles, read } from "./support/files.ts";
import { findUnquoted } from "./support/find-unquoted.ts";

const listUnquoted = (source: string): string[] =>
  findUnquoted(source).map(({ start, end }) => source.slice(start, end));

test("a printed command passes each value through quoteForShell, or has it in a variable named quoted…", () => {
  const sources = projectFiles.filter((file) => /^(?:src|migrations)\/(?!.*\/gen\/).*\.ts$/.test(file));
  const found = sources.flatMap((file) => listUnquoted(read(file)).map((value) => `${file}: ${value}`));
  // This one is etcd's message, to the letter.
  expect(found).toEqual(["src/node/api/http/host-and-origin.ts: JSON.stringify(host)"]);
});

test.for<[string, string[]]>([
  ["`${a} is open; run \\`chmod 700 ${b}\\` on ${c}, or \\`ls ${d}\\``", ["b", "d"]],
  ["`get one: curl ${a}/new`", ["a"]],
  ["`pass --gone ${a} or --from=${b} for ${c}`", ["a", "b"]],
  ["`run \\`dig ${a ? `@${b}` : ''} ${quoteForShell(c)} ${quotedD} ${ZONE}\\``", ["b"]],
  ["spawn('etcd', [`--name=${a}`])", []],
])("the check of %s finds %j", ([source, values]) => {
  expect(listUnquoted(source)).toEqual(values);
});
