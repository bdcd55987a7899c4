/**
 * Domain names as text, without the trailing dot. The root is `""`. Published names contain only letters, digits, `-`
 * and `_`, so they need no escaping.
 */

/** RFC 1035 §2.3.4: 255 octets on the wire, of which one is the root and one each label's length. */
export const NAME_CHARS_MAX = 253;

const NAME = /^[A-Za-z0-9_-]{1,63}(?:\.[A-Za-z0-9_-]{1,63})*$/;
const HOST_LABEL = /^[A-Za-z0-9](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?$/;

/** Returns whether a name can be published. This is less strict than the rule for host names. */
export function isName(text: string): boolean {
  return text.length <= NAME_CHARS_MAX && NAME.test(text);
}

/** Whether this is one label of a host name (RFC 1123 §2.1). */
export function isHostLabel(text: string): boolean {
  return HOST_LABEL.test(text);
}

/** Returns whether `name` is a proper subdomain of `ancestor`. Both must be in lower case. */
export function isBelow(name: string, ancestor: string): boolean {
  return ancestor === "" ? name !== "" : name.endsWith(`.${ancestor}`);
}

/** Returns the label directly below `ancestor`: `c` for the name `a.b.c.d` and its ancestor `d`. */
export function labelAbove(name: string, ancestor: string): string {
  const left = ancestor === "" ? name : name.slice(0, -ancestor.length - 1);
  return left.slice(left.lastIndexOf(".") + 1);
}

/** Returns `b.c` for `a.b.c`, and `""` for a single label. */
export function parentOf(name: string): string {
  const dot = name.indexOf(".");
  return dot === -1 ? "" : name.slice(dot + 1);
}
