/** Removes the values that differ between any two clusters: IDs, terms and remaining lease times. */

import { toNumber } from "#etcd-api/proto/codec.ts";
import {
  type LeaseLeasesResponse,
  type LeaseTimeToLiveResponse,
  type MemberListResponse,
  type ResponseHeader,
  type WatchResponse,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatMessage, type RpcName } from "./rpcs.ts";
import type { RpcReply } from "./server.ts";

/** Formats a reply as text that must be equal for both servers. */
export function toComparable(reply: RpcReply, rpc: RpcName): string {
  if (reply.type === "refused") return `refused with ${reply.code}: ${reply.text}`;
  return formatMessage(normalizeMessage(reply.message, rpc));
}

/** Returns a reply's revision, or undefined for an error or a response without one. */
export function getResponseRevision(reply: RpcReply): number | undefined {
  if (reply.type === "refused") return undefined;
  const { header } = reply.message as { header?: ResponseHeader };
  return header && toNumber(header.revision);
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

function normalizeMessage(message: object, rpc: RpcName): unknown {
  const { header, ...rest } = message as { header?: ResponseHeader };
  const kept: Record<string, unknown> = { revision: header?.revision, ...rest };
  switch (rpc) {
    case "leaseTimeToLive": {
      // A lease's keys are unordered.
      const { TTL, keys } = message as LeaseTimeToLiveResponse;
      return {
        ...kept,
        TTL: Math.sign(toNumber(TTL)),
        keys: keys.map((key) => Buffer.from(key).toString("latin1")).toSorted(),
      };
    }
    case "leaseLeases": {
      const { leases } = message as LeaseLeasesResponse;
      return { ...kept, leases: leases.map(({ ID }) => String(ID)).toSorted() };
    }
    case "memberList": {
      const { members } = message as MemberListResponse;
      return members.map(({ name, isLearner }) => ({ name, isLearner }));
    }
    default:
      return kept;
  }
}
