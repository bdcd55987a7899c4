/** The jobs that fetch a moment from the backups in order to look at its keys. They change nothing in the cluster. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import {
  type BackupState,
  EXAMPLES_MAX,
  type KeyState,
  type KeySummary,
  type LeaseSummary,
} from "#agent/rules/backups/restored-keys.ts";
import { INTERNAL_PREFIX } from "#agent/rules/membership/join-record.ts";
import { decodeMessage } from "#etcd-api/proto/codec.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { BboltReader } from "#etcd-core/bbolt/reader.ts";
import { decodeRevisionKey } from "#etcd-core/storage/revision-key.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";
import type { BackupStoreAccess } from "../backup-store.ts";
import { findLeasedKeys } from "../pieces/apply-pieces.ts";
import { fetchBackup } from "./backup-jobs.ts";
import { KeyTable, toExample } from "./key-table.ts";

export interface PreviewInput extends BackupStoreAccess, Pick<BackupState, "name" | "reach"> {
  /** The caller removes this folder, because the job's process may be killed. */
  readonly workFolder: string;
}

/** The default `--etcd-prefix` of kube-apiserver. */
const KUBERNETES_PREFIX = "/registry/";

/** Finds the leases that a restore of the whole cluster would bring back. @throws the errors of `fetchBackup`. */
export function previewLeases(input: PreviewInput): Promise<LeaseSummary> {
  return withSnapshot(input, (snapshot, guessedLeases) => {
    const leased = findLeasedKeys(snapshot.items("key"));
    const keys = [...leased.keys()].filter((key) => !key.startsWith(INTERNAL_PREFIX)).toSorted();
    const examples = keys.slice(0, EXAMPLES_MAX).map((key) => toExample(encodeLatin1(key)));
    return { leasedKeys: { count: keys.length, examples }, guessedLeases };
  });
}

/**
 * Fills a new table with the keys that the prefix had at that moment.
 * @throws RefusedError not_restored if any of them belongs to Kubernetes; the errors of `fetchBackup`.
 */
export function fetchKeys(
  input: PreviewInput & { readonly prefix: string; readonly tableFile: string },
): Promise<KeySummary> {
  // Compare the keys as Latin-1, which has one character for each byte, because a key need not be valid UTF-8.
  const prefix = decodeLatin1(utf8Encode(input.prefix));
  return withSnapshot(input, (snapshot) => {
    rmSync(input.tableFile, { force: true });
    const table = new KeyTable(input.tableFile);
    try {
      // The bucket has each key's revisions in order, so its last one remains in the table.
      table.inTransaction(() => {
        for (const item of snapshot.items("key")) {
          const { key, value, lease } = decodeMessage(KeyValueSchema, item.value);
          const name = decodeLatin1(key);
          if (!name.startsWith(prefix)) continue;
          if (name.startsWith(KUBERNETES_PREFIX)) throw createKubernetesError(input.prefix);
          if (decodeRevisionKey(item.key).isTombstone) table.delete(key);
          else table.put({ key, value, state: chooseFirstState(name, lease), seenRevision: 0 });
        }
      });
      return table.summarize();
    } finally {
      table.close();
    }
  });
}

function chooseFirstState(key: string, lease: bigint): KeyState {
  if (key.startsWith(INTERNAL_PREFIX)) return "internal";
  return lease === 0n ? "unread" : "leased";
}

function createKubernetesError(prefix: string): RefusedError {
  return new RefusedError(
    "not_restored",
    `--prefix ${JSON.stringify(prefix)} includes keys in ${KUBERNETES_PREFIX}, and writing them would bypass the checks of Kubernetes' API server`,
    {
      advice:
        "choose a prefix without them; to get Kubernetes objects back, apply them again with kubectl, or restore the whole cluster",
    },
  );
}

async function withSnapshot<T>(
  input: PreviewInput,
  read: (snapshot: BboltReader, guessedLeases: number) => T,
): Promise<T> {
  const file = join(input.workFolder, "backup.db");
  const { guessedLeases } = await fetchBackup({ ...input, file, keepsHistory: false });
  const snapshot = BboltReader.open(file);
  try {
    return read(snapshot, guessedLeases);
  } finally {
    snapshot.close();
    rmSync(file);
  }
}
