/** Reads the flags of the `quorate join` that wraps a member. */

import { applyDefaults, wantsDefaults } from "#agent/member/settings/default-settings.ts";
import { EtcdCommand, WRAPPED_FLAGS } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { type JoinCommand, readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import type { InspectedLaunch } from "#cli/doctor/files/launch.ts";
import { UsageError } from "#lib/errors.ts";
import { checkNoArguments, parseFlags } from "#lib/flags/parse.ts";

export { WRAPPED_FLAGS };

/** Stands in for the address that the agent will choose. RFC 5737 reserves it for examples. */
const SAMPLE_ADDRESS = "192.0.2.1";

/** Applies the defaults with a sample name and address. */
export function applySamples(join: JoinCommand): JoinCommand {
  if (!join.hasJoinUrl || !wantsDefaults(join.etcd)) return join;
  return applyDefaults(join, { name: "HOSTNAME", address: SAMPLE_ADDRESS, tlsFolder: "agent/tls" });
}

/** @throws RefusedError */
export function readWrapper(launch: InspectedLaunch, readFile: (path: string) => string): JoinCommand {
  const { joinArgv = [], environment } = launch;
  const flags = parseFlags(JOIN_FLAGS, joinArgv, environment);
  const { values, afterDashes = [], rest, help } = flags;
  if (help || values.dryRun)
    throw new UsageError("with --help or --dry-run, `quorate join` does not start etcd");
  checkNoArguments(rest.slice(0, rest.length - afterDashes.length));
  return readJoinCommand(flags, new EtcdCommand(launch, values, readFile), environment);
}
