/** Reads a join URL. Findings never quote it, because it contains the secret. */

import { accessSync, constants } from "node:fs";
import type { AgentTokenSettings } from "#agent/member/settings/agent-settings.ts";
import type { InspectedLaunch } from "#cli/doctor/files/launch.ts";
import { type Finding, requireExpectedError, toErrorFinding, unchecked } from "#cli/doctor/finding.ts";
import { requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { readSecretFile } from "#discovery-api/client/signed/read-secret-file.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { getErrorCode } from "#lib/errors.ts";

export interface TriedSecret {
  /** The URL of the token's page. Empty if there is no key. */
  readonly url: string;
  /** Absent if the join URL is damaged or unreadable. */
  readonly key?: TokenKey | undefined;
  readonly findings: readonly Finding[];
}

/**
 * Reads and parses a join URL, and turns an error into a finding.
 * @param previous The join URL that is being replaced.
 */
export function trySecret(readText: () => string, previous: string | undefined): TriedSecret {
  try {
    return { ...requireJoinUrl(readText(), previous), findings: [] };
  } catch (failure) {
    return { url: "", findings: [toErrorFinding("token_secret", requireExpectedError(failure))] };
  }
}

/** Reads a member's join URL from its settings or its secret file. */
export function tryMemberSecret(
  { joinUrl, previousJoinUrl, secretFile }: AgentTokenSettings,
  { site }: InspectedLaunch,
): TriedSecret {
  if (joinUrl !== undefined) return trySecret(() => joinUrl, previousJoinUrl);
  const path = site.resolvePath(secretFile);
  if (!isHidden(path)) return trySecret(() => readSecretFile(path), previousJoinUrl);
  const fix = "run doctor with sudo where the member runs, or run `quorate doctor JOIN_URL`";
  return {
    url: "",
    findings: [unchecked("secret_not_visible", `doctor cannot read the secret in ${secretFile}`, fix)],
  };
}

/**
 * Whether a file may be readable for the member although it is not for doctor. The member may run as another user, and
 * systemd provides credentials only while a unit runs.
 */
function isHidden(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return false;
  } catch (failure) {
    return getErrorCode(failure) === "EACCES" || path.startsWith("/run/credentials/");
  }
}
