/** Finds the join URL for an operator's command. `quorate join` has its own order, which includes etcd's settings. */
import { readFileSync } from "node:fs";
import {
  JOIN_URL_VARIABLE,
  MEMBER_ENV_FILE,
  PREVIOUS_JOIN_URL_VARIABLE,
} from "#discovery-api/signed/secret-flags.ts";
import { parseEnvironmentFile } from "#lib/files/environment-file.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { requireJoinUrl } from "./join-url.ts";
import { readSecretFile } from "./read-secret-file.ts";

/** An empty value means that the flag is not set. */
export interface JoinUrlFlags {
  readonly joinUrl?: string | undefined;
  readonly secretFile?: string | undefined;
}

/**
 * Returns the first of these that is set: `--join-url`, `--secret-file`, QUORATE_JOIN_URL, ETCD_DISCOVERY and the
 * packaged unit's settings. An empty QUORATE_JOIN_URL switches the last source off.
 * @returns text for `readJoinUrl`, which may be damaged or name an open token.
 * @throws RefusedError bad_secret if `--secret-file` is unreadable or holds no join URL.
 */
export function findJoinUrl(
  flags: JoinUrlFlags,
  environment: Environment = process.env,
  unitFile = MEMBER_ENV_FILE,
): string | undefined {
  return findGiven(flags, environment) ?? findInUnit(readUnit(environment, unitFile));
}

/**
 * Returns QUORATE_PREVIOUS_JOIN_URL. The packaged unit's value only applies together with the unit's own join URL.
 * @param joinUrl The join URL in use. By default, the one that a command without flags finds.
 */
export function findPreviousJoinUrl(
  environment: Environment = process.env,
  joinUrl = findGiven({}, environment),
  unitFile = MEMBER_ENV_FILE,
): string | undefined {
  const given = environment[PREVIOUS_JOIN_URL_VARIABLE];
  if (given !== undefined) return given || undefined;
  const unit = readUnit(environment, unitFile);
  const previous = unit[PREVIOUS_JOIN_URL_VARIABLE];
  return previous && (joinUrl === undefined || joinUrl === findInUnit(unit)) ? previous : undefined;
}

function findGiven({ joinUrl, secretFile }: JoinUrlFlags, environment: Environment): string | undefined {
  if (joinUrl) return joinUrl;
  if (!secretFile) return environment[JOIN_URL_VARIABLE] || environment["ETCD_DISCOVERY"] || undefined;
  const text = readSecretFile(secretFile);
  // Validate the text here. The wrong file may hold some other secret, which a caller would quote in its error about an
  // invalid discovery URL.
  requireJoinUrl(text);
  return text;
}

function findInUnit(unit: Environment): string | undefined {
  return findGiven({ secretFile: unit["QUORATE_SECRET_FILE"] }, unit);
}

function readUnit(environment: Environment, unitFile: string): Environment {
  if (environment[JOIN_URL_VARIABLE] === "") return {};
  try {
    const text = readFileSync(unitFile, "utf8");
    const unit = readVariables(text, true);
    // systemd ignores lines with `export`, so they only count if the member must have been started by a shell.
    const hasJoinUrl = unit[JOIN_URL_VARIABLE] || unit["QUORATE_SECRET_FILE"] || unit["ETCD_DISCOVERY"];
    return hasJoinUrl ? unit : readVariables(text, false);
  } catch {
    // Most machines have no such file, and on the others only root may read it.
    return {};
  }
}

function readVariables(text: string, isReadByUnit: boolean): Environment {
  const variables = parseEnvironmentFile(text, isReadByUnit).filter((entry) => entry.type === "variable");
  return Object.fromEntries(variables.map(({ name, value }) => [name, value]));
}
