/** Splits an input line into words, honoring quotes. Source: etcd `etcdctl/ctlv3/command/util.go`. Pure. */
import { unquoted } from "#lib/go/quote.ts";
import { ExitCode, Failure } from "./exit.ts";

const WORD = /"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\s]\S*[^'"\s]?/g;

/** Returns the words without their quotes. @throws CtlError for an invalid escape sequence. */
export function splitWords(line: string): readonly string[] {
  return (line.match(WORD) ?? []).map((word) => {
    if (word.startsWith("'")) return word.slice(1, -1);
    if (!word.startsWith('"')) return word;
    const text = unquoted(word);
    if (text !== undefined) return text;
    throw new Failure(
      ExitCode.invalidInput,
      `bad quoted text ${word}`,
      'use Go escape sequences: \\n, \\", \\x00',
    );
  });
}
