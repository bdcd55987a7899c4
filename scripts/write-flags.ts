/** Writes the flags of the service and its tools into docs/flags.md, between its marks, as `--help` prints them. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { discover } from "../src/cli/discover.ts";
import { newToken } from "../src/cli/new.ts";
import { describeServeFlags } from "../src/discovery/serve-flags.ts";
import { describeFlags } from "../src/lib/flags/flags.ts";
import { root } from "./tools.ts";

const BEGIN = "<!-- flags: written by scripts/write-flags.ts -->";
const END = "<!-- end of flags -->";

const COMMANDS: Readonly<Record<string, () => string>> = {
  serve: describeServeFlags,
  new: () => describeFlags(newToken.flags),
  discover: () => describeFlags(discover.flags),
};

/** Returns the document with its flag section regenerated. @throws Error if a marker is missing. */
export function withFlags(document: string): string {
  const [from, to] = [document.indexOf(BEGIN), document.indexOf(END)];
  if (from === -1 || to < from) throw new Error(`docs/flags.md needs the marks ${BEGIN} and ${END}`);
  const sections = Object.entries(COMMANDS).map(
    ([name, describe]) => `### quorate ${name}\n\n\`\`\`text\n${describe()}\n\`\`\`\n`,
  );
  return `${document.slice(0, from)}${BEGIN}\n\n${sections.join("\n")}\n${document.slice(to)}`;
}

if (import.meta.main) {
  const file = join(root, "docs/flags.md");
  writeFileSync(file, withFlags(readFileSync(file, "utf8")));
}
