/** Reads the messages that a signed token has stored. They were verified when they arrived. Pure. */

import {
  type Announcement,
  type Descriptor,
  type Envelope,
  isLive,
  type MessageByPurpose,
  type Purpose,
  type Report,
  type SignedMessage,
} from "#discovery-api/signed/messages.ts";
import { parseMessage } from "#discovery-api/signed/parse-message.ts";
import { assert } from "#lib/assert.ts";
import type { TokenCluster } from "../cluster.ts";

const parsed = new WeakMap<Envelope, SignedMessage>();

/** Parses a stored envelope, once. Throws if the store has damaged it. */
export function readAnyMessage(envelope: Envelope): SignedMessage {
  const message = parsed.get(envelope) ?? parseMessage(envelope.message);
  parsed.set(envelope, message);
  return message;
}

/** @throws InvariantError if the stored message has another purpose. */
export function readStoredMessage<P extends Purpose>(purpose: P, envelope: Envelope): MessageByPurpose<P> {
  const message = readAnyMessage(envelope);
  assert(message.purpose === purpose, () => `a ${message.purpose} is stored as a ${purpose}`);
  return message as MessageByPurpose<P>;
}

/** The token's descriptor. Undefined for an open token, and for a token that was created by a report. */
export function getStoredDescriptor({ signed }: Pick<TokenCluster, "signed">): Descriptor | undefined {
  return signed?.descriptor && readStoredMessage("descriptor", signed.descriptor);
}

/** The last report. Undefined for an open token, and until the cluster has reported. */
export function getStoredReport({ signed }: TokenCluster): Report | undefined {
  return signed?.report && readStoredMessage("report", signed.report);
}

/** Lists the announcements that are live at `now`, in milliseconds since 1970. Pass 0 to include the expired ones. */
export function listAnnouncements({ signed }: TokenCluster, now: number): Announcement[] {
  return (signed?.announcements ?? [])
    .map((each) => readStoredMessage("announcement", each))
    .filter((each) => isLive(each, now));
}
