/** The ways to give a secret. Variables and files keep it off the command line, which other users can read. Pure. */
import { UsageError } from "#lib/errors.ts";
import { type Flag, text, withoutVariable } from "#lib/flags/flags.ts";
import { hasJoinSecret } from "#lib/hide-secrets.ts";

export const JOIN_URL_VARIABLE = "QUORATE_JOIN_URL";
/** Set while a cluster's secret is being replaced. */
export const PREVIOUS_JOIN_URL_VARIABLE = "QUORATE_PREVIOUS_JOIN_URL";
/** Encrypts the backups of a discovery service's registry. */
export const SECRET_VARIABLE = "QUORATE_SECRET";
/** The secret of an external account binding at an ACME CA. */
export const EAB_KEY_VARIABLE = "QUORATE_ACME_EAB_HMAC_KEY";

/** The settings of the packaged unit, quorate-member.service. */
export const MEMBER_ENV_FILE = "/etc/quorate/member.env";

/** These variables belong to no flag, and never reach a member. */
export const SECRET_VARIABLES: ReadonlySet<string> = new Set([
  JOIN_URL_VARIABLE,
  PREVIOUS_JOIN_URL_VARIABLE,
  SECRET_VARIABLE,
  EAB_KEY_VARIABLE,
]);

/** `findJoinUrl` reads the file that this flag names. */
export const SECRET_FLAGS = {
  "secret-file": {
    ...text(`file that contains the join URL, as an alternative to ${JOIN_URL_VARIABLE}`, "", "FILE"),
    parse: rejectEmpty,
  },
};

/**
 * Defines `--join-url`. The parser does not read QUORATE_JOIN_URL for it, because that variable ranks below
 * `--secret-file`, and some commands trust it less than a flag.
 */
export function joinUrlFlag(help: string): Flag<string> {
  return withoutVariable({ ...text(help, "", "JOIN_URL"), parse: rejectEmpty });
}

/**
 * Checks the values that were typed for `--discovery` and `--join-url`, in a command that has both flags. An empty
 * value stands for a flag that was not typed.
 * @throws UsageError if both are set, or if one has the other's kind of URL.
 */
export function checkUrlKinds(command: string, discovery: string, joinUrl: string): void {
  if (hasJoinSecret(discovery))
    throw new UsageError("--discovery is for a discovery URL, but this is a join URL", {
      advice: `use \`${command} --join-url JOIN_URL\`, or set ${JOIN_URL_VARIABLE}`,
    });
  if (discovery !== "" && joinUrl !== "")
    throw new UsageError("--discovery and --join-url cannot be used together");
  // Any other text may be a damaged join URL, whose reader says what is wrong with it.
  if (/^https?:\/\/[^@#]*\/[0-9a-f]{32}\/?$/.test(joinUrl))
    throw new UsageError("--join-url is for a join URL, but this is a discovery URL", {
      advice: `use \`${command} --discovery URL\``,
    });
}

/**
 * Rejects an empty value for a flag that selects a cluster. Otherwise, a script that passes an unset variable would
 * silently act on the cluster that the environment names.
 */
export function rejectEmpty(given: string): string {
  if (given === "") throw new Error("it is empty; give it a value, or leave the flag out");
  return given;
}
