/** Verifies that the token's own key has signed each message in the service's response. */

import {
  ANNOUNCEMENTS_MAX,
  type Announcement,
  type Descriptor,
  type Envelope,
  isLive,
  type MessageByPurpose,
  type Purpose,
  type Report,
  type SignedRegistration,
} from "#discovery-api/signed/messages.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { RefusedError } from "#lib/errors.ts";
import type { JsonObject } from "#lib/json-object.ts";

/** Each message is authentic. The service may still have chosen old ones, repeated some or left some out. */
export interface VerifiedState {
  readonly descriptor: Verified<Descriptor> | undefined;
  readonly registrations: readonly SignedRegistration[];
  readonly report: Verified<Report> | undefined;
  /** The announcements that have neither expired nor been withdrawn. */
  readonly announcements?: readonly Announcement[];
  /** Whether the service asks for a fresh report. Unlike the other fields, this is not signed. */
  readonly isReportDue?: boolean;
}

/** The envelope lets a machine store the message, or send it again. */
export type Verified<M> = M & { readonly envelope: Envelope };

/**
 * Verifies every message in the response.
 * @param now The service's clock, in milliseconds since 1970. Without it, no announcement counts as expired.
 * @throws RefusedError bad_signature, value_malformed
 */
export function verifyState(
  token: string,
  { descriptor: first, registrations, report, announcements, reportDue }: JsonObject,
  now = 0,
): VerifiedState {
  const descriptor = first === undefined ? undefined : verifyAs("descriptor", token, first);
  // Without this limit, a service could make this machine check any number of signatures.
  const founders: readonly unknown[] = Array.isArray(registrations)
    ? registrations.slice(0, descriptor?.size ?? 0)
    : [];
  return {
    descriptor,
    registrations: founders.map((each) => verifyAs("registration", token, each)),
    report: report === undefined ? undefined : verifyAs("report", token, report),
    ...(Array.isArray(announcements) && {
      announcements: announcements
        .slice(0, ANNOUNCEMENTS_MAX)
        .map((each) => verifyAs("announcement", token, each))
        .filter((each) => isLive(each, now)),
    }),
    ...(reportDue === true && { isReportDue: true }),
  };
}

/**
 * Verifies a message, and checks that it has the expected purpose.
 * @throws RefusedError bad_signature, value_malformed
 */
export function verifyAs<P extends Purpose>(
  purpose: P,
  token: string,
  value: unknown,
): Verified<MessageByPurpose<P>> {
  const { message, envelope } = verifyMessage(token, value);
  if (message.purpose === purpose) return { ...(message as MessageByPurpose<P>), envelope };
  throw new RefusedError(
    "bad_signature",
    `the message is a ${message.purpose}, but was sent as a ${purpose}`,
  );
}
