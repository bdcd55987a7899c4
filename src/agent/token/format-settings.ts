/** Writes a token's settings as the flags of `quorate new` and `quorate adopt`. */
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { SignedTokenSettings } from "#wire/signed/messages.ts";

/** Returns one flag for each setting that has a value, such as `--label team-a`. */
export function formatSettings({
  label,
  domain,
  clientPort,
  srvName,
}: Omit<SignedTokenSettings, "size">): string[] {
  return Object.entries({ label, domain, "client-port": clientPort, "srv-name": srvName }).flatMap(
    ([name, value]) => (value === undefined ? [] : `--${name} ${quoteForShell(String(value))}`),
  );
}
