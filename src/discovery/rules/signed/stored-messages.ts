/** Reads the messages that a signed token has stored. They were verified when they arrived. Pure. */
import { assert } from "#lib/assert.ts";
import {
  type Announcement,
  type Descriptor,
  type Envelope,
  isLive,
  type Message,
  type MessageOf,
  type Purpose,
  type Report,
} from "#wire/signed/messages.ts";
import { parseMessage } from "#wire/signed/parse-message.ts";
import type { Cluster } from "../cluster.ts";

const parsed = new WeakMap<Envelope, Message>();

/** Parses a stored envelope, once. Throws if the store has damaged it. */
export function anyMessageIn(envelope: Envelope): Message {
  const message = parsed.get(envelope) ?? parseMessage(envelope.message);
  parsed.set(envelope, message);
  return message;
}

/** @throws InvariantError if the stored message has another purpose. */
export function messageIn<P extends Purpose>(purpose: P, envelope: Envelope): MessageOf<P> {
  const message = anyMessageIn(envelope);
  assert(message.purpose === purpose, () => `a ${message.purpose} is stored as a ${purpose}`);
  return message as MessageOf<P>;
}

/** The token's descriptor. Undefined for an open token, and for a token that was created by a report. */
export function descriptorOf({ signed }: Pick<Cluster, "signed">): Descriptor | undefined {
  return signed?.descriptor && messageIn("descriptor", signed.descriptor);
}

/** The last report. Undefined for an open token, and until the cluster has reported. */
export function reportOf({ signed }: Cluster): Report | undefined {
  return signed?.report && messageIn("report", signed.report);
}

/** Lists the announcements that are live at `now`, in milliseconds since 1970. Pass 0 to include the expired ones. */
export function listAnnouncements({ signed }: Cluster, now: number): Announcement[] {
  return (signed?.announcements ?? [])
    .map((each) => messageIn("announcement", each))
    .filter((each) => isLive(each, now));
}
