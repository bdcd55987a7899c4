/** Formats WAL records for `quorate ctl wal dump`. Pure. */

import { formatId } from "#etcd-api/proto/member-id.ts";
import { decodeMetadata } from "#etcd-api/proto/metadata.ts";
import { decodePayload } from "#etcd-api/proto/payload.ts";
import type { Request } from "#etcd-api/proto/request.ts";
import { toPaddedHex } from "#lib/bytes/padded-hex.ts";
import { utf8Decode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { decodeEntry } from "#raft/codecs/raftpb.ts";
import { decodeHardState } from "#raft/codecs/state-codec.ts";
import { type ConfChange, describeConfig } from "#raft/conf.ts";
import { decodeConfChangeEntry } from "#raft/conf-entry.ts";
import { type Entry, EntryType } from "#raft/message.ts";
import { decodeMark, RecordType, type WalRecord } from "./record.ts";

export const ENTRY_KINDS = ["conf", "empty", "v2", "v3", "unreadable"] as const;
export type EntryKind = (typeof ENTRY_KINDS)[number];

export interface DescribedEntry {
  readonly kind: EntryKind;
  readonly entry: Entry;
  readonly text: string;
}

/** Formats a record as one line. @throws RefusedError if the record is malformed. */
export function describeRecord({ type, crc, data }: WalRecord): string {
  switch (type) {
    case RecordType.metadata: {
      const { nodeId, clusterId } = decodeMetadata(data);
      return `metadata  member=${formatId(nodeId)} cluster=${formatId(clusterId)}`;
    }
    case RecordType.state: {
      const { term, vote, commit } = decodeHardState(data);
      return `state     term=${term} vote=${formatId(vote)} commit=${commit}`;
    }
    case RecordType.snapshot: {
      const { term, index, confState } = decodeMark(data);
      const members = confState === undefined ? "" : ` ${describeConfig(confState)}`;
      return `snapshot  term=${term} index=${index}${members}`;
    }
    case RecordType.crc:
      return `crc       ${toPaddedHex(crc, 8)}`;
    case RecordType.entry:
      return describeEntry(decodeEntry(data), Number.POSITIVE_INFINITY).text;
    default:
      return type satisfies never;
  }
}

/** Formats a log entry as one line. @param valueChars Longer values are truncated. */
export function describeEntry(entry: Entry, valueChars: number): DescribedEntry {
  const { kind, text } = describeData(entry, valueChars);
  return {
    kind,
    entry,
    text: `entry     term=${entry.term} index=${entry.index} ${kind.padEnd(5)} ${text}`.trimEnd(),
  };
}

function describeData(entry: Entry, valueChars: number): { readonly kind: EntryKind; readonly text: string } {
  try {
    const change = entry.type === EntryType.normal ? undefined : decodeConfChangeEntry(entry);
    if (change !== undefined) return { kind: "conf", text: describeChange(change) };
    const payload = decodePayload(entry.data);
    switch (payload.type) {
      case "empty":
        return { kind: "empty", text: "" };
      case "v2":
        return { kind: "v2", text: describeRequest(payload.request, valueChars) };
      case "v3":
        return {
          kind: "v3",
          text: `${payload.name} id=${formatId(payload.id)} (${entry.data.length} bytes)`,
        };
      default:
        return payload satisfies never;
    }
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    return { kind: "unreadable", text: `${error.message} (${entry.data.length} bytes)` };
  }
}

const CHANGES = {
  addNode: "add",
  addLearnerNode: "add learner",
  removeNode: "remove",
  updateNode: "update",
} as const;

function describeChange(change: ConfChange): string {
  const changes = change.version === 1 ? [change] : change.changes;
  const what = changes.map(({ type, nodeId }) => `${CHANGES[type]} ${formatId(nodeId)}`).join(", ");
  const how = change.version === 1 ? "" : ` (${change.transition})`;
  const context = change.context.length === 0 ? "" : ` ${toPrintable(utf8Decode(change.context))}`;
  return `${what === "" ? "leave joint configuration" : what}${how}${context}`;
}

function describeRequest(request: Request, valueChars: number): string {
  const { id, method, path, val, prevValue, prevIndex, prevExist, refresh, expiration, time } = request;
  const quote = (text: string): string =>
    text.length <= valueChars
      ? toPrintable(JSON.stringify(text))
      : `${toPrintable(JSON.stringify(text.slice(0, valueChars)))}… (${text.length} characters)`;
  let text = `${method} ${quote(path)} val=${quote(val)}`;
  if (prevValue !== "") text += ` prevValue=${quote(prevValue)}`;
  if (prevIndex !== 0) text += ` prevIndex=${prevIndex}`;
  if (prevExist !== undefined) text += ` prevExist=${prevExist}`;
  for (const flag of ["dir", "recursive", "sorted", "quorum", "wait", "stream"] as const)
    if (request[flag]) text += ` ${flag}`;
  if (refresh === true) text += " refresh";
  if (expiration !== 0n) text += ` expiration=${formatInstant(expiration)}`;
  if (time !== 0n) text += ` time=${formatInstant(time)}`;
  return `${text} id=${formatId(id)}`;
}

/** Formats a Unix time in seconds, with nine decimal places. */
function formatInstant(nanoseconds: bigint): string {
  const sign = nanoseconds < 0n ? "-" : "";
  const digits = (nanoseconds < 0n ? -nanoseconds : nanoseconds).toString().padStart(10, "0");
  return `${sign}${digits.slice(0, -9)}.${digits.slice(-9)}`;
}
