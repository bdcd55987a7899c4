/** Rewords the log of `quorate join` for a terminal. etcd's own lines never pass through quorate. */
import type { Wording } from "#lib/log/pretty-line.ts";
import { nodeWording } from "#node/node-wording.ts";

export function joinWording(): Wording {
  const others = nodeWording();
  return (msg, fields, source) =>
    msg.startsWith("starting etcd")
      ? { text: `${msg}; its own log follows`, fields: { ...fields, "initial-cluster": undefined } }
      : others(msg, fields, source);
}
