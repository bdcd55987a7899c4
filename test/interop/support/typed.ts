/** Extracts commands, their expected output, and files from a document. */

/**
 * The documents that the two tests with these names run from top to bottom. `test/interop/operating` runs
 * `docs/operating.md` by section, and `test/interop/up.test.ts` runs the README's first minute.
 */
export const TYPED = {
  documents: ["README.md", "docs/discovery.md", "docs/dns.md", "docs/pki.md", "docs/doctor.md"],
  guides: ["docs/recipes.md", "docs/troubleshooting.md", "docs/security.md"],
} as const;

export interface Typed {
  readonly command: string;
  readonly expected: string;
}

/** `$ ` begins a command and `> ` continues it. All other lines are its output. */
function commandsOf(block: string): Typed[] {
  return block.split(/^\$ /m).flatMap((part) => {
    if (part === "") return [];
    const lines = part.trimEnd().split("\n");
    const end = lines.findIndex((line, index) => index > 0 && !line.startsWith("> "));
    const command = lines.slice(0, end === -1 ? undefined : end).map((line) => line.replace(/^> /, ""));
    return [{ command: command.join("\n"), expected: end === -1 ? "" : lines.slice(end).join("\n") }];
  });
}

/**
 * Returns the commands of `console` blocks in order. A block that begins with a file name in a comment creates that
 * file.
 */
export function typedIn(markdown: string): Typed[] {
  const blocks = markdown.matchAll(/^```(console|(?:js|sh)\n(?:\/\/|#) (\S+\.(?:mjs|sh)))\n([\s\S]*?)^```/gm);
  return [...blocks].flatMap(([, , file, block = ""]) =>
    file === undefined
      ? commandsOf(block)
      : [{ command: `cat > ${file} << 'END OF FILE'\n${block}END OF FILE`, expected: "" }],
  );
}
