/**
 * `quorate docs`: prints the installed documentation. Messages refer to pages with this command instead of a path,
 * because the command also works in a container, and on a different machine from the one that wrote the message.
 */

import { UsageError } from "#lib/errors.ts";
import { suggestName } from "#lib/flags/suggest-name.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { getDocuments, resolveLink, toPageName } from "#net/web/documents.ts";
import { CALLOUT_MARKER, parseOutline } from "#net/web/outline.ts";
import { SearchIndex } from "#net/web/search-page.ts";
import { toSearchQuery } from "#net/web/search-terms.ts";
import { defineCommand, printHelp } from "../support/command.ts";

const HELP = `quorate docs: print a page of the documentation

Usage: quorate docs [PAGE [SECTION]]

Without PAGE, the command prints the index. To print only one section, give its heading as SECTION,
in lower case and with dashes for spaces. For a PAGE that does not exist, such as "own certificate",
the command names the sections that a search finds.

To read the same pages in a browser, open \`/docs/\` on a discovery service, or \`/ui/docs/\` on a node.
`;

/** The number of search results that an error about an unknown page names. */
const SUGGESTIONS_MAX = 3;

const CALLOUT_START = new RegExp(`^> ${CALLOUT_MARKER.source}`);

export const docs = defineCommand({
  flags: {},
  help: HELP,
  examples: ["quorate docs cluster/lost-quorum | less", "quorate docs bootstrap/members add-a-member"],
  argumentsMax: 2,
  argumentWords: [...getDocuments().keys()].filter((page) => page !== ""),
  async run(_values, [page = "", section]) {
    return printHelp(await renderDocsPage(toPageName(page.replace(/^docs\//, "")), section));
  },
});

/**
 * Returns a page's Markdown, without comments, with its links turned into commands, and with a plain title on each callout.
 * @throws UsageError for an unknown page or section.
 */
export async function renderDocsPage(page: string, section?: string): Promise<string> {
  const source = getDocuments().get(page);
  if (source === undefined) {
    const near = [...getDocuments().keys()].filter((name) => name.endsWith(`/${page}`)).join(" or ");
    const hint = near === "" ? suggestName("", page, getDocuments().keys()) : `did you mean ${near}?`;
    throw new UsageError(`there is no page ${JSON.stringify(page)}`, {
      advice: hint ?? (await suggestSections(`${page} ${section ?? ""}`)),
    });
  }
  const { tokens, parts } = await parseOutline(source.toString());
  const start = section === undefined ? 0 : tokens.findIndex((token) => parts.get(token)?.id === section);
  if (start === -1) {
    const ids = tokens.flatMap((token) => parts.get(token)?.id ?? []).join(", ");
    throw new UsageError(`${page} has no section ${JSON.stringify(section)}`, { advice: `it has ${ids}` });
  }
  const depths = tokens.map((token) => parts.get(token)?.depth ?? Number.POSITIVE_INFINITY);
  const end = depths.findIndex(
    (depth, at) => section !== undefined && at > start && depth <= (depths[start] ?? 0),
  );
  const texts = tokens
    .slice(start, end === -1 ? undefined : end)
    .map(({ type, raw }) => (type === "code" ? raw.replace(/^(`+\w*) .*/, "$1") : withCommands(raw, page)));
  return `${texts
    .join("")
    .replaceAll(/\n{3,}/g, "\n\n")
    .trim()}\n`;
}

/** Returns advice with the commands that print the best matches for some words. */
async function suggestSections(words: string): Promise<string> {
  const index = await SearchIndex.build(getDocuments());
  // The command cannot print a single row of a table, so such a match leads to its page.
  const commands = index
    .find(toSearchQuery(words))
    .map(({ page, id, depth = 1 }) => formatDocsCommand(page, depth === 1 ? "" : id));
  const best = [...new Set(commands)].slice(0, SUGGESTIONS_MAX);
  const listAll = "`quorate docs` lists the pages";
  return best.length === 0 ? listAll : `a search for it finds ${best.join(", ")}; ${listAll}`;
}

function formatDocsCommand(page: string, section: string): string {
  const quotedPlace = [page, section].filter(Boolean).map(quoteForShell).join(" ");
  return `\`quorate docs ${quotedPlace}\``;
}

function withCommands(markdown: string, page: string): string {
  return markdown
    .replaceAll(/<!--.*?-->/gs, "")
    .replace(CALLOUT_START, "> $1:\n")
    .replaceAll(
      /!?\[([^\]]+)\]\((?!\w+:)([^)#]*)#?([^)]*)\)/g,
      (_link, text: string, file: string, anchor: string) => {
        const target = file === "" ? page : toPageName(resolveLink(page, file));
        return getDocuments().has(target) ? `${text} (${formatDocsCommand(target, anchor)})` : text;
      },
    );
}
