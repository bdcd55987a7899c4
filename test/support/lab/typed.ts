/** Extracts commands, their expected output, and files from documents. See test/release/guides/README.md. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseConsoleBlock } from "#net/web/console-block.ts";

const ROOT = join(import.meta.dirname, "../../..");
/** This page needs a terminal, so `up.test.ts` runs its commands. */
export const TERMINAL_PAGE = "docs/start/local-cluster.md";
/** From this heading on, `up-signed.test.ts` runs the page's commands. */
export const SIGNED_HEADING = "## Watch a cluster heal itself";
const CLUSTER_PAGE = "docs/bootstrap/by-hand.md";
const CLUSTER_READY = "<!-- test: cluster ready -->";
/** A session that needs more than a shell names the site on which it runs. The tests of that site run its commands. */
const SITES = ["server", "machines", "kubelet", "workstation"] as const;
const STEP =
  /^```(?:console|(?:js|ts|sh|ini|yaml|hcl)\n(?:\/\/|#) ([\w.-]+\.\w+))\n([^]*?)^```|^<!-- test: ([^]*?)\s-->/gm;
const WAIT = / +# repeat until ready$/;
/** The pages put a remark below its command, because an interactive zsh would take it for arguments. */
const REMARK_BELOW = /\n(# (?:repeat until ready|runs until Ctrl-C))$/gm;
/** Recognises the usual commands that change or start something. */
const CHANGE =
  /\b(?:put|set|add|remove|promote|enable|create|apply|patch|delete|new|adopt|leave|recover|resize|kill|(?:re)?start|stop) |\/new\b|-X |&$/;

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8");

export interface DocumentCommand {
  readonly command: string;
  readonly expected: string;
  /**
   * Whether the command reads a state that the page waits for, and so may be repeated. Every other command runs once.
   */
  readonly isWait: boolean;
}

function parseCommands(block: string): DocumentCommand[] {
  return parseConsoleBlock(block.replaceAll(REMARK_BELOW, " $1")).map(({ command, output }) =>
    toDocumentCommand(command.trimEnd(), output.slice(1).trimEnd()),
  );
}

function toDocumentCommand(text: string, expected: string): DocumentCommand {
  const command = text.replace(WAIT, "");
  const isWait = command !== text;
  if (isWait && CHANGE.test(command))
    throw new Error(`only a read may be repeated; wait for a state before this command: ${command}`);
  return { command, expected, isWait };
}

/** Turns commands for infra1 into those for infra2 and infra3. A line with `--initial-cluster` stays as it is. */
function repeatForOtherMembers(block: string | undefined): DocumentCommand[] {
  if (block === undefined) throw new Error("<!-- test: repeat --> must follow a console block");
  return [2, 3].flatMap((n) =>
    parseCommands(
      block.replaceAll(/^(?!.*--initial-cluster ).+/gm, (line) =>
        line.replaceAll("infra1", `infra${n}`).replaceAll(":123", `:${n}23`),
      ),
    ),
  );
}

function parseDirective(directive: string): DocumentCommand[] {
  if (directive.startsWith("$ ")) return parseCommands(directive);
  if (
    directive === "cluster ready" ||
    directive === "reset" ||
    SITES.some((site) => directive === `on ${site}`)
  )
    return [];
  if (directive !== "cluster") throw new Error(`unknown directive <!-- test: ${directive} -->`);
  const [setup = "", rest] = read(CLUSTER_PAGE).split(CLUSTER_READY);
  if (rest === undefined) throw new Error(`${CLUSTER_PAGE} needs the mark ${CLUSTER_READY}`);
  return extractCommands(splitSessions(setup).at(-1) ?? "");
}

/** Returns the commands of `console` blocks, file blocks and directives, in order. */
export function extractCommands(markdown: string): DocumentCommand[] {
  return [...markdown.matchAll(STEP)].flatMap(([, file, block = "", directive], at, steps) => {
    if (directive === "repeat") return repeatForOtherMembers(steps[at - 1]?.[2]);
    if (directive !== undefined) return parseDirective(directive);
    if (file === undefined) return parseCommands(block);
    return [{ command: `cat > ${file} << 'END OF FILE'\n${block}END OF FILE`, expected: "", isWait: false }];
  });
}

/** Splits a page into the parts that each run in their own shell. */
function splitSessions(markdown: string): string[] {
  return markdown.split(/^<!-- test: reset -->$/m).filter((text) => /^```console$/m.test(text));
}

export interface ShellSession {
  readonly name: string;
  readonly text: string;
}

/** Returns the shell sessions of every page under `docs`: those for a site, or those without one. */
export function findSessions(site?: (typeof SITES)[number]): ShellSession[] {
  return globSync("docs/**/*.md", { cwd: ROOT, exclude: [TERMINAL_PAGE] })
    .toSorted()
    .flatMap((file) =>
      splitSessions(read(file)).map((text, at) => ({
        name: at === 0 ? file : `${file}, part ${at + 1}`,
        text,
      })),
    )
    .filter(({ text }) => SITES.find((each) => text.includes(`<!-- test: on ${each} -->`)) === site);
}
