import { raw } from "hono/html";
import { expect, test } from "vitest";
import { copyable, type Markup } from "#net/web/components.ts";
import { renderMarkdown } from "#net/web/documentation.ts";

const resolveLink = (target: string) => (target === "a.md" ? "a" : undefined);
const block = (code: string, label: string) => (copyable(raw(code), label) as Awaited<Markup>).toString();

test("Markdown headings get GitHub's anchors", async () => {
  const source = "# Use `--data-dir`, *now*!\n## etcd 3.6\n## etcd 3.6\n## `a: … <b>` & c's";
  const { parts } = await renderMarkdown(source, resolveLink);
  expect(parts.map(({ id }) => id)).toEqual(["use---data-dir-now", "etcd-36", "etcd-36-1", "a--b--cs"]);
});

test("a table's row that defines a flag or a term gets an anchor", async () => {
  const source = "# A\n\n| B | C |\n|-|-|\n| `--name TEXT` | d |\n| **front end** | e |\n| f | g |";
  const { content } = await renderMarkdown(source, resolveLink);
  expect(String(await content).match(/(?<=<tr id=")[^"]+/g)).toEqual([":--name", ":front-end"]);
});

test.for([
  ["a link without a page is text", "[a](a.md) [b](b.ts)", '<p><a href="a">a</a> b</p>'],
  ["HTML is escaped", "a <b>", "<p>a &lt;b&gt;</p>"],
  [
    "a warning is a callout with a title",
    "> [!WARNING]\n> **a** b",
    '<div class="callout warning" role="note"><b>Warning</b><p><strong>a</strong> b</p>\n</div>',
  ],
  ["any other quotation stays a blockquote", "> a [!NOTE]", "<blockquote><p>a [!NOTE]</p>\n</blockquote>"],
  ["comments are hidden", "<!-- test: $ a\n\nb -->", ""],
  ["a block's remark is hidden", "```sh not typed: root\na <b\n```", block("a &lt;b", "Copy")],
  [
    "commands lose their prompts",
    "```console\n$ a \\\n  b\nc\n> d\n```",
    block("<samp><kbd>a \\\n  b</kbd>\nc\n&gt; d</samp>", "Copy the commands"),
  ],
  [
    "a loop and a here-document are each one command",
    "```console\n$ for a in b; do\n  c\ndone\nd\n$ cat << EOF\n\nEOF\ne\n```",
    block(
      "<samp><kbd>for a in b; do\n  c\ndone</kbd>\nd\n<kbd>cat &lt;&lt; EOF\n\nEOF</kbd>\ne</samp>",
      "Copy the commands",
    ),
  ],
] as const)("in rendered Markdown, %s", async ([, source, expected]) => {
  const { content } = await renderMarkdown(source, resolveLink);
  expect(String(await content).trim()).toBe(expected);
});

test("the search sees a callout's text without its marker", async () => {
  const { parts } = await renderMarkdown("# A\n\n> [!WARNING]\n> b", resolveLink);
  expect(parts[0]?.passages).toEqual(["b"]);
});
