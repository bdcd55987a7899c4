/** Deletes the token whose secret has been replaced, and moves its domain to the new token. */
import { deleteSignedToken } from "#client/signed/manage-token.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { hasCode } from "#lib/errors.ts";
import type { Reporter } from "./report-cluster.ts";

/**
 * Deletes the previous token, and returns the domain if there is one. It is safe to repeat.
 * @throws the errors of `SignedToken`.
 */
export async function deletePredecessor(
  token: Reporter["token"],
  previous: Reporter["token"],
): Promise<string | undefined> {
  const { report } = await token.read();
  const claimDomain = async (): Promise<void> => {
    if (report?.domain === undefined) return;
    const { size, label, domain, clientPort, srvName } = report;
    await token.post({
      purpose: "descriptor",
      size,
      label,
      domain,
      clientPort,
      srvName,
      time: Date.now(),
      foundUntil: 0,
    });
  };
  // This first claim fails while the old token owns the domain. Its purpose is to detect a missing access key before
  // the deletion leaves the domain without records.
  await claimDomain().catch(ignoreCodes("refused_by_service"));
  await deleteSignedToken(previous).catch(ignoreCodes("token_unknown", "token_deleted"));
  await claimDomain();
  return report?.domain;
}

function ignoreCodes(...codes: readonly ErrorCode[]): (error: unknown) => void {
  return (error) => {
    if (!codes.some((code) => hasCode(error, code))) throw error;
  };
}
