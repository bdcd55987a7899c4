/** The ways to give a secret without putting it on a command line, which other users can read. Pure. */
import { text } from "./flags.ts";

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
 * Rejects an empty value for a flag that selects a cluster. Otherwise, a script that passes an unset variable would
 * silently act on the cluster that the environment names.
 */
export function rejectEmpty(given: string): string {
  if (given === "") throw new Error("it is empty; give it a value, or leave the flag out");
  return given;
}
