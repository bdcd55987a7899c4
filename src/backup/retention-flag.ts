/** The flag that says which backups to keep. Pure. */
import { type Flag, text } from "#lib/flags/flags.ts";

const RULES = ["last", "hourly", "daily", "weekly"] as const;
/** A recovery cannot list more backups than this. */
const KEPT_MAX = 10_000;

/** The number of newest backups to keep, and the numbers of past hours, days and weeks that keep one backup each. */
export type RetentionRules = Readonly<Partial<Record<(typeof RULES)[number], number>>>;

/** A number is short for `{ last: number }`. With "all", nothing is removed. */
export type Retention = RetentionRules | number | "all";

export function retentionFlag(fallback: string): Flag<Retention> {
  const help = "backups to keep: a number, `all`, or any of last=N, hourly=N, daily=N and weekly=N";
  return { ...text(help, fallback, "RULES"), fallback: parseRetention(fallback), parse: parseRetention };
}

function parseRetention(given: string): Retention {
  if (given === "all") return given;
  if (/^\d+$/.test(given)) return checkTotal(Number(given));
  const counts = new Map<string, number>();
  for (const part of given.split(",")) {
    const [, name = "", count] = /^(\w+)=(\d+)$/.exec(part.trim()) ?? [];
    if (!RULES.some((rule) => rule === name))
      throw new Error('expected a number, "all", or rules such as last=24,hourly=24,daily=14,weekly=9');
    if (counts.has(name)) throw new Error(`expected only one number for ${name}`);
    counts.set(name, Number(count));
  }
  checkTotal(counts.values().reduce((sum, count) => sum + count));
  return Object.fromEntries(counts);
}

function checkTotal(total: number): number {
  if (total >= 1 && total <= KEPT_MAX) return total;
  throw new Error(`expected 1 to ${KEPT_MAX} backups in total, or "all" to remove none`);
}
