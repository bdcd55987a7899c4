/** Splits an input line into words, honoring quotes. Source: etcd `etcdctl/ctlv3/command/util.go`. Pure. */
import { goUnquote } from "#lib/go/quote.ts";
import { CtlError, ExitCode } from "./exit.ts";

const WORD = /"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\s]\S*[^'"\s]?/g;

/** Returns the words without their quotes. @throws CtlError for an invalid escape sequence. */
export function splitWords(line: string): readonly string[] {
  return (line.match(WORD) ?? []).map((word) => {
    if (word.startsWith("'")) return word.slice(1, -1);
    if (!word.startsWith('"')) return word;
    const text = goUnquote(word);
    if (text !== undefined) return text;
    throw new CtlError(
      ExitCode.invalidInput,
      `bad quoted text ${word}`,
      'use Go escape sequences: \\n, \\", \\x00',
    );
  });
}
