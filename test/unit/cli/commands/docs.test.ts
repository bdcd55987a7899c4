import { expect, test } from "vitest";
import { renderDocsPage } from "#cli/commands/docs.ts";
import { getDocuments } from "#net/web/documents.ts";

test("a section ends at the next heading of its level, not at a comment in its code", async () => {
  const text = await renderDocsPage("bootstrap/by-hand", "run-under-systemd");
  expect(text.match(/^#+ .*/gm)).toEqual(["## Run under systemd", "# node.env"]);
  const nested = await renderDocsPage("bootstrap/snapshots", "recover-from-lost-quorum");
  expect(nested.match(/^#+ \S+/gm)).toEqual(["## Recover", "### 1.", "### 2.", "### 3."]);
});

test("the index, or a folder's index that it names, has a command for every page but the internals", async () => {
  const folders = ["", "cluster", "troubleshoot", "commands", "reference"];
  const indexes = (await Promise.all(folders.map((folder) => renderDocsPage(folder)))).join("");
  const pages = [...getDocuments().keys()].filter((page) => page !== "" && !page.startsWith("internals/"));
  expect(pages.filter((page) => !indexes.includes(`\`quorate docs ${page}\``))).toEqual([]);
});

test("a callout has a plain title instead of GitHub's marker", async () => {
  expect(await renderDocsPage("troubleshoot/repair", "start-over")).toMatch(/\n\n> WARNING:\n> \S/);
});

test("no page is printed with a test's comment, a callout's marker or a relative link", async () => {
  for (const page of getDocuments().keys())
    expect(await renderDocsPage(page)).not.toMatch(/<!--|\]\([\w./-]+\.md|not typed:|\[![A-Z]+\]/);
});

test.each([
  ["lost-quorum", undefined, "did you mean cluster/lost-quorum?"],
  ["../package", undefined, "`quorate docs` lists the pages"],
  [
    "split-brain",
    undefined,
    "a search for it finds `quorate docs cluster/lost-quorum split-brain-two-clusters`",
  ],
  ["own", "certificate", "a search for it finds `quorate docs reference/https use-your-own-certificate`"],
  ["xyzzyxyzzy", undefined, /^there is no page "xyzzyxyzzy"; `quorate docs` lists the pages$/],
  ["bootstrap/members", "add", ", add-a-member"],
])("the unknown page or section %s %s is rejected with a hint", async (page, section, hint) => {
  await expect(renderDocsPage(page, section)).rejects.toThrow(hint);
});
