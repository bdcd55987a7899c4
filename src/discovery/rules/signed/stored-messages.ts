/** Reads the messages that a signed token has stored. They were verified when they arrived. Pure. */

import {
  type Announcement,
  type Descriptor,
  type Envelope,
  isLive,
  type MessageByPurpose,
  type Purpose,
  type Report,
} from "#discovery-api/signed/messages.ts";
import { assert } from "#lib/assert.ts";
import type { SignedCluster, TokenCluster } from "../cluster.ts";
import { readAnyMessage } from "./envelope.ts";

/** @throws InvariantError if the stored message has another purpose. */
export function readStoredMessage<P extends Purpose>(purpose: P, envelope: Envelope): MessageByPurpose<P> {
  const message = readAnyMessage(envelope);
  assert(message.purpose === purpose, () => `a ${message.purpose} is stored as a ${purpose}`);
  return message as MessageByPurpose<P>;
}

/** Returns undefined unless the token is signed. */
export function getSignedMessages(cluster: TokenCluster): SignedCluster["signed"] | undefined {
  return cluster.kind === "signed" ? cluster.signed : undefined;
}

/** A signed token's descriptor. Undefined if the token was created by a report. */
export function getStoredDescriptor(cluster: TokenCluster): Descriptor | undefined {
  const envelope = getSignedMessages(cluster)?.descriptor;
  return envelope && readStoredMessage("descriptor", envelope);
}

/** A signed token's last report. Undefined until the cluster has reported. */
export function getStoredReport(cluster: TokenCluster): Report | undefined {
  const envelope = getSignedMessages(cluster)?.report;
  return envelope && readStoredMessage("report", envelope);
}

/** Lists the announcements that are live at `now`, in milliseconds since 1970. Pass 0 to include the expired ones. */
export function listAnnouncements(cluster: TokenCluster, now: number): Announcement[] {
  return (getSignedMessages(cluster)?.announcements ?? [])
    .map((each) => readStoredMessage("announcement", each))
    .filter((each) => isLive(each, now));
}
