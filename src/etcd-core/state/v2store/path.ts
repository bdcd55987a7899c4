/** Paths of the v2 store, cleaned as Go's `path` package cleans them. Pure. */

/** Matches anything that `path.Clean` would change: a repeated or final slash, `.` or `..`. */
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

/** Returns the last path component, which is empty for `/`. */
export function getBaseName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/**
 * Compares strings by their UTF-8 bytes, as Go does. UTF-16 order differs above U+D7FF.
 * @param from The length of a known common prefix.
 */
export function compareAsBytes(a: string, b: string, from = 0): number {
  const shared = Math.min(a.length, b.length);
  for (let at = from; at < shared; at += 1) {
    const x = a.charCodeAt(at);
    const y = b.charCodeAt(at);
    if (x !== y) return getByteRank(x) - getByteRank(y);
  }
  return a.length - b.length;
}

/** Surrogates encode the highest code points, so they rank above all other units. */
function getByteRank(unit: number): number {
  if (unit < 0xd800) return unit;
  return unit >= 0xe000 ? unit - 0x800 : unit + 0x2000;
}
