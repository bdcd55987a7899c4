/**
 * The secret that links this process's registration to the cluster's first report. The registration carries its public
 * half, and the report reveals it. It is worthless afterwards, so it is never stored.
 */
import { FOUNDER_HEADER } from "#wire/report/report.ts";
import { newKey, publicKeyOf } from "#wire/report/report-key.ts";

let key: string | undefined;

export function founderKey(): string {
  key ??= newKey();
  return key;
}

export function founderHeader(): Record<string, string> {
  return { [FOUNDER_HEADER]: publicKeyOf(founderKey()) };
}
