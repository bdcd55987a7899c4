/**
 * Parses a v2 store snapshot from etcd 3.4, 3.5 or quorate. Fields may come in any order, and unknown ones are skipped.
 * The history and the statistics are optional, because storage tools omit them. Pure.
 */
import * as v from "valibot";
import { getErrorMessage, RefusedError } from "#lib/errors.ts";
import { parseGoTime } from "#lib/go/json.ts";
import { parseLargeJson } from "#lib/parse-large-json.ts";
import { ACTIONS, type Event, type NodeView } from "./event.ts";
import { EventHistory, HISTORY_CAPACITY, type SavedHistory } from "./event-history.ts";
import { PERMANENT, STORE_VERSION, type StoreState } from "./snapshot-writer.ts";
import { emptyStats, STAT_NAMES } from "./statistics.ts";
import { Children, TreeNode } from "./tree-node.ts";

const INTEGER = v.pipe(v.number(), v.safeInteger("expected a number below 2^53"));
const COUNT = v.optional(INTEGER, 0);
/** Go reads a lone surrogate as U+FFFD. */
const TEXT = v.pipe(
  v.string(),
  v.transform((text) => text.toWellFormed()),
);
const TIME = v.optional(v.pipe(v.string(), v.transform(parseTime)));

/** `Path` follows from the node's position. */
const NODE = v.object({
  CreatedIndex: COUNT,
  ModifiedIndex: COUNT,
  ExpireTime: TIME,
  Value: v.optional(TEXT, ""),
  // `v.record` would drop children with names such as "constructor".
  Children: v.nullish(v.custom<object>((input) => typeof input === "object" && !Array.isArray(input))),
});

/** Events in the history never list child nodes. */
const NODE_VIEW = v.pipe(
  v.object({
    key: v.optional(TEXT, ""),
    value: v.optional(TEXT),
    dir: v.optional(v.boolean(), false),
    expiration: TIME,
    ttl: COUNT,
    modifiedIndex: COUNT,
    createdIndex: COUNT,
  }),
  v.transform(
    (node): NodeView => ({ ...node, value: node.value, expiration: node.expiration, nodes: undefined }),
  ),
);

const EVENT = v.pipe(
  v.object(
    {
      action: v.picklist(ACTIONS, ({ received }) => `${received} is not a valid action`),
      node: NODE_VIEW,
      prevNode: v.nullish(NODE_VIEW),
      refresh: v.optional(v.boolean(), false),
    },
    "an event has no action or no node",
  ),
  v.transform(
    (event): Event => ({
      ...event,
      prevNode: event.prevNode ?? undefined,
      etcdIndex: event.node.modifiedIndex,
    }),
  ),
);

const HISTORY = v.object({
  StartIndex: COUNT,
  LastIndex: COUNT,
  Queue: v.optional(
    v.object({
      Events: v.nullish(v.array(v.nullable(EVENT)), []),
      Size: COUNT,
      Front: COUNT,
      Back: COUNT,
      Capacity: COUNT,
    }),
    {},
  ),
});

const STORE = v.object({
  Root: v.optional(v.unknown()),
  CurrentIndex: v.optional(INTEGER),
  CurrentVersion: v.optional(
    v.literal(
      STORE_VERSION,
      ({ received }) => `its version is ${received}, but only ${STORE_VERSION} is supported`,
    ),
  ),
  WatcherHub: v.nullish(v.object({ EventHistory: v.nullish(HISTORY, {}) }), {}),
  Stats: v.nullish(v.object(v.entriesFromList(STAT_NAMES, COUNT))),
});

/** @throws RefusedError v2_snapshot */
export function readStore(saved: Uint8Array): StoreState {
  try {
    const { Root, CurrentIndex: index, WatcherHub, Stats } = v.parse(STORE, parseLargeJson(saved));
    if (Root === undefined) throw new Error("it has no Root");
    const root = readTree(Root);
    if (root.children === undefined) throw new Error("its Root is a file");
    if (index === undefined) throw new Error("it has no CurrentIndex");
    return { root, index, history: readHistory(WatcherHub.EventHistory), stats: Stats ?? emptyStats() };
  } catch (cause) {
    throw new RefusedError("v2_snapshot", `invalid v2 store snapshot: ${getErrorMessage(cause)}`, { cause });
  }
}

/** Reads the tree without recursion, because a deep path could overflow the call stack. */
function readTree(savedRoot: unknown): TreeNode {
  const directories: { readonly prefix: string; readonly children: Children; readonly saved: object }[] = [];
  const readNode = (path: string, savedNode: unknown): TreeNode => {
    const { Value, Children: saved, CreatedIndex, ModifiedIndex, ExpireTime } = v.parse(NODE, savedNode);
    if (!saved) return new TreeNode(path, Value, undefined, CreatedIndex, ModifiedIndex, ExpireTime);
    const children = new Children();
    directories.push({ prefix: path === "/" ? "/" : `${path}/`, children, saved });
    return new TreeNode(path, "", children, CreatedIndex, ModifiedIndex, ExpireTime);
  };
  const root = readNode("/", savedRoot);
  for (const { prefix, children, saved } of directories) {
    for (const [key, child] of Object.entries(saved)) {
      const name = key.toWellFormed();
      if (child !== null) children.entries.set(name, readNode(prefix + name, child));
    }
  }
  return root;
}

function parseTime(text: string): bigint | undefined {
  if (text === PERMANENT) return undefined;
  const time = parseGoTime(text);
  if (time === undefined) throw new Error(`${JSON.stringify(text)} is not a valid time`);
  return time;
}

function readHistory({ StartIndex, LastIndex, Queue }: v.InferOutput<typeof HISTORY>): SavedHistory {
  const { Size: size, Front: front, Back: back, Capacity: capacity } = Queue;
  const events = Queue.Events.map((event) => event ?? undefined);
  const isCompatible =
    capacity === HISTORY_CAPACITY && events.length === capacity && (front + size) % capacity === back;
  if (isCompatible && size <= capacity)
    return { events, size, front, back, startIndex: StartIndex, lastIndex: LastIndex };
  // The queue has another capacity or inconsistent counters, so rebuild it.
  const rebuilt = new EventHistory();
  for (let skip = 0; skip < Math.min(size, events.length); skip += 1) {
    const event = events[(front + skip) % events.length];
    if (event !== undefined) rebuilt.add(event);
  }
  return rebuilt.save();
}
