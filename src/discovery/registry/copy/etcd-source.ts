/** Reads a registry in etcd at one revision. */
import { RefusedError } from "#lib/errors.ts";
import { parseMeta } from "../etcd/meta.ts";
import type { CopySource } from "./copy-registry.ts";
import type { EtcdLocation } from "./etcd-location.ts";

/** @throws RefusedError registry_missing, or StoreError. */
export async function openEtcdSource(etcd: EtcdLocation): Promise<CopySource> {
  const { layout, location } = etcd;
  const {
    pairs: [updated],
    revision,
  } = await etcd.range({ key: layout.updated });
  const { indexFloor, serialBase } = parseMeta((await etcd.range({ key: layout.meta, revision })).pairs[0]);
  // A mistyped prefix must not produce empty backups.
  if (updated === undefined && (await etcd.range({ key: layout.wallClock })).count === 0)
    throw new RefusedError("registry_missing", `there is no registry ${location}`, {
      advice: "check the prefix",
    });
  return {
    location,
    count: (await etcd.range({ ...layout.tokens, countOnly: true, revision })).count,
    serial: serialBase + (updated?.modRevision ?? 0),
    indexFloor,
    tokens: () => etcd.readTokens(revision),
    isChanging: async () =>
      (await etcd.range({ key: layout.updated })).pairs[0]?.modRevision !== updated?.modRevision,
  };
}
