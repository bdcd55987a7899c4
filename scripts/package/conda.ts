/** Reads a conda prefix's records of its packages. A file is named by its path below the prefix. */
import { globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

interface CondaRecord {
  readonly name: string;
  readonly version: string;
  readonly license: string;
  readonly files: readonly string[];
  readonly extracted_package_dir: string;
}

export function isFromConda(prefix: string, file: string): boolean {
  return findOwners(prefix, [file]).length > 0;
}

/**
 * Returns the licences of the packages that have installed these files. micromamba leaves the texts in its cache. If that
 * has been cleaned, the result only names the licences.
 */
export function readCondaLicenses(prefix: string, files: readonly string[]): string {
  const parts = findOwners(prefix, files).flatMap((record) => {
    const texts = globSync(`${record.extracted_package_dir}/info/licenses/**/*`)
      .filter((file) => statSync(file).isFile())
      .map((file) => readFileSync(file, "utf8"));
    return [`conda package ${record.name} ${record.version}: ${record.license}\n`, ...texts];
  });
  return parts.join("\n");
}

function findOwners(prefix: string, files: readonly string[]): CondaRecord[] {
  return globSync("conda-meta/*.json", { cwd: prefix })
    .map((path) => JSON.parse(readFileSync(join(prefix, path), "utf8")) as CondaRecord)
    .filter((record) => files.some((file) => record.files.includes(file)));
}
