/** Lets etcd check its own flags, certificates and ports, before a machine changes the cluster for it. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { TRIAL_FAILED } from "#agent/rules/choose-announcement.ts";
import { ExitErrorFinder, NO_ERROR } from "#agent/rules/member-failures.ts";
import { formatMemberValue } from "#discovery-api/client/registration/initial-cluster.ts";
import { ETCD_RELEASES, type MinorVersion } from "#etcd-api/proto/etcd-version.ts";
import type { ProgramVersion } from "#etcd-core/cluster/check-version.ts";
import { getVersionRange } from "#etcd-core/cluster/presented-version.ts";
import { getAgentFolder, makeDataFolder } from "#etcd-core/data-dir/data-paths.ts";
import { getErrorCode, RefusedError } from "#lib/errors.ts";
import { type EtcdCommand, NO_QUOTA } from "../settings/etcd-command.ts";
import { spawnMember } from "./spawn-member.ts";

/** A program passes the trial if it has neither failed nor contacted our fake peer within this time. */
const TRIAL_MS = 30_000;
/** An etcd that a wrapper has started gets this long to end too. Any other process of the wrapper may never end. */
const DRAIN_MS = 5000;
const OUTPUT_CHARACTERS_MAX = 65_536;
/**
 * This error means that etcd got far enough, but could not reach our fake peer from its network, for example in a
 * container.
 */
const PEER_UNREACHABLE = /cannot fetch cluster info/;
/** Go's wording. */
const PORT_IN_USE = /listen tcp (\S+): bind: address already in use/;

/**
 * Runs a trial start, and returns the program's version if it reveals one.
 * @throws RefusedError flags or listen_failed, EnvironmentError, or the signal's reason.
 */
export async function tryEtcd(etcd: EtcdCommand, signal: AbortSignal): Promise<ProgramVersion | undefined> {
  const folder = join(getAgentFolder(etcd.config.dataDir), "trial");
  const logged = parseProgramVersion(await runTrial(etcd, [], folder, signal), etcd);
  // The output has no version if etcd writes its log elsewhere.
  return logged ?? readProgramVersion(etcd, signal);
}

/**
 * Implements `MemberProgram.readVersion`. A wrapper script may drop `--version` and start etcd, so this needs the same
 * precautions as a trial.
 * @throws the signal's reason.
 */
export async function readProgramVersion(
  etcd: EtcdCommand,
  signal: AbortSignal,
): Promise<ProgramVersion | undefined> {
  // `quorate` always means this installation, and asking it would delay every start.
  if (etcd.memberSettings.argv[0] === "quorate") return getNodeVersion(etcd);
  try {
    const folder = mkdtempSync(join(tmpdir(), "quorate-trial-"));
    return parseProgramVersion(await runTrial(etcd, ["--version"], folder, signal), etcd);
  } catch (error) {
    signal.throwIfAborted();
    if (getErrorCode(error) === "") throw error;
    return undefined;
  }
}

/**
 * Starts etcd in an empty folder, as a new member whose only peer is this process. etcd asks that peer for the members
 * after it has opened everything, and we kill it at that moment. It never serves, and never sees the member's data.
 * @returns etcd's output.
 */
async function runTrial(
  etcd: EtcdCommand,
  flags: readonly string[],
  folder: string,
  signal: AbortSignal,
): Promise<string> {
  const { name, advertisePeerUrls, walDir } = etcd.config;
  makeDataFolder(folder);
  const peer = createServer();
  try {
    await once(peer.listen(0, "127.0.0.1"), "listening");
    const peerUrl = `http://127.0.0.1:${(peer.address() as AddressInfo).port}`;
    const settings = {
      "data-dir": join(folder, "data"),
      ...(walDir !== "" && { "wal-dir": join(folder, "wal") }),
      "initial-advertise-peer-urls": advertisePeerUrls.join(","),
      "initial-cluster": `${formatMemberValue(name, advertisePeerUrls)},${name}-trial=${peerUrl}`,
      "initial-cluster-state": "existing",
      // A learner gets this setting, which would conflict with a flag inside a wrapper script.
      ...NO_QUOTA,
    };
    const { argv, environment } = etcd.withSettings(settings, folder);
    const launch = { argv: [...argv, ...flags], environment: { ...environment, NOTIFY_SOCKET: undefined } };
    const child = await spawnMember(launch, ["ignore", "pipe", "pipe"]);
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream?.on("data", (chunk: Buffer) => {
        if (output.length < OUTPUT_CHARACTERS_MAX) output += chunk.toString();
      });
    peer.on("connection", (socket) => socket.destroy());
    const closed = once(child, "close");
    const asked = once(peer, "connection", { signal }).catch(() => undefined);
    await Promise.race([once(child, "exit"), asked, sleep(TRIAL_MS, undefined, { ref: false })]);
    child.kill("SIGKILL");
    await Promise.race([closed, sleep(DRAIN_MS, undefined, { ref: false })]);
    for (const stream of [child.stdout, child.stderr]) stream?.destroy();
    signal.throwIfAborted();
    if (child.killed || child.exitCode === 0 || PEER_UNREACHABLE.test(output)) return output;
    const [, taken] = PORT_IN_USE.exec(output) ?? [];
    if (taken !== undefined)
      throw new RefusedError("listen_failed", `${taken} is already in use, so the cluster was not changed`, {
        advice:
          "stop the program that `ss -ltnp` shows there, such as another etcd, or choose another --address or other URLs",
      });
    throw new RefusedError("flags", `${argv[0]} ${TRIAL_FAILED}${findFailureReason(output)}`);
  } finally {
    peer.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

function findFailureReason(output: string): string {
  const finder = new ExitErrorFinder();
  for (const line of output.split("\n")) finder.add(line);
  return finder.find() ?? NO_ERROR;
}

/** The output of `--version` and the log of etcd 3.4 have the first form, and the log of later releases has the second. */
const ETCD_VERSION = /(?:etcd Version: |"etcd-version": ?")(3\.\d{1,3}\.[\w.+-]{1,26})/;
const NODE_VERSION = /^quorate Version: |quorate-version/m;
const MINORS = Object.keys(ETCD_RELEASES) as readonly MinorVersion[];

/**
 * Finds the version in the output of `--version`, or in the log of a start. That also works through a script or `docker
 * run`.
 */
export function parseProgramVersion(
  output: string,
  etcd: Pick<EtcdCommand, "readSetting">,
): ProgramVersion | undefined {
  if (NODE_VERSION.test(output)) return getNodeVersion(etcd);
  const [, own] = ETCD_VERSION.exec(output) ?? [];
  if (own === undefined) return undefined;
  // Late releases of 3.4 have this flag for a downgrade. With any other release, the trial start would have failed on
  // it.
  const followsNext = /^(?:1|t|true)$/i.test(etcd.readSetting("next-cluster-version-compatible"));
  return { own, newest: followsNext ? ETCD_RELEASES["3.5"] : undefined };
}

/** Returns the versions of etcd that `quorate node` can act as. */
function getNodeVersion(etcd: Pick<EtcdCommand, "readSetting">): ProgramVersion {
  const pinned = MINORS.find((minor) => minor === etcd.readSetting("cluster-version"));
  const { version, newestVersion } = getVersionRange(pinned);
  return { own: version, newest: newestVersion, isNode: true };
}
