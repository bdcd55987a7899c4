/** The operator's changes to a signed token. Each can throw the errors of `SignedToken`, including `wrong_clock`. */

import type { SignedTokenSettings } from "#discovery-api/signed/messages.ts";
import { RefusedError } from "#lib/errors.ts";
import { buildNextReport, countReportedVoters, type ReportContent } from "./next-report.ts";
import { readIfKnown, repeatIfStale, type SignedToken } from "./signed-token.ts";

type ManagedToken = Pick<SignedToken, "read" | "post" | "checkClock">;

/** The default founding window of a new token. */
export const FOUNDING_WINDOW_MS = 24 * 3_600_000;

export const OPEN_TOKEN_SIZE =
  "an open token keeps its size; get a join URL for the running cluster with `quorate adopt --endpoints URL`, and resize that";

/**
 * Creates a signed token, by signing a descriptor that lets machines found the cluster for `windowMs`. It reads the
 * token first only to learn the service's time.
 */
export async function createSignedToken(
  token: ManagedToken,
  settings: SignedTokenSettings,
  windowMs: number,
): Promise<void> {
  await readIfKnown(token);
  token.checkClock();
  const time = Date.now();
  await token.post({ purpose: "descriptor", ...settings, time, foundUntil: time + windowMs });
}

/**
 * Signs the last report again with another size.
 * @param mayShrink Whether the caller removes the surplus members afterwards.
 * @throws RefusedError incomplete before the first report, or size_out_of_range.
 */
export function resizeToken(token: ManagedToken, size: number, mayShrink = false): Promise<ReportContent> {
  return repeatIfStale(async () => {
    const { report } = await token.read();
    token.checkClock();
    if (report === undefined)
      throw new RefusedError("incomplete", "the token's cluster has not reported yet", {
        advice: "start its founders first, or create a token of another size",
      });
    if (size < countReportedVoters(report) && !mayShrink)
      throw new RefusedError(
        "size_out_of_range",
        `the cluster has ${countReportedVoters(report)} voting members, so its size cannot be ${size}`,
        { advice: "shrink it with `quorate resize`" },
      );
    const time = Date.now();
    const resizedAt = Math.max(time, (report.resizedAt ?? 0) + 1);
    const next = { ...buildNextReport(report, undefined, report), size, resizedAt };
    await token.post({ ...next, time });
    return next;
  });
}

/**
 * Deletes a signed token. It reads the token first, to compare this machine's clock with the service's.
 * @throws the errors of `SignedToken`.
 */
export async function deleteSignedToken(token: ManagedToken): Promise<void> {
  await token.read();
  token.checkClock();
  await token.post({ purpose: "deletion", time: Date.now() });
}
