/** What a program said last, out of its log, in a line or three for a person. Pure. */

const LINES = 3;
const COLUMNS = 300;
const GRAVE: ReadonlySet<string> = new Set(["warn", "error", "panic", "fatal"]);

/** How programs begin to say why they crash, before they say where. */
const CRASH = /^(?:\w*Error\b|panic:|fatal error:)/;

/** @param log JSON lines, as ours and etcd's, of which the grave ones count; or any other text. */
export function exitReason(log: string): readonly string[] {
  const all = log.split("\n").filter((line) => line.trim() !== "");
  const help = all.findIndex((line) => line.startsWith("Usage:"));
  const lines = help > 0 ? all.slice(0, help) : all;
  const crash = lines.findLast((line) => CRASH.test(line));
  const grave = crash === undefined ? lines.flatMap(graveOf).slice(-LINES) : [crash];
  return grave.map((line) => line.slice(0, COLUMNS));
}

function graveOf(line: string): readonly string[] {
  const { level, msg, error } = fieldsOf(line) ?? { level: "fatal", msg: line };
  if (typeof level !== "string" || !GRAVE.has(level)) return [];
  return [typeof error === "string" ? `${String(msg)}: ${error}` : String(msg)];
}

function fieldsOf(line: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const parsed: unknown = JSON.parse(line);
    return typeof parsed === "object" && parsed !== null ? (parsed as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}
