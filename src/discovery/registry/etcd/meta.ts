/** The key `meta`, with the values that concern the whole registry. They rarely change. */

import type { KeyspacePair } from "#etcd-api/client/keyspace.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { StoreError } from "../store.ts";
import { BASE_INDEX, FORMAT, PREVIOUS_FORMAT } from "./token-entry.ts";

export interface RegistryMeta {
  readonly format: typeof FORMAT | typeof PREVIOUS_FORMAT;
  /** Set while front ends with the previous format may still be serving (upgrade-format.ts). */
  readonly isUpgrading?: true | undefined;
  /** The highest index of any forgotten custom token. A custom token without a record starts above it. */
  readonly indexFloor: number;
  /** Added to the SOA serial, so that the serial still grows after a copy or a restore. */
  readonly serialBase: number;
}

/** @throws StoreError registry_newer, registry_foreign, registry_unfinished. */
export function parseMeta(pair: KeyspacePair | undefined): RegistryMeta {
  // The previous format only wrote the key once a value had changed.
  if (pair === undefined) return { format: PREVIOUS_FORMAT, indexFloor: BASE_INDEX, serialBase: 1 };
  const { format, indexFloor, serialBase, ...unknown } = parseJsonObject(pair.value) ?? {};
  if ("unfinishedCopy" in unknown)
    throw new StoreError("registry_unfinished", pair.key, "a copy to this prefix has not finished", {
      advice: "wait for `quorate registry copy`, or repeat it",
    });
  if (typeof format === "number" && format > FORMAT)
    throw new StoreError(
      "registry_newer",
      pair.key,
      `it has format ${format}, but this version reads format ${FORMAT}`,
      { advice: "upgrade quorate" },
    );
  const isKnown = format === FORMAT || format === PREVIOUS_FORMAT;
  if (!isKnown || !Number.isSafeInteger(indexFloor) || !Number.isSafeInteger(serialBase))
    throw new StoreError("registry_foreign", pair.key, "the prefix holds another program's data", {
      advice: "choose another --store-prefix",
    });
  return { ...unknown, format, indexFloor: Number(indexFloor), serialBase: Number(serialBase) };
}
