/** Takes out of answers what two clusters cannot have in common: who they are, terms, and the seconds that leases have left. */
import type { WatchResponse } from "../../../src/wire/proto/gen/rpc.ts";
import { shown } from "./rpcs.ts";
import type { Answer } from "./server.ts";

/** An answer as text that must be equal. */
export function comparable(answer: Answer, rpc: string): string {
  if (answer.type === "refused") return `refused with ${answer.code}: ${answer.text}`;
  return shown(common(answer.message, rpc));
}

/** Undefined: there is none, or it was refused. */
export function revisionOf(answer: Answer): number | undefined {
  if (answer.type === "refused") return undefined;
  return (answer.message as { header?: { revision: number } }).header?.revision;
}

/** What one watch has said, in the order in which it said it, however it was cut into messages. */
export function told(said: readonly WatchResponse[]): string {
  const lines = said.flatMap((response) => {
    const { created, canceled, compactRevision, cancelReason, watchId, events } = response;
    const head =
      created || canceled ? [shown({ created, canceled, compactRevision, cancelReason, watchId })] : [];
    return [...head, ...events.map((event) => shown(event))];
  });
  return lines.join("\n");
}

function common(message: object, rpc: string): unknown {
  const { header, ...rest } = message as { header?: { revision: number } | undefined };
  const kept: Record<string, unknown> = { revision: header?.revision, ...rest };
  switch (rpc) {
    case "leaseTimeToLive": {
      // Its keys have no order.
      const { ttl, keys } = kept as { ttl: number; keys: readonly Uint8Array[] };
      return {
        ...kept,
        ttl: Math.sign(ttl),
        keys: keys.map((key) => Buffer.from(key).toString("latin1")).toSorted(),
      };
    }
    case "leaseLeases": {
      const { leases } = kept as { leases: readonly { id: bigint }[] };
      return { ...kept, leases: leases.map(({ id }) => String(id)).toSorted() };
    }
    case "memberList": {
      const { members } = kept as { members: readonly { name: string; isLearner: boolean }[] };
      return members.map(({ name, isLearner }) => ({ name, isLearner }));
    }
    default:
      return kept;
  }
}
