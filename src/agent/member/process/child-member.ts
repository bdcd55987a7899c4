/** A running member, as its parent sees it. */

import type { ChildProcess } from "node:child_process";
import { constants } from "node:os";
import type { Readable, Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import type { MemberProcess } from "#agent/machine.ts";
import type { MemberExit, MemberStatus } from "#agent/rules/machine-status.ts";
import { ExitErrorFinder, NO_ERROR } from "#agent/rules/member-failures.ts";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { hasCode } from "#lib/errors.ts";
import { writeUnlessStalled } from "#lib/log/ignore-output-errors.ts";
import { readMemberStatus } from "../member-status.ts";
import { ReadProbe } from "../read-probe.ts";
import type { AgentSettings, MemberSettings } from "../settings/agent-settings.ts";
import { UserProbe } from "../user-probe.ts";
import { MemberProgress, measureSnapshots, measureWork, type ProcessWork } from "./member-progress.ts";
import { listDescendants, type ProcessIdentity, signalProcess, stopProcesses } from "./orphan.ts";

/** A longer line of the member's output is passed on in pieces. */
const LINE_CHARACTERS_MAX = 65_536;
/**
 * How long to wait for the rest of the log after the exit. A process that the member has started may hold the pipe
 * open.
 */
const LOG_DRAIN_MS = 500;
/**
 * The time between SIGTERM and SIGKILL. We send both, because a wrapper such as `docker run` can only pass on SIGTERM.
 */
const GRACE_MS = 300;
/** How long to wait for a killed member to release its files. */
const RELEASE_MS = 3000;
const POLL_MS = 50;
/** A status waits for its read until this time is over, but gives the read at least the shorter time. */
const STATUS_MS = { max: 900, readMin: 100 };

export class ChildMember implements MemberProcess {
  readonly exited: Promise<MemberExit>;
  readonly #child: ChildProcess;
  readonly #settings: AgentSettings;
  readonly #onDescendants: () => void;
  readonly #probe: ReadProbe;
  readonly #users: UserProbe;
  readonly #progress = new MemberProgress(performance.now());
  /**
   * The processes that the child has started. If the child is a script without `exec`, the real member is one of them,
   * and signals to the child do not reach it.
   */
  #descendants: readonly ProcessIdentity[] = [];
  readonly #errors = new ExitErrorFinder();
  #killReason: string | undefined;
  #isStopping = false;

  /** `onDescendants` is called when the child turns out to have started other processes. */
  constructor(child: ChildProcess, settings: AgentSettings, logger: Logger, onDescendants: () => void) {
    this.#child = child;
    this.#settings = settings;
    this.#onDescendants = onDescendants;
    if (child.stdout) this.#passOn(child.stdout, process.stdout);
    if (child.stderr) this.#passOn(child.stderr, process.stderr);
    this.#probe = new ReadProbe(settings);
    this.#users = new UserProbe(settings, logger);
    child.once("exit", () => this.#probe.close());
    const ended = new Promise<MemberExit>((resolve) => {
      const finish = (): void => resolve({ code: toExitCode(child), error: this.#explainExit() });
      child.once("close", finish);
      child.once("exit", () => setTimeout(finish, LOG_DRAIN_MS).unref());
    });
    this.exited = ended.then(async (exit) => {
      // A script may have died without its program, which would keep the next member from its ports and its data.
      await stopProcesses(this.#descendants);
      return exit;
    });
  }

  async readStatus(): Promise<MemberStatus> {
    this.#findDescendants();
    const deadline = performance.now() + STATUS_MS.max;
    const claimed = await readMemberStatus(this.#settings, new AbortController().signal);
    const serves = await this.#probe.check(
      claimed,
      Math.max(STATUS_MS.readMin, deadline - performance.now()),
    );
    const status = { ...claimed, serves, snapshotBytes: measureSnapshots(this.#settings.member) };
    const isAdvancing = this.#progress.update(status, () => this.#measureWork(), performance.now());
    return { ...status, isAdvancing, hasUsers: this.#users.check(claimed) };
  }

  /**
   * Stops the member gracefully. etcd and the node both hand over the leadership on SIGTERM, so the agent need not log
   * in for that.
   */
  shutDown(): Promise<MemberExit> {
    this.#findDescendants();
    // Send the signal only once, because a node exits immediately on a second one.
    if (!this.#isStopping) this.#child.kill("SIGTERM");
    this.#isStopping = true;
    return this.exited;
  }

  async kill(): Promise<void> {
    await Promise.race([this.shutDown(), sleep(GRACE_MS)]);
    this.killAtOnce();
    await this.exited;
    await waitUntilUnused(this.#settings.member);
  }

  /** Returns how many bytes the member has read from and written to disk, or 0 if the system does not report that. */
  countDiskBytes(): number {
    return this.#measureWork().diskBytes;
  }

  /** Kills the member without a SIGTERM first, so the exit counts as a failure. @param reason The exit's error. */
  killAtOnce(reason?: string): void {
    this.#killReason = reason;
    this.#findDescendants();
    this.#child.kill("SIGKILL");
    for (const each of this.#descendants) signalProcess(each, "SIGKILL");
  }

  /** Copies the output in whole lines, so that the agent's own lines never land in the middle of one. */
  #passOn(from: Readable, to: Writable): void {
    let pending = "";
    let isInLine = false;
    const flush = (length: number): void => {
      const text = pending.slice(0, length);
      pending = pending.slice(length);
      if (text === "") return;
      // The rest of a long line could be anything, such as a client's value.
      const lines = text.trimEnd().split("\n");
      for (const line of lines.slice(isInLine ? 1 : 0)) this.#errors.add(line);
      isInLine = !text.endsWith("\n");
      writeUnlessStalled(to, text);
    };
    from.setEncoding("utf8").on("data", (text: string) => {
      pending += text;
      flush(pending.lastIndexOf("\n") + 1);
      if (pending.length > LINE_CHARACTERS_MAX) flush(pending.length);
    });
    from.once("end", () => flush(pending.length));
  }

  #explainExit(): string {
    if (this.#killReason !== undefined) return this.#killReason;
    const { signalCode } = this.#child;
    if (toExitCode(this.#child) === 0) return "it has shut down, although its agent did not ask it to";
    if (signalCode === null) return this.#errors.find() ?? NO_ERROR;
    return this.#errors.find(true) ?? `it was killed by ${signalCode}`;
  }

  #measureWork(): ProcessWork {
    return measureWork([this.#child, ...this.#descendants].map(({ pid }) => pid));
  }

  #findDescendants(): void {
    const { pid, exitCode, signalCode } = this.#child;
    if (pid === undefined || exitCode !== null || signalCode !== null) return;
    const found = listDescendants(pid);
    if (found.every((each) => this.#descendants.some((known) => known.pid === each.pid))) return;
    this.#descendants = found;
    this.#onDescendants();
  }
}

/**
 * Returns the exit code as a shell would, except that SIGTERM and SIGINT count as 0: etcd ends a clean shutdown by
 * raising the signal again.
 */
function toExitCode({ exitCode, signalCode }: ChildProcess): number {
  if (signalCode === "SIGTERM" || signalCode === "SIGINT") return 0;
  return signalCode === null ? (exitCode ?? 1) : 128 + constants.signals[signalCode];
}

async function waitUntilUnused({ dataDir, walDir }: MemberSettings): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    try {
      return lockDataDir(dataDir, walDir || undefined).release();
    } catch (error) {
      // The member may have been stopped before it created its folder.
      if (hasCode(error, "data_dir_lock")) return;
      if (waitedMs >= RELEASE_MS) throw error;
    }
    await sleep(POLL_MS);
  }
}
