/** Takes the secret out of a join URL as soon as it is read, so that `NodeConfig.discovery` is safe to show. */
import { tokenIn } from "#client/http/token-url.ts";
import { UsageError } from "#lib/errors.ts";
import type { BACKUP_FLAGS } from "#lib/flags/backup-flags.ts";
import type { FlagValues } from "#lib/flags/flags.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { SECRET_VARIABLE } from "#lib/flags/secret-flags.ts";
import { SIGNED_TOKEN } from "#wire/signed/messages.ts";
import type { NodeConfig } from "./node-config.ts";

/** Checks nothing and reads no file, because a member with data starts even if its secret is wrong. */
export function joinSettings(
  text: string,
  secretFile: string,
  environment: Environment,
): Pick<NodeConfig, "discovery" | "hasJoinUrl" | "discoverySecret" | "secretFile"> {
  // Tools that encode URLs turn "#" into "%23", which would be sent to the service as a part of the path.
  const [discovery = "", ...fragment] = text.split(/#|(?<=[0-9a-f]{48}\/*)%23/);
  const variable = secretFile === "" ? environment[SECRET_VARIABLE] : undefined;
  const discoverySecret = fragment.join("#") || variable || undefined;
  // A secret beside an open token means a damaged URL, which must not found a cluster on the service's word.
  const isSigned =
    discoverySecret !== undefined || secretFile !== "" || SIGNED_TOKEN.test(tokenIn(discovery));
  return { discovery, hasJoinUrl: discovery !== "" && isSigned, discoverySecret, secretFile };
}

/** @throws UsageError, because only a signed report says which cluster to join. */
export function checkJoinOnly(
  { joinOnly, rejoin, discoveryFallback }: Pick<NodeConfig, "joinOnly" | "rejoin" | "discoveryFallback">,
  { hasJoinUrl }: Pick<NodeConfig, "hasJoinUrl">,
): void {
  if (hasJoinUrl || (!joinOnly && !rejoin && discoveryFallback !== "wait")) return;
  const flag = joinOnly ? "--join-only" : rejoin ? "--rejoin" : "--discovery-fallback wait";
  throw new UsageError(`${flag} needs a join URL; get one for a running cluster with \`quorate adopt\``);
}

/** @throws UsageError, because the key for backups comes from the secret. */
export function backupSettings(
  { backupTo, backupInterval, backupKeep }: FlagValues<typeof BACKUP_FLAGS>,
  { hasJoinUrl }: Pick<NodeConfig, "hasJoinUrl">,
): Pick<NodeConfig, "backupTo" | "backupIntervalMs" | "backupKeep"> {
  if (backupTo !== "" && !hasJoinUrl)
    throw new UsageError("--backup-to needs a join URL; get one for a running cluster with `quorate adopt`");
  return { backupTo, backupIntervalMs: backupInterval, backupKeep };
}
