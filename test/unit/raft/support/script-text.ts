/** The text formats of etcd-io/raft's test scripts. */
import { RefusedError } from "#lib/errors.ts";
import { asV2, type ConfChangeSingle, type ConfChangeType, type ConfState } from "#raft/conf.ts";
import { decodeConfChangeEntry } from "#raft/conf-entry.ts";
import { formatMessageType, formatRole, hex } from "#raft/describe.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  type Entry,
  EntryType,
  type HardState,
  type Message,
  NONE,
  type NodeId,
  type Snapshot,
} from "#raft/message.ts";
import type { Ready } from "#raft/ready.ts";

const ENTRY_TYPE_NAMES: Readonly<Record<EntryType, string>> = {
  0: "EntryNormal",
  1: "EntryConfChange",
  2: "EntryConfChangeV2",
};

/** `Term:1 Vote:1 Commit:11`; without the vote if there was none. */
export function describeHardState(state: HardState): string {
  const vote = state.vote === NONE ? "" : ` Vote:${state.vote}`;
  return `Term:${state.term}${vote} Commit:${state.commit}`;
}

/** `Index:11 Term:1 ConfState:Voters:[1 2 3] …`. */
function describeSnapshot({ index, term, confState }: Snapshot): string {
  return `Index:${index} Term:${term} ConfState:${describeConfState(confState)}`;
}

/** `1/11 EntryNormal "data"`: term, index, type, and the data or the changes of the configuration. */
export function describeEntry(entry: Entry): string {
  const content = entry.type === EntryType.normal ? quote(entry.data) : changesText(entry);
  return `${entry.term}/${entry.index} ${ENTRY_TYPE_NAMES[entry.type]}${content === "" ? "" : ` ${content}`}`;
}

/** One line for each entry. */
export function describeEntries(entries: readonly Entry[]): string {
  return entries.map((entry) => `${describeEntry(entry)}\n`).join("");
}

/** `1->2 MsgApp Term:1 Log:1/10 Commit:10 Entries:[1/11 EntryNormal ""]`; several lines where it has parts. */
export function describeMessage(m: Message, indent = ""): string {
  let text =
    `${indent}${targetName(m.from)}->${targetName(m.to)} ${formatMessageType(m.type)} Term:${m.term} ` +
    `Log:${m.logTerm}/${m.index}`;
  if (m.reject) text += ` Rejected (Hint: ${m.rejectHint})`;
  if (m.commit !== 0) text += ` Commit:${m.commit}`;
  if (m.vote !== NONE) text += ` Vote:${m.vote}`;
  const [entry] = m.entries;
  if (m.entries.length > 1) {
    text += ` Entries:[${m.entries.map((each) => `\n${indent}  ${describeEntry(each)}`).join("")}\n${indent}]`;
  } else if (entry !== undefined) {
    text += ` Entries:[${describeEntry(entry)}]`;
  }
  if (m.snapshot !== undefined) text += `\n${indent}  Snapshot: ${describeSnapshot(m.snapshot)}`;
  if (m.responses.length > 0) {
    text += ` Responses:[${m.responses.map((each) => `\n${describeMessage(each, `${indent}  `)}`).join("")}\n${indent}]`;
  }
  return text;
}

function targetName(id: NodeId): string {
  switch (id) {
    case NONE:
      return "None";
    case APPEND_THREAD:
      return "AppendThread";
    case APPLY_THREAD:
      return "ApplyThread";
    default:
      return hex(id);
  }
}

function changesText(entry: Entry): string {
  try {
    const change = decodeConfChangeEntry(entry);
    return change === undefined ? "" : describeChanges(asV2(change).changes);
  } catch (error) {
    if (error instanceof RefusedError) return error.message;
    throw error;
  }
}

const ESCAPES: Readonly<Record<number, string>> = {
  7: "\\a",
  8: "\\b",
  9: "\\t",
  10: "\\n",
  11: "\\v",
  12: "\\f",
  13: "\\r",
  34: '\\"',
  92: "\\\\",
};

/** Quotes bytes like Go's `%q`, but escapes every non-ASCII byte. */
function quote(data: Uint8Array): string {
  let text = '"';
  for (const byte of data) {
    const plain =
      byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, "0")}`;
    text += ESCAPES[byte] ?? plain;
  }
  return `${text}"`;
}

const LETTERS = { addNode: "v", addLearnerNode: "l", removeNode: "r", updateNode: "u" } as const;

/** `v1 l2 r3 u4`: make 1 a voter, 2 a learner, remove 3, update 4. */
export function describeChanges(changes: readonly ConfChangeSingle[]): string {
  return changes.map((change) => `${LETTERS[change.type]}${change.nodeId}`).join(" ");
}

const TYPES = new Map<string, ConfChangeType>([
  ["v", "addNode"],
  ["l", "addLearnerNode"],
  ["r", "removeNode"],
  ["u", "updateNode"],
]);

/**
 * The inverse of `describeChanges`.
 * @throws RefusedError
 */
export function parseChanges(text: string): ConfChangeSingle[] {
  const words = text.split(/\s+/).filter((word) => word !== "");
  return words.map((word) => {
    const type = TYPES.get(word.charAt(0));
    const digits = word.slice(1);
    if (type === undefined || !/^\d+$/.test(digits)) {
      throw new RefusedError(
        "conf_change_refused",
        `"${word}" is no membership change: write v1, l1, r1 or u1`,
      );
    }
    return { type, nodeId: BigInt(digits) };
  });
}

/** `Voters:[1 2] VotersOutgoing:[1] Learners:[] LearnersNext:[] AutoLeave:true`, as a snapshot is shown: ids in decimal. */
export function describeConfState(config: ConfState): string {
  return (
    `Voters:[${config.voters.join(" ")}] VotersOutgoing:[${config.votersOutgoing.join(" ")}] ` +
    `Learners:[${config.learners.join(" ")}] LearnersNext:[${config.learnersNext.join(" ")}] ` +
    `AutoLeave:${config.autoLeave}`
  );
}

/** Formats a `Ready` as etcd's scripts do. */
export function describeReady(ready: Ready): string {
  const { softState, hardState, readStates, entries, snapshot, committed } = ready;
  let text = "";
  if (softState !== undefined) text += `Lead:${softState.leader} State:${formatRole(softState.role)}\n`;
  if (hardState !== undefined) text += `HardState ${describeHardState(hardState)}\n`;
  if (readStates.length > 0) {
    const states = readStates.map(({ index, context }) => `{${index} [${context.join(" ")}]}`);
    text += `ReadStates [${states.join(" ")}]\n`;
  }
  if (entries.length > 0) text += `Entries:\n${describeEntries(entries)}`;
  if (snapshot !== undefined) text += `Snapshot ${describeSnapshot(snapshot)}\n`;
  if (committed.length > 0) text += `CommittedEntries:\n${describeEntries(committed)}`;
  const messages = [...ready.messages, ...ready.messagesAfterSync];
  if (messages.length > 0) text += `Messages:\n${messages.map((m) => `${describeMessage(m)}\n`).join("")}`;
  return text === "" ? "<empty Ready>" : `Ready MustSync=${ready.mustSync}:\n${text}`;
}
