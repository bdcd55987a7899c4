/** Finds the values that a printed command includes without quoting them. */
import { parseAst } from "rolldown/parseAst";
import { type ESTree, Visitor } from "rolldown/utils";

/** Stands for a `${…}` in a template's text. */
const HOLE = "\0";

const PROGRAMS =
  "quorate [a-z]+|etcd(?= -)|etcdctl|etcdutl|curl|dig|chmod|chown|mkdir|rm|mv|systemctl|sudo|export|[A-Z_]{4,}=\\S+";

/** The ways in which our texts show something to type. */
const COMMANDS = [
  // Between backticks, as in "run `chmod 700 DIR`".
  /(?<=^[^`]*(?:`[^`]*`[^`]*)*`)(?:[a-z\0-][\w\0-]*) [^`]*/g,
  // On a line of its own, or after a colon. "quorate pki KIND: SUMMARY" is a heading.
  new RegExp(`(?<=^ *|(?<!Usage): +|\\brun )(?:${PROGRAMS}) (?![^ ]*: )[^\\n;\`]*`, "gm"),
  // A flag or a variable in advice. Without a verb, it only says where a value came from.
  /(?<=\b(?:add|pass|set|try|use|with|as) (?:[^;]* )?)(?:--[a-z][\w-]*[ =]|[A-Z_]{4,}=)\S+/g,
  // Nothing but flags, to be put into a command. `--name=VALUE` alone is an argument for `spawn`.
  /(?<=^\0?)(?:(?:^| )--[a-z][\w-]* \S+)+$/g,
];

/** The names of constants, and of the variables and functions that hold or return text for a shell. */
const SHELL_TEXT = /^[A-Z_]+$|^quote|^(?:command|example)$|Command$/;

/** @returns The offsets of each such expression in the source. */
export function findUnquoted(source: string): ESTree.Span[] {
  const found = new Set<ESTree.Span>();
  const TemplateLiteral = ({ quasis, expressions }: ESTree.TemplateLiteral): void => {
    const text = quasis.map(({ value }) => value.cooked).join(HOLE);
    const countHoles = (end: number): number => text.slice(0, end).split(HOLE).length - 1;
    for (const { 0: command, index } of COMMANDS.flatMap((pattern) => [...text.matchAll(pattern)])) {
      const included = expressions.slice(countHoles(index), countHoles(index + command.length));
      for (const value of included.flatMap(listUnquoted)) found.add(value);
    }
  };
  new Visitor({ TemplateLiteral }).visit(parseAst(source, { lang: "ts" }));
  return [...found];
}

function listUnquoted(value: ESTree.Expression): ESTree.Expression[] {
  if (value.type === "Literal") return [];
  if (value.type === "TemplateLiteral") return value.expressions.flatMap(listUnquoted);
  if (value.type === "ConditionalExpression")
    return [value.consequent, value.alternate].flatMap(listUnquoted);
  const named = value.type === "CallExpression" ? value.callee : value;
  const last = named.type === "MemberExpression" ? named.property : named;
  return last.type === "Identifier" && SHELL_TEXT.test(last.name) ? [] : [value];
}
