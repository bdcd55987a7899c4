/**
 * Loads code on demand, although an upgrade may have replaced or removed its files by then. The build collects that
 * code in one file, which is read now and parsed only when it is needed. Unbuilt sources load from disk.
 */
import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";

const FOLDER = new URL(".", import.meta.url).href;
const LATE_CHUNKS = import.meta.url.endsWith(".js")
  ? readFileSync(new URL("late-chunks.json", FOLDER))
  : undefined;

/**
 * Imports a module on demand.
 * @param load An arrow function that does nothing but import the module. The build looks for exactly that form.
 */
export async function loadLate<T>(load: () => Promise<T>): Promise<T> {
  if (LATE_CHUNKS === undefined) return load();
  const chunks = JSON.parse(LATE_CHUNKS.toString()) as Readonly<Record<string, string>>;
  const hooks = registerHooks({
    // Node would check that the file exists, even for a module that it has already loaded.
    resolve: (specifier, context, next) =>
      specifier.startsWith("./") && context.parentURL?.startsWith(FOLDER) === true
        ? { url: new URL(specifier, FOLDER).href, shortCircuit: true }
        : next(specifier, context),
    load: (url, context, next) => {
      const source = chunks[url.replace(FOLDER, "")];
      return source === undefined ? next(url, context) : { source, format: "module", shortCircuit: true };
    },
  });
  try {
    return await load();
  } finally {
    hooks.deregister();
  }
}
