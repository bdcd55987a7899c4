/**
 * Arranges the flags of `quorate node` for its help. The few flags that are needed to start a member come first, and
 * flags without effect come last. Pure.
 */
import { type FlagGroups, type FlagTable, withVariablePrefix } from "#lib/flags/flags.ts";
import { ETCD_PREFIX } from "./etcd-dialect.ts";
import type { NodeFlag } from "./node-flag.ts";
import { NODE_FLAG_GROUPS } from "./node-flags.ts";

const TO_START: ReadonlySet<string> = new Set([
  "name",
  "data-dir",
  "listen-peer-urls",
  "listen-client-urls",
  "initial-advertise-peer-urls",
  "advertise-client-urls",
  "discovery",
  "discovery-srv",
  "initial-cluster",
  "config-file",
]);
const FIRST = "To start a member";
const LAST = "Accepted without effect";

/**
 * Groups the flags, adds to each help text how the flag differs from etcd's, and hides flags that are outdated or have
 * no effect.
 */
export function buildNodeHelpGroups(): FlagGroups {
  const groups: Record<string, Record<string, NodeFlag<unknown>>> = { [FIRST]: {} };
  const idle: Record<string, NodeFlag<unknown>> = {};
  for (const [title, table] of Object.entries(NODE_FLAG_GROUPS))
    for (const [name, flag] of Object.entries(table)) {
      const isIdle = flag.support === "noEffect" || flag.support === "obsolete";
      const isOld =
        flag.successor !== undefined ||
        flag.support === "defaultOnly" ||
        flag.note?.startsWith("deprecated") === true;
      const section = TO_START.has(name) ? FIRST : title;
      const group = isIdle ? idle : (groups[section] ?? {});
      if (!isIdle) groups[section] = group;
      group[name] = { ...flag, help: formatHelp(flag), isHidden: isIdle || isOld };
    }
  const all: [string, FlagTable][] = Object.entries({ ...groups, [LAST]: idle });
  return Object.fromEntries(all.map(([title, table]) => [title, withVariablePrefix(ETCD_PREFIX, table)]));
}

function formatHelp({ help, support, note }: NodeFlag<unknown>): string {
  if (note === undefined) return help;
  if (support === "noEffect") return `${help}. No effect: ${note}`;
  return support === "defaultOnly" ? `${help}. Not supported: ${note}` : `${help}; ${note}`;
}
