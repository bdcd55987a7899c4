/** The flags of `quorate join`, which `quorate doctor` also reads. */

import { backupSettings, checkJoinOnly, joinSettings } from "#etcd/config/join-settings.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { JOIN_ONLY_FLAG, REJOIN_FLAG, REPLACE_AFTER_FLAG } from "#etcd/config/replace-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { BACKUP_FLAGS } from "#lib/flags/backup-flags.ts";
import { DISCOVERY_TLS_FLAGS, discoveryTls } from "#lib/flags/discovery-tls-flags.ts";
import { boolean, choice, type FlagValues, type MergedGroups, text } from "#lib/flags/flags.ts";
import { NAME_SERVER_FLAG } from "#lib/flags/name-server-flag.ts";
import { type Environment, parseFlags } from "#lib/flags/parse.ts";
import { SECRET_FLAGS } from "#lib/flags/secret-flags.ts";
import { LOG_FORMAT_FLAG } from "#lib/log/log-format-flag.ts";
import { ACCESS_FLAGS } from "./cluster-access.ts";

export type JoinValues = FlagValues<MergedGroups<typeof JOIN_FLAGS>>;

export const JOIN_FLAGS = {
  Joining: {
    discovery: text(
      "join URL or discovery URL; defaults to etcd's own --discovery or --discovery-token",
      "",
      "URL",
    ),
    ...SECRET_FLAGS,
    "replace-after": REPLACE_AFTER_FLAG,
    "discovery-fallback": choice(
      "action to take if the cluster is full and no member is dead",
      ["proxy", "exit", "wait"],
      "exit",
    ),
    "join-only": JOIN_ONLY_FLAG,
    rejoin: REJOIN_FLAG,
    "name-server": NAME_SERVER_FLAG,
    "dry-run": boolean("print the decision and its reasons, and change nothing"),
  },
  Backups: BACKUP_FLAGS,
  "Member API": ACCESS_FLAGS,
  "Discovery service": DISCOVERY_TLS_FLAGS,
  Logging: { "log-format": LOG_FORMAT_FLAG },
};

/** Combines the flags with etcd's settings. @throws UsageError */
export function joiningConfig(values: JoinValues, config: NodeConfig, environment: Environment): NodeConfig {
  const own = [config.discovery, config.discoverySecret].filter(Boolean).join("#");
  const joining = joinSettings(values.discovery || own, values.secretFile || config.secretFile, environment);
  checkJoinOnly(values, joining);
  const shared = sharedSettings(values, joining);
  const { discovery } = joining;
  if (discovery === "" && config.discoverySrv !== "") return { ...config, ...shared };
  if (discovery === "" && config.discoveryV3 === undefined)
    throw new UsageError("--discovery is missing: set it to the URL that `quorate new` printed");
  const tls = discoveryTls(values);
  return {
    ...config,
    ...joining,
    ...shared,
    ...((tls.caFile || tls.certFile) && { discoveryTls: tls }),
    logFormat: values.logFormat,
  };
}

/** Omits the defaults, so that a node's `ETCD_` variable or configuration file can set the same flags. */
function sharedSettings(values: JoinValues, joining: Pick<NodeConfig, "hasJoinUrl">): Partial<NodeConfig> {
  const settingsOf = (each: JoinValues): Partial<NodeConfig> => ({
    nameServers: each.nameServer,
    replaceAfterMs: each.replaceAfter,
    joinOnly: each.joinOnly,
    rejoin: each.rejoin,
    discoveryFallback: each.discoveryFallback,
    ...backupSettings(each, joining),
  });
  const defaults = new Map(Object.entries(settingsOf(parseFlags(JOIN_FLAGS, [], {}).values)));
  return Object.fromEntries(
    Object.entries(settingsOf(values)).filter(([name, value]) => value !== defaults.get(name)),
  );
}
