import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { projectFiles, ROOT, read } from "./support/files.ts";

const documents = projectFiles.filter((file) => file.endsWith(".md"));

/** Returns the heading anchors that GitHub generates: lower case, with dashes for spaces and no punctuation. */
function listAnchors(markdown: string): string[] {
  return [...markdown.replaceAll(/^```[\s\S]*?^```/gm, "").matchAll(/^#+ +(.+)$/gm)].map(([, title = ""]) =>
    title
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

/** Returns the targets of all `[text](target)` links and `[name]: target` definitions outside code. */
function listLinks(markdown: string): string[] {
  const prose = markdown.replaceAll(/^```[\s\S]*?^```/gm, "").replaceAll(/`[^`\n]*`/g, "");
  const links = [...prose.matchAll(/\]\(([^)\s]+)\)/g), ...prose.matchAll(/^\[[^\]\n]+\]: (\S+)$/gm)];
  return links.map(([, target = ""]) => target);
}

test("links between our documents lead somewhere", () => {
  const broken = documents.flatMap((file) =>
    listLinks(read(file))
      .filter((target) => !/^[a-z]+:/.test(target))
      .filter((target) => {
        const [path = "", anchor] = target.split("#");
        const to = path === "" ? file : join(dirname(file), path);
        if (!existsSync(join(ROOT, to))) return true;
        return anchor !== undefined && !listAnchors(read(to)).includes(anchor);
      })
      .map((target) => `${file}: ${target}`),
  );
  expect(broken).toEqual([]);
});

test("files that documents name in code exist", () => {
  const named = documents.flatMap((file) =>
    [...read(file).matchAll(/`((?:src|test|scripts|bench|docs|migrations|bin)\/[\w./-]+\.\w+)`/g)].map(
      ([, path = ""]) => ({ file, path }),
    ),
  );
  expect(named.filter(({ path }) => !existsSync(join(ROOT, path)))).toEqual([]);
});

test("commands that documents and headers name exist", () => {
  const { scripts } = JSON.parse(read("package.json")) as { scripts: Record<string, string> };
  const named = [...documents, ...projectFiles.filter((file) => file.endsWith(".ts"))].flatMap((file) =>
    [...read(file).matchAll(/`npm run ([\w:-]+)/g)].map(([, name = ""]) => ({ file, name })),
  );
  expect(named.length).toBeGreaterThan(10);
  expect(named.filter(({ name }) => !Object.hasOwn(scripts, name))).toEqual([]);
});

test("a function that a document names with its file is in that file", () => {
  const named = documents.flatMap((file) =>
    [...read(file).matchAll(/`([\w.#]+)`\s+\(`(src\/[\w./-]+\.ts)`\)/g)].map(([, name = "", path = ""]) => ({
      name,
      path,
    })),
  );
  expect(named.length).toBeGreaterThan(10);
  const absent = named.filter(({ name, path }) => !read(path).includes(name.split(".").at(-1) ?? name));
  expect(absent).toEqual([]);
});

// If this fails, make the block a `console` block, or say after ```sh why no test can run it.
test("every command in the documents is run by a test, or its block says why not", () => {
  const blocks = documents
    .filter((file) => file.startsWith("docs/"))
    .flatMap((file) =>
      [...read(file).matchAll(/^```(\S*) ?(.*)\n([\s\S]*?)^```$/gm)].map(
        ([, language = "", remark = "", text = ""]) => ({ file, language, remark, text }),
      ),
    );
  const isTyped = ({ language, text }: (typeof blocks)[number]): boolean =>
    language === "console" || /^# \S+\.sh\n/.test(text);
  const commands = blocks.filter(
    ({ language, text }) => /^(?:console|sh|bash|shell\w*|zsh|fish)$/.test(language) || /^\$ /m.test(text),
  );
  expect(commands.length).toBeGreaterThan(100);
  const unexplained = commands.filter((block) => !isTyped(block) && !/^not typed: ./.test(block.remark));
  expect(unexplained.map(({ file, text }) => `${file}: ${text.split("\n", 1)[0]}`)).toEqual([]);
});

test("every module of src has a README", () => {
  const folders = new Set(
    projectFiles
      .filter((file) => /^src\/[\w-]+\/.*\.ts$/.test(file))
      .map((file) => file.split("/").slice(0, 2).join("/")),
  );
  expect([...folders].filter((folder) => !projectFiles.includes(`${folder}/README.md`))).toEqual([]);
});
