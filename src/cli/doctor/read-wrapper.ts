/** Reads the flags of the `quorate join` that wraps a member. */
import { existsSync } from "node:fs";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { UsageError } from "#lib/errors.ts";
import { checkNoArguments, type ParsedFlags, parseFlags } from "#lib/flags/parse.ts";
import type { TlsFiles } from "#net/pki/tls.ts";
import type { InspectedLaunch } from "./files/launch.ts";

/** Parses the wrapper's flags, or returns undefined if the member is started directly. @throws UsageError */
export function readWrapper({
  joinArgv,
  environment,
}: InspectedLaunch): ParsedFlags<typeof JOIN_FLAGS> | undefined {
  if (joinArgv === undefined) return undefined;
  const flags = parseFlags(JOIN_FLAGS, joinArgv, environment);
  const { values, afterDashes = [], rest, help } = flags;
  if (help || values.dryRun)
    throw new UsageError("with --help or --dry-run, `quorate join` does not start etcd");
  checkNoArguments(rest.slice(0, rest.length - afterDashes.length));
  return flags;
}

/** Returns the TLS files for the discovery service, with their paths resolved. */
export function findServiceTlsFiles({ discoveryTls }: NodeConfig, launch: InspectedLaunch): TlsFiles {
  const toLocalPath = (path = ""): string => path && launch.site.resolvePath(path);
  const bundle = toLocalPath(launch.environment["SSL_CERT_FILE"]);
  return {
    caFile: toLocalPath(discoveryTls.caFile) || (existsSync(bundle) ? bundle : ""),
    certFile: toLocalPath(discoveryTls.certFile),
    keyFile: toLocalPath(discoveryTls.keyFile),
  };
}
