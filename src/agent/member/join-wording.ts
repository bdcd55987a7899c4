/** Rewords the log of `quorate join` for a terminal. etcd's own lines never pass through quorate. */
import { MSG } from "#lib/log/log-messages.ts";
import { textOf, type Wording } from "#lib/log/pretty-line.ts";
import { nodeWording } from "#node/node-wording.ts";

export function joinWording(): Wording {
  const others = nodeWording();
  let lastReason: unknown;
  return (msg, fields, source) => {
    if (msg === MSG.etcdStarting || msg === MSG.etcdRestarting)
      return { text: `${msg}; its own log follows`, fields: { ...fields, "initial-cluster": undefined } };
    if (msg !== MSG.waitingToJoin) return others(msg, fields, source);
    const { reason, remaining, waited } = fields;
    const isRepeated = reason === lastReason && remaining !== undefined;
    lastReason = reason;
    return isRepeated
      ? { text: `replacing the silent member in ${textOf(remaining)}` }
      : { text: `${msg}: ${textOf(reason)}`, fields: { remaining, waited } };
  };
}
