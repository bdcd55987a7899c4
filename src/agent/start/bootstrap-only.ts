/**
 * Runs `quorate join` with an open token or SRV records. These only list the founders, so the agent neither replaces
 * members nor sends reports.
 */

import { addAbortListener } from "node:events";
import { accessSync, constants, readdirSync, rmdirSync } from "node:fs";
import { buildInitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { dataDirAccessError, removeProxyFolder } from "#etcd-core/data-dir/data-dir.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { hasMemberData } from "#etcd-core/data-dir/has-member-data.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import type { MemberProcess } from "../machine.ts";
import type { ChildProgram } from "../member/process/child-program.ts";
import { resolveSrvSettings } from "../member/srv-settings.ts";
import type { MemberStart } from "../membership/join-cluster.ts";
import { type BootstrapOptions, checkTokenInUse, OpenJoiner } from "../membership/open-joiner.ts";
import type { AgentOutcome } from "../supervisor.ts";

const AS_SRV_PROXY = "--proxy is set, so this machine forwards requests to the members in DNS";

/** Runs the member once, until it exits or the signal aborts. @throws RefusedError, EnvironmentError, or the signal's reason. */
export async function runBootstrapOnly(
  options: BootstrapOptions,
  program: ChildProgram,
): Promise<AgentOutcome> {
  const { config, signal } = options;
  if (isSrvProxy(config)) return { type: "full", reason: AS_SRV_PROXY, cluster: buildInitialCluster([], "") };
  if (config.discoverySrv !== "")
    return waitForExit(await program.startWith(await prepareBySrv(options)), signal);
  if (hasMemberData(config)) {
    await checkTokenInUse(config);
    return waitForExit(await program.start({}), signal);
  }
  const start = await prepareByToken(options);
  return start.type === "full" ? start : waitForExit(await program.start({ initial: start }), signal);
}

/** Performs the dry run, and returns the decision and its reasons as lines to print. */
export async function explainBootstrapOnly(options: BootstrapOptions): Promise<readonly string[]> {
  const { config, logger, signal } = options;
  if (hasMemberData(config)) return [`start with the data in ${config.dataDir}`];
  if (config.discoverySrv === "") return [await new OpenJoiner(options).explain()];
  if (isSrvProxy(config)) return [`do not join: ${AS_SRV_PROXY}`];
  const flags = await resolveSrvSettings(config, logger, signal);
  return [`start with the members in DNS: ${flags["initial-cluster"]}`];
}

/** Such a machine runs quorate's proxy, because etcd's would forward to any cluster that it finds. */
function isSrvProxy(config: NodeConfig): boolean {
  return config.discoverySrv !== "" && config.proxy !== "off" && !hasMemberData(config);
}

async function waitForExit(member: MemberProcess, signal: AbortSignal): Promise<AgentOutcome> {
  addAbortListener(signal, () => void member.shutDown());
  const { code } = await member.exited;
  return { type: "exit", code };
}

/** Looks up the members in DNS and returns etcd's flags for a first start. Returns undefined for a restart. */
async function prepareBySrv({
  config,
  logger,
  signal,
}: BootstrapOptions): Promise<Readonly<Record<string, string>> | undefined> {
  if (hasMemberData(config)) return undefined;
  const flags = await resolveSrvSettings(config, logger, signal);
  checkWritable(config.dataDir);
  return flags;
}

async function prepareByToken(options: BootstrapOptions): Promise<MemberStart> {
  const joiner = new OpenJoiner(options);
  const folder = getDataPaths(options.config).member;
  // Check this before registering, so that a machine that cannot store data does not take one of the token's slots.
  checkWritable(folder);
  try {
    const start = await joiner.prepare();
    if (start.type !== "full") removeProxyFolder(options.config.dataDir);
    return start;
  } finally {
    // Remove the folder if it is empty: etcd and `quorate node` assume that a directory with a member folder holds a
    // member's data.
    if (readdirSync(folder).length === 0) rmdirSync(folder);
  }
}

function checkWritable(folder: string): void {
  try {
    makeDirectory(folder);
    accessSync(folder, constants.W_OK);
  } catch (error) {
    throw dataDirAccessError(error);
  }
}
