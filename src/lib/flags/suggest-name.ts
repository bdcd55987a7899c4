/** Suggests a correction for a misspelt name. Pure. */
import leven from "leven";

/** Returns the advice `did you mean --max-size?` if a known name is at most two edits away. */
export function suggestName(prefix: string, name: string, known: Iterable<string>): string | undefined {
  let best = "";
  // A name of one or two letters may differ by only one edit, because two edits would turn it into any other such name.
  let bestDistance = Math.min(3, Math.max(2, name.length));
  for (const candidate of known) {
    const distance = leven(name, candidate);
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best === "" ? undefined : `did you mean ${prefix}${best}?`;
}

/** Like `suggestName`, but it prefers the known names whose first words are `name`, as `--max-size` for `--max`. */
export function suggestFullName(prefix: string, name: string, known: readonly string[]): string | undefined {
  const longer = known.filter((each) => each.startsWith(`${name}-`) || each.startsWith(`${name}_`));
  if (longer.length === 0) return suggestName(prefix, name, known);
  return `did you mean ${longer.map((each) => prefix + each).join(" or ")}?`;
}

/** Whether one letter was added, dropped or replaced, or two were swapped. It takes linear time, so clients may choose `a`. */
export function isOneTypoAway(a: string, b: string): boolean {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  const isRestEqual = (skipA: number, skipB: number): boolean => a.slice(at + skipA) === b.slice(at + skipB);
  const isSwapped = a[at] === b[at + 1] && a[at + 1] === b[at] && isRestEqual(2, 2);
  return a !== b && (isRestEqual(1, 0) || isRestEqual(0, 1) || isRestEqual(1, 1) || isSwapped);
}
