/** Parses a file of variables as systemd does. Source: systemd.exec(5), `EnvironmentFile=`. Pure. */

/** Quotes are special only at the start of a value and after another quoted part. */
const QUOTED = /[ \t]*(?:'([^']*)'?|"((?:[^"\\]|\\.)*)"?)/gs;
const ENTRY = new RegExp(
  String.raw`(?<comment>[#;].*?(?=[\r\n]|$))|(?<key>\S[^=\r\n]*)(?:=(?<quoted>(?:${QUOTED.source})*)[ \t]*(?<bare>(?:[^\\\r\n]|\\.?)*))?`,
  "gs",
);

/** `index` is the entry's position in the text. */
export type EnvironmentEntry = { readonly index: number } & (
  | { readonly type: "comment"; readonly text: string }
  | { readonly type: "ignored"; readonly name: string }
  | {
      readonly type: "variable";
      readonly name: string;
      readonly value: string;
      /** The part of the value that is outside quotes, as it was written. */
      readonly bare: string;
      readonly isExported: boolean;
    }
);

/** @param isReadByUnit True if a unit reads the file. Otherwise it may be read by a shell, which accepts `export`. */
export function parseEnvironmentFile(text: string, isReadByUnit: boolean): EnvironmentEntry[] {
  return Array.from(text.matchAll(ENTRY), ({ groups = {}, index }): EnvironmentEntry => {
    const { comment, key = "", quoted = "", bare } = groups;
    if (comment !== undefined) return { type: "comment", index, text: comment };
    const name = isReadByUnit ? key.trim() : key.trim().replace(/^export\s+/, "");
    if (bare === undefined || !/^[a-z_]\w*$/i.test(name)) return { type: "ignored", index, name };
    const value = unquote(quoted) + bare.replaceAll(/\\(.?)|[ \t]+$/gs, unescape);
    return { type: "variable", index, name, value, bare, isExported: name !== key.trim() };
  });
}

const unescape = (_all: string, escaped = ""): string => (/[\r\n]/.test(escaped) ? "" : escaped);

function unquote(parts: string): string {
  return parts.replaceAll(
    QUOTED,
    (_all, single?: string, double: string = "") => single ?? double.replaceAll(/\\(["\\`$\n])/g, unescape),
  );
}
