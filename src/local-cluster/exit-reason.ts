/** Extracts the lines from a process's log that explain why it exited, or what it is waiting for. Pure. */
import { hideSecrets } from "#lib/hide-secrets.ts";
import { parseJsonObject } from "#lib/json-object.ts";

const LINES = 3;
const COLUMNS = 300;
const SEVERE_LEVELS: ReadonlySet<string> = new Set(["warn", "error", "panic", "fatal"]);

/** Matches the line that precedes a stack trace in Node or Go. */
const CRASH = /^(?:\w*Error\b|panic:|fatal error:)/;

/**
 * Returns the crash message, or else the last warnings and errors.
 * @param log Plain text, or JSON lines from quorate or etcd. JSON lines below the warning level are ignored.
 */
export function extractExitReason(log: string): readonly string[] {
  const all = log.split("\n").filter((line) => line.trim() !== "");
  const help = all.findIndex((line) => line.startsWith("Usage:"));
  const lines = help > 0 ? all.slice(0, help) : all;
  const crash = lines.findLast((line) => CRASH.test(line));
  const severe = crash === undefined ? lines.flatMap(extractSevereMessage).slice(-LINES) : [crash];
  return severe.map(toExcerpt);
}

/**
 * Says how a running process's log ends. It also quotes the last warning, because the line that explains a delay is
 * often followed by routine ones.
 */
export function describeLogEnd(log: string): string {
  const last = log.split("\n").findLast((line) => line.trim() !== "");
  if (last === undefined) return "has logged nothing";
  const { msg = last, error, reason = error } = parseJsonObject(last) ?? {};
  const text = toExcerpt(typeof reason === "string" ? `${String(msg)}: ${reason}` : String(msg));
  const warning = extractExitReason(log).at(-1);
  const earlier = warning === undefined || text.startsWith(warning) ? "" : ` (last warning: ${warning})`;
  return `last logged: ${text}${earlier}`;
}

/** Hides secrets first, because a secret that has been cut off can no longer be recognized. */
function toExcerpt(line: string): string {
  return hideSecrets(line).slice(0, COLUMNS);
}

function extractSevereMessage(line: string): readonly string[] {
  const { level, msg, error } = parseJsonObject(line) ?? { level: "fatal", msg: line };
  if (typeof level !== "string" || !SEVERE_LEVELS.has(level)) return [];
  return [typeof error === "string" ? `${String(msg)}: ${error}` : String(msg)];
}
