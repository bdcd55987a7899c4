/** Sorts members in the order that people expect, with `infra2` before `infra10`. Pure. */

/** Enough digits for the length of any number in a name. */
const LENGTH_DIGITS = 5;

/**
 * Sorts by name, ignoring case, and puts unnamed members last. It avoids `Intl.Collator`, because loading the locale
 * data would block the event loop.
 */
export function sortByName<T extends { readonly name: string }>(members: readonly T[]): T[] {
  return members
    .map((member) => ({ member, key: toSortKey(member.name) }))
    .toSorted((a, b) => Number(a.key > b.key) - Number(a.key < b.key))
    .map(({ member }) => member);
}

/** Puts each number's length in front of it, so that a longer number sorts later. */
function toSortKey(name: string): string {
  if (name === "") return "\uffff";
  return name
    .toLowerCase()
    .replaceAll(
      /0*(\d+)/g,
      (_match, digits: string) => String(digits.length).padStart(LENGTH_DIGITS, "0") + digits,
    );
}
