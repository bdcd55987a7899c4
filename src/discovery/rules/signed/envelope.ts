/** A signed message as a token stores it. Pure. */
import * as v from "valibot";
import type { Envelope, Purpose, SignedMessage } from "#discovery-api/signed/messages.ts";
import { parseMessage } from "#discovery-api/signed/parse-message.ts";

const parsed = new WeakMap<Envelope, SignedMessage>();

/** Parses a stored envelope, once. */
export function readAnyMessage(envelope: Envelope): SignedMessage {
  const message = parsed.get(envelope) ?? parseMessage(envelope.message);
  parsed.set(envelope, message);
  return message;
}

/** Accepts an envelope whose message can be parsed, so that no rule meets a damaged one. */
export function defineEnvelope(purpose: Purpose) {
  const hasPurpose = (envelope: Envelope): boolean => {
    try {
      return readAnyMessage(envelope).purpose === purpose;
    } catch {
      return false;
    }
  };
  return v.pipe(
    v.object({ key: v.string(), message: v.string(), signature: v.string() }),
    v.check(hasPurpose),
  );
}
