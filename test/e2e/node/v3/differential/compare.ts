/** Removes the values that differ between any two clusters: IDs, terms and remaining lease times. */
import type { WatchResponse } from "#wire/proto/gen/rpc.ts";
import { formatMessage } from "./rpcs.ts";
import type { RpcReply } from "./server.ts";

/** Formats a reply as text that must be equal for both servers. */
export function toComparable(reply: RpcReply, rpc: string): string {
  if (reply.type === "refused") return `refused with ${reply.code}: ${reply.text}`;
  return formatMessage(normalizeMessage(reply.message, rpc));
}

/** Returns a reply's revision, or undefined for an error or a response without one. */
export function getResponseRevision(reply: RpcReply): number | undefined {
  if (reply.type === "refused") return undefined;
  return (reply.message as { header?: { revision: number } }).header?.revision;
}

/** Formats a watch's events in order, regardless of how they were batched. */
export function formatEvents(responses: readonly WatchResponse[]): string {
  const lines = responses.flatMap((response) => {
    const { created, canceled, compactRevision, cancelReason, watchId, events } = response;
    const head =
      created || canceled
        ? [formatMessage({ created, canceled, compactRevision, cancelReason, watchId })]
        : [];
    return [...head, ...events.map((event) => formatMessage(event))];
  });
  return lines.join("\n");
}

function normalizeMessage(message: object, rpc: string): unknown {
  const { header, ...rest } = message as { header?: { revision: number } | undefined };
  const kept: Record<string, unknown> = { revision: header?.revision, ...rest };
  switch (rpc) {
    case "leaseTimeToLive": {
      // A lease's keys are unordered.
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
