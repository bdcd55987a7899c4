/** Rejects snapshots with client v2 data when `--v2-deprecation` is `write-only` or later. Pure. */

import { utf8Decode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";

/** The membership's directory. The others hold client keys (`/1`) and v2 users (`/2`). */
const CLUSTER_DIRECTORY = "0";

interface SavedNode {
  /** Null for a file. */
  readonly Children?: Readonly<Record<string, SavedNode>> | null;
}

/**
 * Checks that a snapshot holds no v2 keys or users. Source: etcd `membership/storev2.go` (IsMetaStoreOnly).
 * @param tree A snapshot's data: the v2 store as etcd saves it.
 * @throws RefusedError v2_content, in etcd's words.
 */
export function checkNoV2Content(tree: Uint8Array, stage: string): void {
  const { Root: root } = JSON.parse(utf8Decode(tree)) as { readonly Root?: SavedNode };
  for (const [name, folder] of Object.entries(root?.Children ?? {})) {
    // Hidden keys, which begin with an underscore, are ignored.
    const visible = Object.keys(folder.Children ?? {}).filter((key) => !key.startsWith("_"));
    if (name === CLUSTER_DIRECTORY || visible.length === 0) continue;
    throw new RefusedError(
      "v2_content",
      `detected disallowed custom content in v2store for stage --v2-deprecation=${stage}`,
      {
        advice:
          "start with " +
          "--v2-deprecation=not-yet, remove the v2 keys and users, and wait for a snapshot " +
          "(--snapshot-count)",
      },
    );
  }
}
