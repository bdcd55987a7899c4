/** Turns the service's answer into messages that the token's own key has signed. */
import { RefusedError } from "#lib/errors.ts";
import type { JsonObject } from "#lib/json-object.ts";
import {
  type Descriptor,
  type Envelope,
  type Message,
  type MessageOf,
  type Purpose,
  RECOVERY_MESSAGES_MAX,
  type Report,
  type SignedRegistration,
} from "#wire/signed/messages.ts";
import { verifyMessage } from "#wire/signed/verify-message.ts";

/** Each message is authentic. The service may still have chosen old ones, repeated some or left some out. */
export interface VerifiedState {
  readonly descriptor: Verified<Descriptor> | undefined;
  readonly registrations: readonly SignedRegistration[];
  readonly report: Verified<Report> | undefined;
  /** Absent unless `quorate recover` has run lately. */
  readonly recovery?: readonly Message[];
  /** The service's wish for a fresh report, which nobody has signed. */
  readonly isReportDue?: boolean;
}

/** The envelope lets a machine store the message, or send it again. */
export type Verified<M> = M & { readonly envelope: Envelope };

/** @throws RefusedError bad_signature, value_malformed */
export function verifyState(
  token: string,
  { descriptor: first, registrations, report, recovery, reportDue }: JsonObject,
): VerifiedState {
  const descriptor = first === undefined ? undefined : verifyAs("descriptor", token, first);
  // The limit keeps a service from making this machine check signatures without end.
  const founders: readonly unknown[] = Array.isArray(registrations)
    ? registrations.slice(0, descriptor?.size ?? 0)
    : [];
  return {
    descriptor,
    registrations: founders.map((each) => verifyAs("registration", token, each)),
    report: report === undefined ? undefined : verifyAs("report", token, report),
    ...(Array.isArray(recovery) && {
      recovery: recovery.slice(0, RECOVERY_MESSAGES_MAX).map((each) => verifyMessage(token, each).message),
    }),
    ...(reportDue === true && { isReportDue: true }),
  };
}

/** @throws RefusedError bad_signature, value_malformed */
export function verifyAs<P extends Purpose>(
  purpose: P,
  token: string,
  value: unknown,
): Verified<MessageOf<P>> {
  const { message, envelope } = verifyMessage(token, value);
  if (message.purpose === purpose) return { ...(message as MessageOf<P>), envelope };
  throw new RefusedError(
    "bad_signature",
    `the message is a ${message.purpose}, but was sent as a ${purpose}`,
  );
}
