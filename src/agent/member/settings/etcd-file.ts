/**
 * Reads and changes the settings in etcd's configuration file by their flag names, including those that the file nests
 * in a section.
 */
import { FILE_KEYS } from "#etcd/config/node-file.ts";

/** The top-level keys, in lower case. */
export type EtcdFile = ReadonlyMap<string, unknown>;

export function getFileSetting(file: EtcdFile, name: string): unknown {
  const [outer, inner] = toKeys(name);
  return inner === undefined ? file.get(outer) : toSection(file.get(outer)).get(inner);
}

export function addFileSettings(file: EtcdFile, settings: Readonly<Record<string, unknown>>): EtcdFile {
  const changed = new Map(file);
  for (const [name, value] of Object.entries(settings)) {
    const [outer, inner] = toKeys(name);
    if (inner === undefined) changed.set(outer, value);
    else changed.set(outer, Object.fromEntries([...toSection(changed.get(outer)), [inner, value]]));
  }
  return changed;
}

/** Turns a YAML mapping into a map with lower-case keys, because Go ignores their case. */
export function toSection(value: unknown): EtcdFile {
  return new Map(Object.entries(value ?? {}).map(([key, inner]) => [key.toLowerCase(), inner]));
}

/**
 * Maps a flag name to its key in the file. Only the TLS sections matter here, because the agent removes the discovery
 * section as a whole.
 */
function toKeys(name: string): readonly [outer: string, inner: string | undefined] {
  const [, outer = name, inner] = /^(\w+-transport-security): (.+)/.exec(FILE_KEYS.get(name) ?? "") ?? [];
  return [outer, inner];
}
