/**
 * Parses an AWS config or credentials file as the AWS CLI does, which uses Python's `configparser`. The S3 library's
 * parser silently drops several of its forms. Unlike the CLI, both accept a comment after a value. Pure.
 */
import { EnvironmentError } from "#lib/errors.ts";

/** The names are in lower case. A nested setting has a name such as `s3.endpoint_url`. */
export type AwsSection = Readonly<Record<string, string | undefined>>;

/**
 * Returns the sections by their headings, such as `profile my backups`, without quotes.
 * @throws EnvironmentError backup_failed. It does not quote the line, which may hold a secret.
 */
export function parseAwsFile(path: string, text: string): ReadonlyMap<string, AwsSection> {
  const sections = new Map<string, Record<string, string>>();
  let section: Record<string, string> | undefined;
  let parent: { readonly name: string; readonly indent: number } | undefined;
  for (const [at, whole] of text.split(/\r\n?|\n/).entries()) {
    const line = whole.replace(/(?:^|\s)[#;].*/s, "").trim();
    if (line === "") continue;
    const [, heading] = /^\[(.+)\]/.exec(line) ?? [];
    if (heading !== undefined) {
      const name = heading.trim().replace(/^(\S+)\s+(["']?)(.*)\2$/, "$1 $3");
      section = sections.getOrInsert(name, {});
      parent = undefined;
      continue;
    }
    const [, key, value = ""] = /^([^=:]+)[=:](.*)$/s.exec(line) ?? [];
    if (section === undefined || key === undefined)
      throw new EnvironmentError(
        "backup_failed",
        `line ${at + 1} of ${path} is neither a [section] nor a setting in one`,
        {
          advice: "write NAME = VALUE below a heading such as [default], and save the file as UTF-8",
        },
      );
    const name = key.trim().toLowerCase();
    const indent = whole.search(/\S/);
    if (parent !== undefined && indent <= parent.indent) parent = undefined;
    if (value === "") parent ??= { name, indent };
    else section[parent === undefined ? name : `${parent.name}.${name}`] = value.trim();
  }
  const inherited = sections.get("DEFAULT");
  return new Map(Array.from(sections, ([name, own]) => [name, { ...inherited, ...own }]));
}
