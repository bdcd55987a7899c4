/** Checks that a secret belongs to its token. No finding quotes it. */
import { accessSync, constants } from "node:fs";
import { readJoinUrl } from "#client/signed/join-url.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { codeOf } from "#lib/errors.ts";
import { SECRET_VARIABLE } from "#lib/flags/secret-flags.ts";
import type { Launch } from "../files/launch.ts";
import { error, errorFrom, type Finding, unchecked } from "../finding.ts";
import { expectedFailure } from "../node-messages.ts";

/** @param secret Called only if the URL has no secret of its own. */
export function trySecret(joinUrl: string, secret: () => string | undefined): readonly Finding[] {
  try {
    readJoinUrl(joinUrl, joinUrl.includes("#") ? undefined : secret());
    return [];
  } catch (failure) {
    return [errorFrom("token_secret", expectedFailure(failure).message)];
  }
}

/** @param config Has the member's own paths. */
export function tryMemberSecret(config: NodeConfig, { program, joinArgv, site }: Launch): readonly Finding[] {
  const { discovery, hasJoinUrl, discoverySecret, secretFile } = config;
  if (!hasJoinUrl) return [];
  if (program === "etcd" && joinArgv === undefined) {
    const fix = 'start it as `quorate join --discovery "$JOIN_URL" -- etcd …`';
    return [error("token_needs_join", "etcd cannot use a signed token by itself", fix)];
  }
  const text = discoverySecret ?? site.embedded?.get(secretFile);
  if (text !== undefined || secretFile === "")
    return trySecret(discovery, () => secretFrom("", { [SECRET_VARIABLE]: text }));
  const path = site.localPath(secretFile);
  if (path !== undefined && !isHidden(path)) return trySecret(discovery, () => secretFrom(path));
  const fix = "run doctor with sudo where the member runs, or run `quorate doctor JOIN_URL`";
  return [unchecked("secret_not_visible", `doctor cannot read the secret in ${secretFile}`, fix)];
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
