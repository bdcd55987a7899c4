/** Reads a file of variables, and finds the lines that systemd reads differently than people expect. */
import { parseEnvironmentFile } from "#lib/files/environment-file.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { error, type Finding, unchecked } from "../finding.ts";
import { unknownValue } from "./unknown-value.ts";

export interface EnvironmentFile {
  readonly variables: Readonly<Record<string, string>>;
  readonly findings: readonly Finding[];
}

const EXPANSION = /\$[\w{(]|`/;

/**
 * Parses the variables, and reports lines that will not work as intended.
 * @param isReadByUnit True if a unit reads the file. Otherwise it may be read by a shell, which accepts `export`.
 */
export function readEnvironmentFile(path: string, text: string, isReadByUnit: boolean): EnvironmentFile {
  const variables: Record<string, string> = {};
  const findings: Finding[] = [];
  if (/^\ufeff\w/.test(text))
    findings.push(
      error(
        "line_ignored",
        `systemd ignores line 1 of ${path}, which begins with a byte order mark`,
        `run \`dos2unix ${quoteForShell(path)}\``,
      ),
    );
  let hasExport = false;
  for (const entry of parseEnvironmentFile(text, isReadByUnit)) {
    const { index } = entry;
    const line = (): string => `line ${text.slice(0, index).split("\n").length} of ${path}`;
    if (entry.type === "comment") {
      if (entry.text.endsWith("\\") && /^\n\s*\w/.test(text.slice(index + entry.text.length)))
        findings.push(
          unchecked(
            "comment_continued",
            `${line()} is a comment that ends with a backslash, so systemd before version 254 also ignores the next line`,
            "remove the backslash",
          ),
        );
      continue;
    }
    const { name } = entry;
    if (entry.type === "ignored") {
      // Guides often keep headings such as [Member], which do no harm.
      if (!/^\[.*\]$/.test(name))
        findings.push(
          error(
            "line_ignored",
            `systemd ignores ${line()}, which begins with ${JSON.stringify(name)}`,
            "write NAME=VALUE without `export`, and end each continued line with a backslash",
          ),
        );
      continue;
    }
    const { value, bare, isExported } = entry;
    hasExport ||= isExported;
    variables[name] = value;
    if (!name.startsWith("ETCD_") || name.includes("PASSWORD")) continue;
    const becomes = `${line()} sets ${name} to ${JSON.stringify(value)}`;
    if (/(?:^|\s)#/.test(bare) || /\n\s*ETCD_/.test(value))
      findings.push(
        error("value_overruns", becomes, "close every quote, and put each comment on a line of its own"),
      );
    else if (EXPANSION.test(value) && !isReadByUnit)
      variables[name] = unknownValue(`${becomes}, which a shell expands but systemd does not`);
    else if (EXPANSION.test(value))
      findings.push(
        error(
          "value_not_expanded",
          `${becomes}, because systemd does not expand variables or commands in this file`,
          "write the literal value",
        ),
      );
  }
  if (hasExport)
    findings.push(
      unchecked(
        "export_lines",
        `${path} has \`export\` lines, which a shell accepts but systemd ignores`,
        "remove `export` if a unit reads this file",
      ),
    );
  return { variables, findings };
}
