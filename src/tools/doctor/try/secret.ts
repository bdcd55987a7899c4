/** Checks that a secret belongs to its token. No finding quotes it. */

import { accessSync, constants } from "node:fs";
import type { TokenSettings } from "#agent/member/agent-settings.ts";
import { readJoinUrl } from "#client/signed/join-url.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import { codeOf } from "#lib/errors.ts";
import { SECRET_VARIABLE } from "#lib/flags/secret-flags.ts";
import type { TokenKey } from "#wire/signed/token-key.ts";
import type { Launch } from "../files/launch.ts";
import { errorFrom, type Finding, unchecked } from "../finding.ts";
import { expectedFailure } from "../node-messages.ts";

export interface TriedSecret {
  /** Absent unless the secret is right. */
  readonly key?: TokenKey | undefined;
  readonly findings: readonly Finding[];
}

/** @param secret Called only if the URL has no secret of its own. */
export function trySecret(joinUrl: string, secret: () => string | undefined): TriedSecret {
  try {
    const { key } = readJoinUrl(joinUrl, joinUrl.includes("#") ? undefined : secret());
    return { key, findings: [] };
  } catch (failure) {
    return { findings: [errorFrom("token_secret", expectedFailure(failure))] };
  }
}

/** The settings have the member's own paths. */
export function tryMemberSecret({ url, secret, secretFile }: TokenSettings, { site }: Launch): TriedSecret {
  const text = secret ?? site.embedded?.get(secretFile);
  if (text !== undefined || secretFile === "")
    return trySecret(url, () => secretFrom("", { [SECRET_VARIABLE]: text }));
  const path = site.localPath(secretFile);
  if (path !== undefined && !isHidden(path)) return trySecret(url, () => secretFrom(path));
  const fix = "run doctor with sudo where the member runs, or run `quorate doctor JOIN_URL`";
  return {
    findings: [unchecked("secret_not_visible", `doctor cannot read the secret in ${secretFile}`, fix)],
  };
}

/** The member may run as another user, and systemd provides credentials only while a unit runs. */
function isHidden(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return false;
  } catch (failure) {
    return codeOf(failure) === "EACCES" || path.startsWith("/run/credentials/");
  }
}
