/** Rules for the README and the pages in `docs/`. documents.test.ts checks their links and commands. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { renderDocsPage } from "#cli/commands/docs.ts";
import { findMatchingLines, projectFiles, ROOT, read } from "./support/files.ts";

const INDEX = "docs/README.md";

const pages = projectFiles.filter((file) => /^docs\/.+\.md$/.test(file));
const userDocs = ["README.md", ...pages.filter((file) => !file.startsWith("docs/internals/"))];

/** Removes the text that readers do not see: comments, and remarks after a code block's language. */
function getVisibleText(markdown: string): string {
  return markdown.replaceAll(/<!--[\s\S]*?-->/g, "").replaceAll(/^( *```).*/gm, "$1");
}

test("the README has at most 900 words: move details into a page of the documentation", () => {
  expect(read("README.md").match(/\S*\w\S*/g)?.length).toBeLessThanOrEqual(900);
});

test("the README's commands have no loop, brace expansion or parameter expansion", () => {
  const blocks = read("README.md").match(/^```sh[^]*?^```/gm) ?? [];
  expect(blocks.length).toBeGreaterThan(5);
  expect(blocks.filter((block) => /[{}]|\b(?:for|while|until)\b/.test(block))).toEqual([]);
});

test("every test command on the page of claims selects a test file", () => {
  const commands = [...read("docs/internals/claims.md").matchAll(/npm test -- (test\/[\w/.-]+)/g)];
  expect(commands.length).toBeGreaterThan(15);
  const testFiles = projectFiles.filter((file) => file.endsWith(".test.ts"));
  const empty = commands.filter(([, path = ""]) => !testFiles.some((file) => file.startsWith(path)));
  expect(empty.map(([command]) => command)).toEqual([]);
});

test("every npm script that the README or a guide names sets up a fresh clone by itself", () => {
  const { scripts } = JSON.parse(read("package.json")) as { scripts: Record<string, string> };
  const names = userDocs.flatMap((file) => read(file).match(/(?<=npm run )\w+(?::\w+)?/g) ?? []);
  expect(names).toContain("package");
  const setsUp = /^(?:exec )?(?:node scripts\/set-up\.js|bin\/quorate) /;
  expect([...new Set(names)].filter((name) => !setsUp.test(scripts[name] ?? ""))).toEqual([]);
});

test("every page for users is listed once, in the index or in its folder's index", () => {
  const doors = read(INDEX).slice(read(INDEX).indexOf("\n## "));
  const linked = [...doors.matchAll(/\]\((.+?)\)/g)].map(([, path]) => `docs/${path}`);
  const inFolders = linked
    .filter((file) => file.endsWith("/README.md"))
    .flatMap((file) =>
      [...read(file).matchAll(/^- \[.+?\]\((.+?)\)/gm)].map(([, path = ""]) => join(dirname(file), path)),
    );
  expect(["README.md", INDEX, ...linked, ...inFolders].toSorted()).toEqual(userDocs.toSorted());
});

test("CONTRIBUTING.md links to every page of the internals", () => {
  const internals = pages.filter((file) => !userDocs.includes(file));
  expect(internals.filter((file) => !read("CONTRIBUTING.md").includes(`](${file}`))).toEqual([]);
});

test("the pages of the reference have the same headings, in the same order", () => {
  const HEADINGS = /^Description,(?:Settings,)?(?:Limits,)?(?:Examples,)?See also$/;
  const subjects = pages.filter((file) => /^docs\/reference\/(?!README|http-api)/.test(file));
  expect(subjects.length).toBeGreaterThan(10);
  const listHeadings = (file: string): string => String(read(file).match(/(?<=^## ).*/gm));
  expect(subjects.filter((file) => !HEADINGS.test(listHeadings(file)))).toEqual([]);
});

test("a warning starts with `> [!WARNING]`, so that it is shown as a callout", () => {
  expect(userDocs.filter((file) => read(file).includes("\n\n> **"))).toEqual([]);
});

// In an interactive zsh, # does not begin a comment.
test("every command can be pasted from the Markdown: none has a `>` prompt, or a comment on its line", () => {
  const blocks = [...userDocs, "CONTRIBUTING.md"].flatMap(
    (file) => read(file).match(/^ *```(?:console|sh)\b[^]*?^ *```/gm) ?? [],
  );
  expect(blocks.filter((block) => /^ *>(?: |$)|\S +# /m.test(block))).toEqual([]);
});

test("commands put their variables in double quotes, because an empty one would vanish, and a space would split one", () => {
  const commands = [...userDocs, "deploy/helm/quorate/README.md"].flatMap((file) => {
    const text = read(file).replaceAll(/<!--[^]*?-->/g, "");
    const blocks = text.match(/^ *```(?:console|sh)\b[^]*?^ *```/gm) ?? [];
    const inline = text.match(/(?<=`)(?:quorate|curl|dig|etcd\w*) [^`\n]+(?=`)/g) ?? [];
    return [...blocks, ...inline].flatMap((block) => block.split("\n")).map((line) => `${file}: ${line}`);
  });
  // The shell does not split the value of an assignment. Lower-case variables count through a list on the same page.
  // The reader chooses a member's name, and etcd stops if it is missing, but would accept an empty one in quotes.
  const safe = /etcd --name \$NAME |"\$\([^)]*\)"|"[^"]*"|'[^']*'|(?<!-[de] )(?<= )\w+=(?!\$\()\S*/g;
  expect(commands.length).toBeGreaterThan(500);
  expect(commands.filter((line) => /\$\{?[A-Z]/.test(line.replaceAll(safe, "")))).toEqual([]);
});

test("the user docs name no tests but the examples", () => {
  const named = userDocs.flatMap((file) =>
    [
      ...getVisibleText(read(file)).matchAll(
        /(?<![\w.]|\w\/)test\/\w\S*|(?<![\w.-]|examples\/)[\w.-]+\.test\.ts/g,
      ),
    ].map(([path]) => `${file}: ${path}`),
  );
  expect(named).toEqual([]);
});

test("pages that code and deployment files name exist", () => {
  const named = projectFiles
    .filter((file) => /^(?:src|deploy|scripts|bench)\//.test(file))
    .flatMap((file) =>
      [
        ...read(file)
          .replaceAll(/https:\/\/\S+/g, "")
          .matchAll(/\bdocs\/[\w/-]+(?:\.\w+)?/g),
      ].map(([path]) => ({ file, path })),
    );
  expect(named.length).toBeGreaterThan(10);
  // A web page links to `docs/a/b.md` as `docs/a/b`.
  const exists = (path: string): boolean => [path, `${path}.md`].some((to) => existsSync(join(ROOT, to)));
  expect(named.filter(({ path }) => !exists(path))).toEqual([]);
});

const shipped = projectFiles.filter((file) => /^(?:src|deploy)\//.test(file) && !file.endsWith(".md"));

test("every `quorate docs PAGE SECTION` in a message or deployment file prints that section", async () => {
  const pointers = shipped.flatMap((file) => [
    ...read(file).matchAll(/quorate docs ([a-z][\w/.-]*)(?: ([\w-]+))?/g),
  ]);
  expect(pointers.length).toBeGreaterThan(15);
  for (const [, page = "", section] of pointers)
    await expect(renderDocsPage(page, section)).resolves.toMatch(/^#/);
});

test("every section that a web page or a message links to exists", async () => {
  const links = shipped.flatMap((file) => [
    ...read(file).matchAll(/(?:"|\bdocs\/)(\w+\/[\w-]+)(?:#([\w-]+))?/g),
  ]);
  const toDocs = links.filter(([, page = ""]) =>
    pages.some((file) => dirname(file) === `docs/${dirname(page)}`),
  );
  expect(toDocs.length).toBeGreaterThan(30);
  for (const [, page = "", section] of toDocs)
    await expect(renderDocsPage(page, section)).resolves.toMatch(/^#/);
});

// Comments in src may name paths, because their readers have the repository.
test("messages and deployment files name `quorate docs PAGE`, not a path that means nothing on a server", () => {
  expect(findMatchingLines(shipped, /^(?!\s*(?:\/?\*|\/\/)).*(?<![\w/])docs\/[\w/.-]+\.md/)).toEqual([]);
});
