/** Random client calls of every kind, on few keys so that they conflict. Pure. */
import type { Random } from "#test/support/random.ts";
import type { Call, TxnOp } from "./keyspace.ts";

/** Two prefixes, so that a watch can cover a part of the keys. */
export const FOLDERS: readonly string[] = ["f/", "g/"];
const NAMES = ["a", "b", "c", "d"];

export const getRangeEnd = (folder: string): string => folder.replace("/", "0");

/**
 * Draws a random call.
 * @param seen The last revision that the client saw for each key.
 * @param value A unique value.
 */
export function drawCall(
  random: Pick<Random, "below">,
  seen: ReadonlyMap<string, number>,
  value: string,
): Call {
  const pick = (list: readonly string[]): string => list[random.below(list.length)] ?? "";
  const folder = pick(FOLDERS);
  const key = `${folder}${pick(NAMES)}`;
  const all: TxnOp = { type: "range", key: folder, end: getRangeEnd(folder) };
  const one: TxnOp = { type: "range", key, end: undefined };
  const put: TxnOp = { type: "put", key, value };
  const alone = (op: TxnOp): Call => ({ conditions: [], success: [op], failure: [] });
  const kind = random.below(20);
  if (kind < 4) return alone(one);
  if (kind < 7) return alone(all);
  if (kind < 11) return alone(put);
  if (kind < 12) return alone({ type: "delete", key, end: undefined });
  if (kind < 13) return alone({ ...all, type: "delete" });
  if (kind < 14) return { conditions: [], success: [one, all], failure: [] };
  const other: TxnOp = { type: "put", key: `${pick(FOLDERS)}${pick(NAMES)}2`, value: `${value}b` };
  const conditions = [{ key, modRevision: seen.get(key) ?? 0 }];
  return { conditions, success: kind < 17 ? [put] : [put, other, all], failure: [one] };
}

/** Whether both branches are read-only. */
export function isRead({ success, failure }: Call): boolean {
  return [...success, ...failure].every(({ type }) => type === "range");
}
