/** The syntax of token labels and key names, which appear unquoted in tables, and of SRV names. Pure. */
import { truncate } from "#lib/truncate.ts";
import { rejectRequest } from "./rejection.ts";

export const LABEL_SYNTAX = "up to 63 letters, digits and . _ / -, starting with a letter or digit";

/** A label has 1 to 63 letters, digits or any of `_./-`, and starts with a letter or digit. */
export function isLabel(text: string): boolean {
  return /^[A-Za-z0-9][\w./-]{0,62}$/.test(text);
}

/** Validates a label. Returns undefined if it is absent or empty. @throws RefusedError bad_label. */
export function checkLabel(given: string | undefined): string | undefined {
  if (given === undefined || given === "") return undefined;
  if (isLabel(given)) return given;
  return rejectRequest("bad_label", `label is ${JSON.stringify(truncate(given, 80))}`, {
    advice: `expected ${LABEL_SYNTAX}`,
  });
}

/**
 * Validates an SRV name, and returns it in lower case. It must fit into a DNS label after `_etcd-client-ssl-`. The name
 * `ssl` is not allowed, because it would turn the records for http into those for https.
 * @throws RefusedError bad_srv_name.
 */
export function checkSrvName(given: string): string {
  if (/^(?!ssl$)[a-z0-9][\w-]{0,45}$/i.test(given)) return given.toLowerCase();
  return rejectRequest("bad_srv_name", `srv-name is ${JSON.stringify(truncate(given, 80))}`, {
    advice: `expected up to 46 letters, digits, _ and -, and not "ssl"`,
  });
}
