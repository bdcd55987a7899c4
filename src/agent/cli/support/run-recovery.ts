/** The parts that `quorate recover` and `quorate restore` share: their flags, their questions, and Ctrl-C. */
import { randomBytes } from "node:crypto";
import { setMaxListeners } from "node:events";
import { readHints } from "#agent/api/find-machines.ts";
import { recoverCluster } from "#agent/recovery/recover-cluster.ts";
import { type PrefixIo, type PrefixRequest, restorePrefix } from "#agent/recovery/restore-prefix.ts";
import type { RecoveryRequest } from "#agent/rules/recovery/recovery-request.ts";
import { createAbortableClock } from "#agent/system/abort.ts";
import { printLine, printNote } from "#cli/support/command.ts";
import { SERVICE_FLAGS, SETTING_FLAGS, toTokenSettings } from "#cli/support/service-flags.ts";
import { endBySignal, STOP_SIGNALS, waitForStopSignal } from "#cli/support/stop-signal.ts";
import type { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { getErrorMessage, hasCode, RefusedError } from "#lib/errors.ts";
import {
  boolean,
  duration,
  type FlagValues,
  integer,
  list,
  type MergedGroups,
  withoutVariable,
} from "#lib/flags/flags.ts";
import { exitOnOutputError } from "#lib/terminal/exit-on-output-error.ts";
import { AGENT_FLAGS, type Agents, openAgents } from "./open-agents.ts";
import { confirmPlan, promptUser } from "./prompt.ts";
import { readAllHints } from "./survey-agents.ts";

export const RECOVERY_FLAGS = {
  Plan: {
    yes: withoutVariable(
      boolean("accept the plan, including any loss of data, without asking; does not imply --gone"),
    ),
    gone: withoutVariable(
      list("members that do not respond, and that you know are switched off or destroyed", {
        placeholder: "NAME",
      }),
    ),
    wait: withoutVariable(
      duration("how long to wait for machines that have only just started", "10s", 1, 600_000),
    ),
  },
  ...AGENT_FLAGS,
  "If the service has lost the token": {
    size: withoutVariable(
      integer(
        "number of voting members to create the token again with; 0 keeps the cluster's size, and creates no token",
        0,
        0,
        255,
      ),
    ),
    ...SETTING_FLAGS,
    "access-key-file": SERVICE_FLAGS.Service["access-key-file"],
  },
} as const;

type Values = FlagValues<MergedGroups<typeof RECOVERY_FLAGS>>;

/** A waiting machine that does not find its token asks again at least this often. */
const TOKEN_RETRY_MS = 35_000;

/** Runs a recovery or a restore, and returns the exit code. @throws the errors of `openAgents` and `recoverCluster`. */
export async function runRecovery(
  values: Values,
  choice: Omit<RecoveryRequest, "gone" | "size" | "report">,
): Promise<number> {
  exitOnOutputError();
  const { signal } = new AbortController();
  setMaxListeners(0, signal);
  let driver: string | undefined;
  const onSignal = (name: NodeJS.Signals): void => {
    printNote(
      driver === undefined
        ? "interrupted, and nothing was changed"
        : `interrupted, but ${driver} goes on without this command; watch it with \`quorate status\``,
    );
    endBySignal(name);
  };
  for (const name of STOP_SIGNALS) process.on(name, onSignal);
  try {
    const agents = await openAgents(values, signal);
    const { token, usesService } = agents;
    const isCreated = usesService && (await createIfLost(token, values));
    await recoverCluster(
      {
        ...createIo(agents, values, signal, "not_recovered"),
        waitMs: isCreated ? Math.max(values.wait, TOKEN_RETRY_MS) : values.wait,
        confirmGone: async ({ label }) =>
          !values.yes &&
          (await promptUser(`If ${label} is switched off or destroyed, type its name: `)) === label,
        onHandover: (machine) => (driver = machine),
      },
      { ...choice, gone: values.gone, size: values.size || undefined },
    );
    return 0;
  } finally {
    for (const name of STOP_SIGNALS) process.off(name, onSignal);
  }
}

/** Restores a prefix, and returns the exit code. @throws the errors of `openAgents` and `restorePrefix`. */
export async function runPrefixRestore(values: Values, request: PrefixRequest): Promise<number> {
  exitOnOutputError();
  const interruption = new AbortController();
  const { signal } = interruption;
  setMaxListeners(0, signal);
  // Unlike a recovery, this restore ends with its command, which first tells the agent to remove its files.
  let stoppedBy: NodeJS.Signals | undefined;
  const interrupt = (name: NodeJS.Signals): void => {
    stoppedBy = name;
    interruption.abort(new RefusedError("not_restored", "interrupted"));
  };
  void waitForStopSignal(endBySignal).then(interrupt);
  try {
    await restorePrefix(createIo(await openAgents(values, signal), values, signal, "not_restored"), request);
    return 0;
  } catch (error) {
    if (stoppedBy === undefined) throw error;
    printNote(getErrorMessage(error));
    return endBySignal(stoppedBy);
  }
}

function createIo(agents: Agents, { yes }: Values, signal: AbortSignal, declinedCode: ErrorCode): PrefixIo {
  return {
    network: agents.network,
    addresses: agents.addresses,
    signal,
    clock: createAbortableClock(signal),
    readHints: () => readAllHints(agents),
    attemptId: randomBytes(16).toString("hex"),
    print: printLine,
    confirmPlan: () => (yes ? Promise.resolve() : confirmPlan(declinedCode)),
  };
}

/**
 * Creates the token again if the service has lost it and `--size` is set, because machines can only announce themselves
 * to a token that exists. The new token has no founding window.
 * @returns whether it has created the token.
 */
async function createIfLost(token: SignedToken, values: Values): Promise<boolean> {
  const { size } = values;
  if (size === 0 || !hasCode((await readHints(token)).error, "token_unknown")) return false;
  token.checkClock();
  await token.post({
    purpose: "descriptor",
    ...toTokenSettings(values),
    size,
    time: Date.now(),
    foundUntil: 0,
  });
  printNote("created the token again; waiting for the machines to announce themselves");
  return true;
}
