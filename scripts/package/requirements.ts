/** The oldest system libraries with which a tree runs. They depend on where its Node was compiled. */
import { spawnSync } from "node:child_process";
import { must } from "#lib/assert.ts";
import { ARCHITECTURE, runLdd } from "./files.ts";
import { listBinaries, type Tree } from "./tree.ts";

const GCC_PACKAGES = ["libstdc++6", "libgcc-s1", "libatomic1"];
/** A binary with packed relocations asks for this instead of a number. */
const GLIBC_ALIASES: Readonly<Record<string, string>> = { GLIBC_ABI_DT_RELR: "GLIBC_2.36" };

/** Returns the versions of symbols, such as `GLIBCXX_3.4.29`, that the tree's binaries ask of the system. */
export function listSymbolVersions(tree: Tree): string[] {
  // ldd has a section for the binary, and one for each of its libraries. Those of a test build may be in the tree.
  const sections = runLdd("--verbose", ...listBinaries(tree)).split(/^\t(?=\/.*:$)/m);
  return sections
    .filter((section) => section.startsWith(tree.folder))
    .flatMap((section) => [...section.matchAll(/^\t\t\S+ \((\S+)\) => (.+)/gm)])
    .flatMap(([, version = "", library = ""]) => (library.startsWith(tree.folder) ? [] : version));
}

export function findRequiredGlibc(symbolVersions: readonly string[]): string {
  const numbers = symbolVersions.flatMap(
    (each) => /^GLIBC_(\d.*)/.exec(GLIBC_ALIASES[each] ?? each)?.[1] ?? [],
  );
  return must(findNewest(numbers), () => "no binary of the package uses glibc");
}

/** Returns the libraries for the field Depends. dpkg-shlibdeps does the same, but most machines lack it. */
export function listDebianLibraries(symbolVersions: readonly string[]): string[] {
  const gcc = GCC_PACKAGES.map((name) => {
    // For each symbol, this file has the first version of the package that provides it. It is empty if the build
    // machine lacks the package, which its Node then cannot need.
    const query = ["--control-show", `${name}:${ARCHITECTURE}`, "symbols"];
    const symbols = spawnSync("dpkg-query", query, { encoding: "utf8", maxBuffer: Infinity }).stdout;
    const findFirst = (each: string): string | undefined =>
      new RegExp(`^ ${RegExp.escape(`${each}@${each}`)} (\\S+)`, "m").exec(symbols)?.[1];
    const version = findNewest(symbolVersions.flatMap((each) => findFirst(each) ?? []));
    return version === undefined ? name : `${name} (>= ${version})`;
  });
  return [`libc6 (>= ${findRequiredGlibc(symbolVersions)})`, ...gcc];
}

function findNewest(versions: readonly string[]): string | undefined {
  return versions.toSorted(new Intl.Collator("en", { numeric: true }).compare).at(-1);
}
