/** The man pages and completion scripts, which every package generates from the commands' definitions. */
import { basename } from "node:path";
import { SCRIPTS } from "#cli/commands/completion.ts";
import { MORE_HELP, QUORATE } from "#cli/run.ts";
import { generateReferencePages } from "../generate-reference.ts";
import { buildHelpBlocks } from "../reference/command-page.ts";
import { toManPage } from "../reference/man-page.ts";
import { prose } from "../reference/markdown.ts";

/** Returns the content of each file by its path below a `share` folder, such as /usr/local/share. */
export async function generateShareFiles(version: string): Promise<ReadonlyMap<string, string>> {
  const pages = new Map([["quorate", [...buildHelpBlocks(QUORATE, "#"), prose(MORE_HELP)].join("\n\n")]]);
  // The reference also has files about the HTTP API, which describe no command.
  for (const [path, page] of await generateReferencePages())
    if (page.startsWith("# quorate ")) pages.set(`quorate-${basename(path, ".md")}`, page);
  // SOURCE_DATE_EPOCH is the usual way to fix the date in a reproducible build.
  const seconds = Number(process.env["SOURCE_DATE_EPOCH"] || Date.now() / 1000);
  const date = new Date(seconds * 1000).toISOString().slice(0, 10);
  const [, ...commands] = pages.keys();
  return new Map([
    ...[...pages].map(
      ([name, page]) =>
        [
          `man/man1/${name}.1`,
          toManPage(page, name === "quorate" ? commands : ["quorate"], version, date),
        ] as const,
    ),
    ["bash-completion/completions/quorate", SCRIPTS.bash],
    ["zsh/site-functions/_quorate", SCRIPTS.zsh],
    ["fish/vendor_completions.d/quorate.fish", SCRIPTS.fish],
  ]);
}
