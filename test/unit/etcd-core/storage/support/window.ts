/** The data that `window-program` writes. */
import type { Backend } from "#etcd-core/storage/backend.ts";

export const WINDOW = 50;

/**
 * Checks that the backend holds exactly the effects of the entries up to its consistent index. Returns a description of
 * the first difference, if any.
 */
export function findWindowViolation(backend: Backend): string | undefined {
  const { consistentIndex: index } = backend;
  const mains = [...backend.revisions(0)].map(({ main }) => main).join(" ");
  const first = Math.max(2, index - WINDOW + 1);
  const expected = Array.from({ length: Math.max(0, index - first + 1) }, (_, i) => first + i).join(" ");
  if (mains !== expected) return `at entry ${index} there are the revisions ${mains}`;
  const item = backend.get("lease", "\u0001");
  const stored = item === undefined ? undefined : Buffer.from(item).toString();
  return stored === (index === 0 ? undefined : `${index}`)
    ? undefined
    : `at entry ${index} the lease says ${stored}`;
}
