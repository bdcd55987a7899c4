/** Runs the wrapped command, etcd or `quorate node`, as the agent's child. */

import type { ChildProcess } from "node:child_process";
import type { MemberProcess, MemberProgram, MemberStartOptions } from "#agent/member-program.ts";
import type { MemberExit } from "#agent/rules/machine-status.ts";
import type { ProgramVersion } from "#agent/rules/membership/check-version.ts";
import { checkDataOwner } from "#etcd/data-dir/check-data-owner.ts";
import { removeProxyFolder } from "#etcd/data-dir/data-dir.ts";
import { must } from "#lib/assert.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { Logger } from "#lib/log/logger.ts";
import { getAgentFolder } from "../data/agent-folder.ts";
import { openPeerPort } from "../member-status.ts";
import {
  type EtcdCommand,
  type MemberLaunch,
  NO_QUOTA,
  type SuppliedSettings,
} from "../settings/etcd-command.ts";
import type { JoinCommand } from "../settings/read-join-command.ts";
import { ChildMember } from "./child-member.ts";
import { detectHang } from "./detect-hang.ts";
import { findProxyVariable } from "./find-proxy-variable.ts";
import { holdPorts } from "./hold-ports.ts";
import { recordMember } from "./orphan.ts";
import { spawnMember } from "./spawn-member.ts";
import { readProgramVersion, tryEtcd } from "./try-etcd.ts";

export class ChildProgram implements MemberProgram {
  readonly #command: JoinCommand;
  readonly #logger: Logger;
  #running: { readonly child: ChildProcess; readonly member: ChildMember } | undefined;

  constructor(command: JoinCommand, logger: Logger) {
    this.#command = command;
    this.#logger = logger;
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
      this.#logger.info(MSG.etcdRestarting, { "data-dir": dataDir });
    } else {
      const { "initial-cluster-state": state, "initial-cluster": cluster } = flags;
      this.#logger.info(MSG.etcdStarting, { "initial-cluster-state": state, "initial-cluster": cluster });
    }
    const launch =
      flags === undefined
        ? etcd.toRestartLaunch(folder, overrides)
        : etcd.withSettings({ ...flags, ...overrides }, folder);
    // Only an agent that outlives its member needs to read its errors. Standard input is never passed on, because it
    // may hold the secret.
    const output = hasJoinUrl ? "pipe" : "inherit";
    const child = await spawnMember(adaptToSystemd(hasJoinUrl ? adaptToTerminal(launch, etcd) : launch), [
      "ignore",
      output,
      output,
    ]);
    const pid = must(child.pid, () => "a spawned process has no ID");
    const record = (): void => recordMember(folder, pid, this.#logger);
    record();
    const member = new ChildMember(child, settings, record);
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
    this.#logger.error("the member has stopped answering its agent; killing it", {
      watchdog: `${watchdogMs / 1000}s`,
    });
    member.killAtOnce(`it did not answer its agent for ${watchdogMs / 1000}s, so the watchdog killed it`);
  }

  /** Passes a signal on to the member, and returns its exit. Returns undefined if no member is running. */
  forward(signal: NodeJS.Signals): Promise<MemberExit> | undefined {
    return this.#running?.child.kill(signal) ? this.#running.member.exited : undefined;
  }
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
