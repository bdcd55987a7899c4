/** Builds the `X-Quorate-Warning` header, which is meant for people. etcd ignores it. */

/** Longer lists are cut: some clients reject headers of several KB. */
const WARNING_LENGTH_MAX = 2000;

/** Returns no header if there are no warnings. Characters outside printable ASCII are escaped as `\uXXXX`. */
export function buildWarningHeader(warnings: readonly string[]): Readonly<Record<string, string>> {
  if (warnings.length === 0) return {};
  const text = warnings
    .join("; ")
    .slice(0, WARNING_LENGTH_MAX)
    .replaceAll(/[^\x20-\x7e]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return { "X-Quorate-Warning": text.slice(0, WARNING_LENGTH_MAX) };
}
