/** Lists the settings that should be equal on all machines of a cluster, for `quorate status` to compare. */

import { isRemote, NO_BACKUPS } from "#backup/backup-flags.ts";
import { NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { type Flag, formatDuration, mergeFlagGroups } from "#lib/flags/flags.ts";
import type { EtcdCommand } from "./etcd-command.ts";
import { JOIN_FLAGS, type JoinValues } from "./join-flags.ts";

/** Only these of etcd's texts are reported. Any other may be a secret, or belongs to one machine, such as a path. */
const SHARED_TEXTS =
  /^(?:auto-compaction-.*|cipher-suites|tls-m..-version|feature-gates|v2-deprecation|cors|.*-allowed-(?:cn|hostname))$/;
/** The numbers and switches that may differ. `quorate status` compares the members' protection by itself. */
const OWN_SETTINGS =
  /^(?:(?:discovery|proxy)-.*|(?:peer-)?(?:auto-tls|client-cert-auth)|force-new-cluster|debug|enable-pprof|version)$/;

/**
 * Returns the values that differ from their defaults, by flag, such as `{ "--quota-backend-bytes": "8589934592" }`. It
 * leaves out the flags that quorate does not know, because they could hold anything.
 */
export function listSharedSettings(etcd: EtcdCommand, values: JoinValues): Readonly<Record<string, string>> {
  const { backupKeep, maintenanceWindow } = values;
  const backupTo = values.backupTo.location;
  const own = {
    "replace-after": formatDuration(values.replaceAfter),
    // A directory belongs to its machine, so its path may differ.
    "backup-to": isRemote(backupTo) || ["", NO_BACKUPS].includes(backupTo) ? backupTo : "a directory",
    "backup-interval": formatDuration(values.backupInterval),
    "backup-piece-interval":
      values.backupPieceInterval === 0 ? "off" : formatDuration(values.backupPieceInterval),
    "backup-keep": typeof backupKeep === "object" ? formatRules(backupKeep) : String(backupKeep),
    "manage-space": String(values.manageSpace),
    "maintenance-window": maintenanceWindow?.text ?? "",
    "tls-san": values.tlsSan.toSorted().join(","),
    revoked: [...new Set(values.revoked)].toSorted().join(","),
  };
  const flags = mergeFlagGroups(JOIN_FLAGS);
  const settings = [
    ...Object.entries(own).filter(([name, value]) => value !== flags[name as keyof typeof own].shown),
    ...Object.entries(NODE_FLAGS).map(([name, flag]) => [name, readShared(etcd, name, flag)] as const),
  ];
  return Object.fromEntries(
    settings.filter(([, value]) => value !== "").map(([name, value]) => [`--${name}`, value]),
  );
}

function formatRules(rules: object): string {
  return Object.entries(rules)
    .map(([rule, count]) => `${rule}=${count}`)
    .join(",");
}

/** Returns the value of one of etcd's settings, or "" if it is not shared or has its default. */
function readShared(etcd: EtcdCommand, name: string, flag: Flag<unknown>): string {
  const isText = flag.type === "string" || flag.type === "[]string";
  const text = (isText ? SHARED_TEXTS.test(name) : !OWN_SETTINGS.test(name)) ? etcd.readSetting(name) : "";
  if (text === "") return "";
  try {
    const value = flag.parse(text);
    if (value === flag.fallback) return "";
    return typeof value === "boolean" ? String(value) : text;
  } catch {
    // It may be anything, such as a password on the wrong line.
    return "an invalid value";
  }
}
