/** Runs the wrapped command, etcd or `quorate node`, as the agent's child. */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import type { MemberProcess, MemberProgram, MemberStartOptions } from "#agent/machine.ts";
import { findRevocationGap, type RevocationFacts, type RevocationGap } from "#agent/rules/etcd-releases.ts";
import type { MemberExit } from "#agent/rules/machine-status.ts";
import type { ProgramVersion } from "#etcd-core/cluster/check-version.ts";
import { checkDataOwner } from "#etcd-core/data-dir/check-data-owner.ts";
import { removeProxyFolder } from "#etcd-core/data-dir/data-dir.ts";
import { getAgentFolder } from "#etcd-core/data-dir/data-paths.ts";
import { must } from "#lib/assert.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { chooseProxyLikeGo } from "#net/client/choose-proxy.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { requestMember } from "#net/client/http-client.ts";
import { openPeerPort } from "../member-status.ts";
import type { OwnPort } from "../own-port.ts";
import type { MemberSettings } from "../settings/agent-settings.ts";
import {
  type EtcdCommand,
  type MemberLaunch,
  NO_QUOTA,
  type SuppliedSettings,
} from "../settings/etcd-command.ts";
import { readProtection } from "../settings/rate-protection.ts";
import type { JoinCommand } from "../settings/read-join-command.ts";
import { ChildMember } from "./child-member.ts";
import { recordMember } from "./orphan.ts";
import { spawnMember } from "./spawn-member.ts";
import { readProgramVersion, tryEtcd } from "./try-etcd.ts";

/** Writes the list for `--revoked`, and returns its path. It needs the derived CA, which this folder does not know. */
type WriteRevocations = (settings: JoinCommand["settings"]) => Promise<string>;

export class ChildProgram implements MemberProgram {
  readonly #command: JoinCommand;
  readonly #logger: Logger;
  readonly #writeRevocations: WriteRevocations;
  #running: { readonly child: ChildProcess; readonly member: ChildMember } | undefined;

  constructor(command: JoinCommand, logger: Logger, writeRevocations: WriteRevocations) {
    this.#command = command;
    this.#logger = logger;
    this.#writeRevocations = writeRevocations;
  }

  tryStart(signal: AbortSignal): Promise<ProgramVersion | undefined> {
    return tryEtcd(this.#command.etcd, signal);
  }

  readVersion(signal: AbortSignal): Promise<ProgramVersion | undefined> {
    return readProgramVersion(this.#command.etcd, signal);
  }

  holdPeerPorts<T>(work: () => Promise<T>): Promise<T | undefined> {
    return holdPorts(this.#command.settings.member.listenPeerUrls, work);
  }

  findProxyVariable(peerUrl: string): string | undefined {
    return findProxyVariable(this.#command.etcd.memberSettings, peerUrl);
  }

  findRevocationGap(version: ProgramVersion | undefined): RevocationGap | undefined {
    return this.#command.settings.revoked.length === 0
      ? undefined
      : findRevocationGap(readRevocationFacts(this.#command), version);
  }

  start({ initial, liftsQuota }: MemberStartOptions): Promise<MemberProcess> {
    const flags = initial && {
      "initial-cluster-state": initial.type,
      "initial-cluster": initial.cluster.text,
      "initial-cluster-token": initial.cluster.token,
      "initial-advertise-peer-urls": this.#command.settings.member.advertisePeerUrls.join(","),
    };
    return this.startWith(flags, liftsQuota ? NO_QUOTA : {});
  }

  /**
   * Starts the member.
   * @param flags etcd's settings for a first start, by flag name. Undefined for a start with data.
   * @param overrides Settings that replace the operator's, for this start only.
   */
  async startWith(
    flags: Readonly<Record<string, string>> | undefined,
    overrides: SuppliedSettings = {},
  ): Promise<MemberProcess> {
    const { etcd, settings, hasJoinUrl } = this.#command;
    const { dataDir } = settings.member;
    const folder = getAgentFolder(dataDir);
    checkDataOwner(settings.member);
    // The machine may have been a proxy since it last used this data, and etcd rejects a directory with both folders.
    if (hasJoinUrl) removeProxyFolder(dataDir);
    if (flags === undefined) {
      this.#logger.info({ "data-dir": dataDir }, MSG.etcdRestarting);
    } else {
      const { "initial-cluster-state": state, "initial-cluster": cluster } = flags;
      this.#logger.info({ "initial-cluster-state": state, "initial-cluster": cluster }, MSG.etcdStarting);
    }
    const crlFile = takesRevocations(this.#command)
      ? await this.#writeRevocations(this.#command.settings)
      : undefined;
    const added = { ...overrides, ...(crlFile !== undefined && { "client-crl-file": crlFile }) };
    const launch =
      flags === undefined
        ? etcd.toRestartLaunch(folder, added)
        : etcd.withSettings({ ...flags, ...added }, folder);
    // Only an agent that outlives its member needs to read its errors. Standard input is never passed on, because it
    // may hold the secret.
    const output = hasJoinUrl ? "pipe" : "inherit";
    const adapted = adaptToSystemd(hasJoinUrl ? adaptToTerminal(launch, etcd) : launch);
    const child = await spawnMember(adaptToHttpProxy(adapted, settings.member), ["ignore", output, output]);
    const pid = must(child.pid, () => "a spawned process has no ID");
    const record = (): void => recordMember(folder, pid, this.#logger);
    record();
    const member = new ChildMember(child, settings, this.#logger, record);
    this.#running = { child, member };
    if (this.#command.watchdogMs > 0) void this.#killIfHung(member);
    return member;
  }

  /** Kills the member if it hangs, because systemd and Kubernetes only watch the agent. */
  async #killIfHung(member: ChildMember): Promise<void> {
    const { settings, watchdogMs } = this.#command;
    const exited = new AbortController();
    const abort = (): void => exited.abort();
    void member.exited.then(abort, abort);
    const port = openPeerPort(settings.member);
    const isHung = await detectHang(port, () => member.countDiskBytes(), watchdogMs, exited.signal);
    if (!isHung) return;
    this.#logger.error(
      { watchdog: `${watchdogMs / 1000}s` },
      "the member has stopped answering its agent; killing it",
    );
    member.killAtOnce(`it did not answer its agent for ${watchdogMs / 1000}s, so the watchdog killed it`);
  }

  /** Passes a signal on to the member, and returns its exit. Returns undefined if no member is running. */
  forward(signal: NodeJS.Signals): Promise<MemberExit> | undefined {
    return this.#running?.child.kill(signal) ? this.#running.member.exited : undefined;
  }
}

function readRevocationFacts({ etcd, settings }: JoinCommand): RevocationFacts {
  const { clientTls, peerTls, listenClientHttpUrls } = settings.member;
  const sharesCa = clientTls.trustedCaFile !== "" && clientTls.trustedCaFile === peerTls.trustedCaFile;
  return {
    protection: readProtection(settings.member, false),
    hasConfigFile: etcd.memberSettings.file !== undefined,
    hasOwnList: clientTls.crlFile !== "",
    hasHttpUrls: listenClientHttpUrls.length > 0,
    admitsClientsAsPeers: sharesCa && peerTls.crlFile === "",
  };
}

/** Whether certificates are revoked, and the member can be given their list. */
function takesRevocations(command: JoinCommand): boolean {
  const { hasConfigFile, hasOwnList } = readRevocationFacts(command);
  return command.settings.revoked.length > 0 && !hasConfigFile && !hasOwnList;
}

/** Keeps a node's log readable on a terminal, which the node cannot see through the agent's pipe. */
function adaptToTerminal(launch: MemberLaunch, etcd: EtcdCommand): MemberLaunch {
  const isPretty =
    process.stderr.isTTY && launch.argv[0] === "quorate" && etcd.readSetting("log-format") === "";
  return isPretty ? { ...launch, environment: { ...launch.environment, ETCD_LOG_FORMAT: "pretty" } } : launch;
}

/**
 * Adjusts systemd's variables, so that the member reports readiness itself, while the agent stays the main process and
 * pings the watchdog.
 */
function adaptToSystemd({ argv, environment }: MemberLaunch): MemberLaunch {
  const changes = { MAINPID: String(process.pid), WATCHDOG_USEC: undefined, WATCHDOG_PID: undefined };
  return { argv, environment: environment["NOTIFY_SOCKET"] ? { ...environment, ...changes } : environment };
}

/**
 * Adds the hosts of the member's client listeners to `NO_PROXY`. etcd's JSON gateway calls the member's own gRPC server
 * at its listen address, and Go would send even a call to 0.0.0.0 to the proxy in `HTTPS_PROXY`.
 */
export function adaptToHttpProxy(
  launch: MemberLaunch,
  { listenClientUrls }: Pick<MemberSettings, "listenClientUrls">,
): MemberLaunch {
  const { argv, environment } = launch;
  const hosts = listenClientUrls
    .filter(({ scheme }) => scheme.startsWith("http"))
    .filter(({ host, port }) => chooseProxyLikeGo(host, port, environment) !== undefined)
    .map(({ host }) => host);
  if (hosts.length === 0) return launch;
  const given = environment["NO_PROXY"] || environment["no_proxy"];
  const exceptions = given ? [given, ...hosts] : hosts;
  return { argv, environment: { ...environment, NO_PROXY: exceptions.join(",") } };
}

/**
 * Returns the name of the proxy variable that etcd would use for `url`, spelled as it is set. It never returns the
 * value, which may hold a password.
 */
export function findProxyVariable({ argv, environment }: MemberLaunch, url: string): string | undefined {
  const target = parseDialTarget(url);
  // `quorate node` always calls its peers directly. If the word `node` follows a flag, it is that flag's value and not
  // the command.
  const isNode = argv.some((word, at) => word === "node" && argv[at - 1]?.startsWith("-") === false);
  if (isNode || target === undefined || target.socketPath !== undefined) return undefined;
  const variable = target.secure ? "HTTPS_PROXY" : "HTTP_PROXY";
  if (chooseProxyLikeGo(target.host, target.port, environment, variable) === undefined) return undefined;
  return environment[variable] ? variable : variable.toLowerCase();
}

/**
 * The greeting is neither HTTP nor TLS, so that nobody mistakes this machine for a dead member that used to have its
 * address.
 */
const GREETING = "quorate: no member runs here yet\n";
/** Connections to one port beyond this number are dropped. */
const CONNECTIONS_MAX = 256;

/** Implements `MemberProgram.holdPeerPorts`. */
export async function holdPorts<T>(
  urls: MemberSettings["listenPeerUrls"],
  work: () => Promise<T>,
): Promise<T | undefined> {
  if (urls.some(({ scheme }) => scheme === "unix" || scheme === "unixs")) return undefined;
  const sockets = new Set<Socket>();
  const greet = (socket: Socket): void => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    socket.on("error", () => socket.destroy());
    socket.resume().end(GREETING);
  };
  const servers = urls.map(({ host, port }) => {
    const server = createServer(greet);
    server.maxConnections = CONNECTIONS_MAX;
    // In Go, 0.0.0.0 includes IPv6, and localhost prefers IPv4.
    if (host === "0.0.0.0") return server.listen(port);
    return server.listen(port, host === "localhost" ? "127.0.0.1" : host);
  });
  try {
    const opened = await Promise.allSettled(servers.map((server) => once(server, "listening")));
    return opened.every(({ status }) => status === "fulfilled") ? await work() : undefined;
  } finally {
    for (const socket of sockets) socket.destroy();
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}

/**
 * The timeout is counted in missed probes and not by the clock, so that suspending the machine costs only one probe.
 */
const PROBES_PER_TIMEOUT = 6;
/**
 * etcd and the node respond to this request once they have read their log. They need neither a quorum nor their
 * database for it.
 */
const PROBE = { method: "GET", path: "/raft/probing", responseBytesMax: 4096 } as const;

/**
 * Waits until a member that has responded before has been silent for `timeoutMs`, which is how the watchdog tells a
 * hang from a start or a lost quorum. A rejection, for example of an expired certificate, shows that the member is
 * alive. So do writes to disk, because a node may block until a defragmentation has finished.
 * @returns false if `signal` aborts first.
 */
export async function detectHang(
  peerPort: OwnPort,
  countDiskBytes: () => number,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  const intervalMs = Math.ceil(timeoutMs / PROBES_PER_TIMEOUT);
  let hasStarted = false;
  let missed = 0;
  while (!signal.aborted) {
    if (missed === PROBES_PER_TIMEOUT) return true;
    const diskBytes = countDiskBytes();
    const [answer] = await Promise.all([
      peerPort.request((url, options) => requestMember(url, PROBE, options), intervalMs, signal),
      sleep(intervalMs, undefined, { ref: false }),
    ]);
    hasStarted ||= answer.type === "answer" && answer.value.status === 200;
    const isSilent = answer.type === "timeout" && countDiskBytes() === diskBytes;
    missed = hasStarted && isSilent ? missed + 1 : 0;
  }
  return false;
}
