/**
 * Stops a start in which a default would take something from the registry's tokens, as when `--public` is added to a
 * running service. The registry remembers what the last start served. A flag that the operator has set is never questioned.
 */

import * as v from "valibot";
import { UsageError } from "#lib/errors.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { SERVE_FLAGS, type ServeOptions } from "./serve-flags.ts";

const SERVED = v.object({
  zones: v.array(v.string()),
  /** It leaves out a port that the operator chose on loopback, which is usually for a trial. */
  dnsAddresses: v.array(v.string()),
  allowsCustomTokens: v.boolean(),
});

export type Served = v.InferOutput<typeof SERVED>;

/** The zones and settings of a private service without any flag. */
export const PRIVATE_DEFAULTS: Served = {
  zones: [...SERVE_FLAGS.DNS["dns-zone"].fallback],
  dnsAddresses: [],
  allowsCustomTokens: true,
};

export function parseServed(text = ""): Served | undefined {
  const record = parseJsonObject(text);
  return v.is(SERVED, record) ? record : undefined;
}

export function describeServed(options: ServeOptions): Served {
  return {
    zones: options.listenDns.length === 0 ? [] : [...options.dnsZones],
    dnsAddresses: options.listenDns
      .filter(({ host }) => !options.typed.has("listen-dns") || !isLoopbackHost(host))
      .map(({ host, port }) => joinHostPort(host, port)),
    allowsCustomTokens: options.allowCustomTokens,
  };
}

/**
 * @param hasTokens Searches the registry for a live token.
 * @throws UsageError with the flags that keep what would be lost, and those that drop it.
 */
export async function checkDefaults(
  before: Served,
  options: ServeOptions,
  hasTokens: (kind: "any" | "custom") => Promise<boolean>,
): Promise<void> {
  const now = describeServed(options);
  const losses: { what: string; keep: string; drop: string }[] = [];
  const addLoss = (what: string, flag: string, lost: readonly string[], kept: readonly string[]): void => {
    if (lost.length === 0 || kept.length === 0 || options.typed.has(flag)) return;
    const format = (list: readonly string[]): string => `--${flag} ${quoteForShell(list.join())}`;
    losses.push({ what: `${what} ${lost.join(", ")}`, keep: format([...lost, ...kept]), drop: format(kept) });
  };
  const zones = before.zones.filter((zone) => !now.zones.includes(zone));
  addLoss("the DNS names in", "dns-zone", zones, now.zones);
  // The default of a public service is the machine's addresses, which may change. Only another port is our doing.
  const ports = new Set(now.dnsAddresses.map(getPort));
  const addresses = before.dnsAddresses.filter((address) => !ports.has(getPort(address)));
  addLoss("DNS at", "listen-dns", addresses, now.dnsAddresses);
  const dropsCustom =
    before.allowsCustomTokens && !now.allowsCustomTokens && !options.typed.has("allow-custom-tokens");
  if (dropsCustom && (await hasTokens("custom")))
    losses.push({
      what: "the custom tokens",
      keep: "--allow-custom-tokens",
      drop: "--allow-custom-tokens=false",
    });
  if (losses.length === 0 || !(await hasTokens("any"))) return;
  const list = (field: "what" | "keep" | "drop", separator: string): string =>
    losses.map((loss) => loss[field]).join(separator);
  throw new UsageError(
    `with the default settings, the service would stop serving ${list("what", " and ")}, which running clusters may need`,
    { advice: `to keep them, add \`${list("keep", " ")}\`; to drop them, add \`${list("drop", " ")}\`` },
  );
}

const getPort = (address: string): string => address.slice(address.lastIndexOf(":"));
