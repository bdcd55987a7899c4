/** Rewords the log of `quorate join` for a terminal. The member's own lines stay as they are. */
import { MSG } from "#lib/log/log-messages.ts";
import { formatFieldValue, type Wording } from "#lib/log/pretty-line.ts";
import { createNodeWording } from "#node/node-wording.ts";

export function createJoinWording(): Wording {
  const others = createNodeWording();
  let lastReason: unknown;
  return (msg, fields, source) => {
    if (msg === MSG.etcdStarting || msg === MSG.etcdRestarting)
      return { text: `${msg}; its own log follows`, fields: { ...fields, "initial-cluster": undefined } };
    if (msg !== MSG.waitingToJoin) return others(msg, fields, source);
    const { reason, remaining, waited } = fields;
    const isRepeated = reason === lastReason && remaining !== undefined;
    lastReason = reason;
    return isRepeated
      ? { text: `replacing the silent member in ${formatFieldValue(remaining)}` }
      : { text: `${msg}: ${formatFieldValue(reason)}`, fields: { remaining, waited } };
  };
}
