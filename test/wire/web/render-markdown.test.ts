import { expect, test } from "vitest";
import { renderMarkdown } from "#wire/web/render-markdown.ts";

const OPTIONS = { idPrefix: "", urlOf: (target: string) => (target === "a.md" ? "a" : undefined) };

test("Markdown headings get GitHub's anchors", async () => {
  const source = "# Use `--data-dir`, *now*!\n## etcd 3.6\n## etcd 3.6\n## `a: … <b>` & c's";
  const { headings } = await renderMarkdown(source, OPTIONS);
  expect(headings.map(({ id }) => id)).toEqual(["use---data-dir-now", "etcd-36", "etcd-36-1", "a--b--cs"]);
});

test.for([
  ["a link without a page is text", "[a](a.md) [b](b.ts)", '<p><a href="a">a</a> b</p>'],
  ["HTML is escaped", "a <b>", "<p>a &lt;b&gt;</p>"],
  ["comments are hidden", "<!-- test: $ a\n\nb -->", ""],
  [
    "a block's remark is hidden",
    "```sh not typed: root\na <b\n```",
    '<pre tabindex="0"><code>a &lt;b</code></pre>',
  ],
  [
    "commands lose their prompts",
    "```console\n$ a \\\n>   b\nc\n> d\n```",
    '<pre tabindex="0"><code><samp><kbd>a \\\n  b</kbd>\nc\n&gt; d</samp></code></pre>',
  ],
] as const)("in rendered Markdown, %s", async ([, source, expected]) => {
  const { content } = await renderMarkdown(source, OPTIONS);
  expect(String(await content).trim()).toBe(expected);
});
