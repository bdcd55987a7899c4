/** What `quorate doctor` has to say. Pure. */

export interface Finding {
  /** Stable, for scripts: `token_incomplete`. */
  readonly code: string;
  /** `warning`: it works, and is unwise. */
  readonly severity: "error" | "warning";
  /** A sentence without its period. */
  readonly what: string;
  /** What to do; a sentence without its period. */
  readonly fix: string;
}

/** One thing that was looked at. */
export interface Section {
  readonly name: "flags" | "token" | "dns" | "peers" | "health" | "disk";
  /** What was seen, for the person to compare with what should be. */
  readonly seen: string;
  readonly findings: readonly Finding[];
}

export const error = (code: string, what: string, fix: string): Finding => ({
  code,
  severity: "error",
  what,
  fix,
});

export const warning = (code: string, what: string, fix: string): Finding => ({
  code,
  severity: "warning",
  what,
  fix,
});

/** `1 member`, `3 members` */
export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`;

/** @returns nothing for a good size. */
export function judgeSize(size: number): readonly Finding[] {
  if (size < 2 || size % 2 === 1) return [];
  const failures = size / 2 - 1;
  return [
    warning(
      "even_size",
      `${counted(size, "member")} survive the loss of ${failures === 0 ? "none" : failures}, as ${size - 1} would`,
      `take ${counted(size - 1, "member")} or ${size + 1}`,
    ),
  ];
}
