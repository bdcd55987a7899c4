/**
 * The background loop that runs during every step of the supervisor. It polls the member, reads the token, greets the
 * other agents and posts announcements.
 */
import { isExpectedError, type RefusedError } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { Greeter } from "../recovery/greeter.ts";
import { chooseAnnouncement, ELECTION_MS, isAtNewAddress } from "../rules/choose-announcement.ts";
import { hasLeader, type MachineStatus } from "../rules/machine-status.ts";
import { listData } from "../rules/machine-survey.ts";
import { createWaitLog } from "../rules/wait-log.ts";
import { Announcer } from "../token/announcer.ts";
import type { LocalState } from "./local-state.ts";

/** The pause between two rounds, and the age at which the token is read again. Both grow while nothing changes. */
const ROUND_MS = { min: 1000, max: 5000 };
const TOKEN_AGE_MS = { min: 2000, max: 30_000 };
/** Without a leader, both values are the time since the machine's state last changed, divided by this number. */
const SLOWDOWN = 30;
/** Before an exit, the service gets this long to answer. */
const EXIT_MS = 2000;
/** One machine cannot tell a lost quorum from its own isolation, so it never advises a recovery. */
const LEADERLESS =
  "the cluster has no quorum, or this machine is cut off from it; run `quorate status` to see which, and what to do";

/**
 * Runs until the signal aborts. Never rejects.
 * @param checkMembership Runs in each round in which the member has no leader, or has a new address.
 */
export async function keepPolling(
  local: LocalState,
  greeter: Greeter,
  checkMembership: () => Promise<void>,
  { signal, stop }: { readonly signal: AbortSignal; readonly stop: AbortSignal },
): Promise<void> {
  const { machine, token } = local;
  const { logger } = machine;
  const clock = machine.clock(signal);
  const announcer = new Announcer(token, clock);
  const logLeaderless = createWaitLog(logger, clock.now, "this member has no leader");
  const loggedPaths = new Set<string>();
  let loggedExpiry: string | undefined;
  let phase = { name: "", sinceMs: 0 };

  // Each task may be slow, and must delay neither the round nor the other tasks.
  const running = new Set<string>();
  const launch = async (name: string, task: () => Promise<void>): Promise<void> => {
    if (running.has(name)) return;
    running.add(name);
    try {
      await task();
    } catch (error) {
      if (isExpectedError(error)) logger.debug({ error }, `cannot ${name}`);
      // `stop` cancels the requests to the service at once, but this loop runs until the member has shut down. That
      // cancellation is not a bug.
      else if (!signal.aborted && error !== stop.reason) logBug(logger, name, error);
    }
    running.delete(name);
  };
  const scalePause = ({ min, max }: typeof ROUND_MS): number =>
    local.serving === undefined
      ? Math.min(max, Math.max(min, (clock.now() - phase.sinceMs) / SLOWDOWN))
      : max;

  const runRound = async (): Promise<void> => {
    void launch("read the token", () => token.refresh(scalePause(TOKEN_AGE_MS)));
    void launch("read the old data", () => local.inspectOldData());
    const status = await local.readStatus();
    const { member } = status;
    const name = member === undefined ? status.activity.type : hasLeader(member) ? "serving" : "leaderless";
    if (name !== phase.name) phase = { name, sinceMs: clock.now() };
    const leaderlessMs = name === "leaderless" ? clock.now() - phase.sinceMs : 0;

    void greeter.callAll();
    void launch("announce this machine", () =>
      announcer.update(status, chooseAnnouncement(status, token.report?.clusterId, leaderlessMs)),
    );
    const isLeaderless = name === "leaderless" && member?.role !== "unknown";
    if (isLeaderless || isAtNewAddress(status))
      void launch("check this member's place in its cluster", checkMembership);
    if (isLeaderless && leaderlessMs >= 2 * ELECTION_MS) logLeaderless(describeExpiry(status) ?? LEADERLESS);
    // Warn of an expired certificate now. Open connections keep working, so nothing else may fail for a long time.
    const expiry = describeExpiry(status);
    if (expiry !== undefined && expiry !== loggedExpiry)
      logger.warn({ reason: expiry }, "new connections to this member will fail");
    loggedExpiry = expiry;
    for (const { path, clusterId, hasLostWrites } of listData(status)) {
      if (!hasLostWrites || loggedPaths.has(path)) continue;
      loggedPaths.add(path);
      logger.warn(
        { path, "cluster-id": clusterId },
        "this machine has writes that the recovered cluster lacks; see `quorate status`",
      );
    }
  };

  while (!signal.aborted) {
    await launch("watch this machine", runRound);
    await clock.sleep(scalePause(ROUND_MS)).catch(() => undefined);
  }
}

/**
 * Announces that this machine has exited, because the token would otherwise show it as joining for minutes. The
 * announcement is public, so it only quotes errors that name nothing private. A founder with a taken name or address
 * never registers, so this is the only way for its token's page to show that.
 */
export async function announceExit(
  local: LocalState,
  { code, problem, message }: RefusedError,
  signal: AbortSignal,
): Promise<void> {
  const isDuplicate = code === "duplicate_name" || code === "duplicate_url";
  if ((local.activity.type !== "waiting" && !isDuplicate) || local.data !== undefined) return;
  const quoted = isDuplicate ? message : code === "incompatible" && problem;
  const reason = quoted ? `it has exited: ${quoted}` : "it has exited with an error; see its log";
  local.activity = { type: "waiting", reason };
  const clock = local.machine.clock(signal);
  const announcer = new Announcer(local.token, clock);
  const announcing = announcer.update(local.machine.contact, { kind: "waiting", reason });
  await Promise.race([announcing.catch(() => undefined), clock.sleep(EXIT_MS)]);
}

function describeExpiry({ member, time }: MachineStatus): string | undefined {
  const { file, until = time } = member?.certificate ?? {};
  return until < time
    ? `its certificate ${file} expired at ${new Date(until).toISOString()}; renew it`
    : undefined;
}
