/** The status of one secret that a machine or a command holds. Pure. */
import { abbreviateToken, type Report } from "#wire/signed/messages.ts";

export const BOTH_JOIN_URLS =
  "the new join URL in QUORATE_JOIN_URL and the old one in QUORATE_PREVIOUS_JOIN_URL";

export interface SecretStatus {
  /**
   * The token, shortened by `abbreviateToken`, so that a holder of the old secret does not learn the URL of the new
   * token's page.
   */
  readonly id: string;
  /** The ID of the secret that this one was made to replace. */
  readonly succeeds?: string | undefined;
  /** Whether the cluster has reported a backup that is encrypted with this secret. */
  readonly hasBackup: boolean;
}

export function describeSecret(
  token: string,
  report: Pick<Report, "succeeds" | "lastBackup"> | undefined,
): SecretStatus {
  return {
    id: abbreviateToken(token),
    succeeds: report?.succeeds,
    hasBackup: report?.lastBackup !== undefined,
  };
}
