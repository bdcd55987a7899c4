/** Paths of the v2 store, cleaned as Go's `path` package cleans them. Pure. */

/** Something that `path.Clean` would change: a repeated or final slash, `.` or `..`. */
const UNCLEAN = /\/(?:\/|\.{1,2}(?:\/|$)|$)/;

/** Go's `path.Clean(path.Join("/", path))`: absolute, without empty parts, `.` and `..`. */
export function cleanPath(path: string): string {
  if (path.charCodeAt(0) === 47 && !UNCLEAN.test(path)) return path;
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return `/${parts.join("/")}`;
}

/** The last part: empty for `/`. */
export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/**
 * The order of Go's strings, which is that of their UTF-8 bytes: not the order of UTF-16 units beyond U+D7FF.
 * @param from Length of what both are known to begin with.
 */
export function compareAsBytes(a: string, b: string, from = 0): number {
  const shared = Math.min(a.length, b.length);
  for (let at = from; at < shared; at += 1) {
    const x = a.charCodeAt(at);
    const y = b.charCodeAt(at);
    if (x !== y) return byteRank(x) - byteRank(y);
  }
  return a.length - b.length;
}

/** Halves of a surrogate pair stand for what is above all single units. */
function byteRank(unit: number): number {
  if (unit < 0xd800) return unit;
  return unit >= 0xe000 ? unit - 0x800 : unit + 0x2000;
}
