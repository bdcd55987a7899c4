/**
 * Domain names as text, without the trailing dot. The root is `""`. Published names contain only letters, digits, `-`
 * and `_`, so they need no escaping. Pure.
 */
import { DOMAIN_LENGTH_MAX } from "../rules/domain-name.ts";

const NAME = /^[A-Za-z0-9_-]{1,63}(?:\.[A-Za-z0-9_-]{1,63})*$/;

/** Returns whether a name can be published. This is less strict than the rule for host names. */
export function isName(text: string): boolean {
  return text.length <= DOMAIN_LENGTH_MAX && NAME.test(text);
}

/** Returns whether `name` is a proper subdomain of `ancestor`. Both must be in lower case. */
export function isBelow(name: string, ancestor: string): boolean {
  return ancestor === "" ? name !== "" : name.endsWith(`.${ancestor}`);
}

/** Returns the label directly below `ancestor`: `c` for the name `a.b.c.d` and its ancestor `d`. */
export function getChildLabel(name: string, ancestor: string): string {
  const left = ancestor === "" ? name : name.slice(0, -ancestor.length - 1);
  return left.slice(left.lastIndexOf(".") + 1);
}

/** Returns `b.c` for `a.b.c`, and `""` for a single label. */
export function getParentDomain(name: string): string {
  const dot = name.indexOf(".");
  return dot === -1 ? "" : name.slice(dot + 1);
}
