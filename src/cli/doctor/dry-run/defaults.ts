/** Completes a member's settings as `quorate join` would: with the join URL's token, and this machine's name and address. */
import type { JoinCommand } from "#agent/member/settings/read-join-command.ts";
import { completeSettings } from "#agent/start/complete-settings.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { UsageError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { toErrorFinding, unchecked } from "../finding.ts";
import { requireExpectedError } from "../node-messages.ts";
import { type InspectedSettings, readNode } from "../read-node.ts";
import { toLocalCommand } from "./joiner.ts";
import { tryMemberSecret } from "./secret.ts";

/** Applies the agent's defaults without writing anything. Without a join URL, the settings stay as they are. */
export async function tryDefaults(
  given: InspectedSettings,
): Promise<InspectedSettings & { readonly key?: TokenKey | undefined }> {
  const { join, launch } = given;
  if (!join?.hasJoinUrl) return given;
  const { url, key, findings } = tryMemberSecret(join.settings.token, launch);
  const node = await applyMachineDefaults(given, join);
  return {
    ...node,
    config: node.config && { ...node.config, discovery: url },
    key,
    findings: [...findings, ...node.findings],
  };
}

async function applyMachineDefaults(given: InspectedSettings, join: JoinCommand): Promise<InspectedSettings> {
  const { launch } = given;
  const ended = new AbortController();
  try {
    const context = { logger: silentLogger, signal: ended.signal, isDry: true };
    const { command } = await completeSettings(toLocalCommand(join, launch), context);
    return readNode(launch, command);
  } catch (thrown) {
    const failure = requireExpectedError(thrown);
    const finding =
      failure.code === "no_address" || thrown instanceof UsageError
        ? toErrorFinding("flags_refused", failure)
        : unchecked(
            "settings_not_visible",
            `doctor cannot tell which name and address the machine would choose: ${failure.problem}`,
            failure.advice ?? "run doctor with sudo",
          );
    return { launch, config: undefined, findings: [...given.findings, finding] };
  } finally {
    ended.abort();
  }
}
