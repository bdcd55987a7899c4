/** The syntax of token labels and key names, which appear unquoted in tables. Pure. */
import { truncate } from "#lib/truncate.ts";
import { refuse } from "./refusal.ts";

export const LABEL_SYNTAX = "up to 63 letters, digits and . _ / -, starting with a letter or digit";

export function isLabel(text: string): boolean {
  return /^[A-Za-z0-9][\w./-]{0,62}$/.test(text);
}

/** An empty label means none. @throws RefusedError bad_label. */
export function checkLabel(given: string | undefined): string | undefined {
  if (given === undefined || given === "") return undefined;
  if (isLabel(given)) return given;
  return refuse("bad_label", `label is ${JSON.stringify(truncate(given, 80))}; expected ${LABEL_SYNTAX}`);
}
