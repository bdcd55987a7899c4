/** Finds the code that `loadLate` (src/lib/load-late.ts) keeps in memory. */
import type { OutputChunk } from "rolldown";

const LATE_IMPORT = /\bloadLate\(\(\) => import\("\.\/(.+?)"\)/g;

/** Returns each chunk that `loadLate` imports, with those of its imports that the caller has not loaded already. */
export function findLateChunks(chunks: readonly OutputChunk[]): OutputChunk[] {
  const withImports = (names: readonly string[]): Set<string> => {
    const found = new Set(names);
    for (const name of found)
      for (const each of chunks.find(({ fileName }) => fileName === name)?.imports ?? []) found.add(each);
    return found;
  };
  return chunks.flatMap((caller) => {
    const loaded = withImports([caller.fileName]);
    const needed = withImports([...caller.code.matchAll(LATE_IMPORT)].map(([, name = ""]) => name));
    return chunks.filter(({ fileName }) => needed.has(fileName) && !loaded.has(fileName));
  });
}
