/** The jobs that fetch a moment from the backups in order to look at its keys. They change nothing in the cluster. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { replayLog } from "#agent/member/data/replay-log.ts";
import type { AgentSettings } from "#agent/member/settings/agent-settings.ts";
import {
  type BackupState,
  EXAMPLES_MAX,
  type KeyState,
  type KeySummary,
  type LeaseSummary,
  type PreviewOrder,
} from "#agent/rules/backups/restored-keys.ts";
import { INTERNAL_PREFIX } from "#agent/rules/membership/cluster-keys.ts";
import type { BackupStoreAccess } from "#backup/backup-store.ts";
import { decodeMessage } from "#etcd-api/proto/codec.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import type { BboltDatabase } from "#etcd-core/bbolt/database.ts";
import { readBbolt } from "#etcd-core/bbolt/reader.ts";
import { decodeRevisionKey } from "#etcd-core/storage/revision-key.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";
import { useNameServers } from "#lib/resolver.ts";
import { fetchBackup, takeSnapshot } from "./backup-jobs.ts";
import { KeyTable, toExample } from "./key-table.ts";
import {
  listChangedUsers,
  listReleasedKeys,
  readUsersAndLeases,
  type UsersAndLeases,
} from "./users-and-leases.ts";

export interface PreviewInput extends BackupStoreAccess, Pick<BackupState, "name" | "reach"> {
  /** The caller removes this folder, because the job's process may be killed. */
  readonly workFolder: string;
}

/** The default `--etcd-prefix` of kube-apiserver. */
const KUBERNETES_PREFIX = "/registry/";

type LeaseInput = PreviewInput & Pick<PreviewOrder, "present"> & { readonly settings: AgentSettings };

/** Finds the backup's leases, and how they and its users differ from the present ones. @throws the errors of `fetchBackup`. */
export async function previewLeases(input: LeaseInput): Promise<LeaseSummary> {
  const { backup, guessedLeases } = await withSnapshot(input, (file, guessed) => ({
    backup: readUsersAndLeases(file),
    guessedLeases: guessed,
  }));
  // The build reads the stopped member's disk, so it also works if a member without a quorum gives no snapshot.
  const present = await readPresent(input).catch(() => undefined);
  const differences = present && {
    releasedKeys: summarize(listReleasedKeys(backup, present)),
    changedUsers: summarize(listChangedUsers(backup, present)),
    usersEnabled: { now: present.hasUsers, inBackup: backup.hasUsers },
  };
  return { leasedKeys: summarize([...backup.leasedKeys.keys()]), guessedLeases, differences };
}

async function readPresent(input: LeaseInput): Promise<UsersAndLeases | undefined> {
  const { present, settings, workFolder } = input;
  if (present === undefined) return undefined;
  if (present.member === undefined)
    return replayLog(settings.member, workFolder, (path) => Promise.resolve(readUsersAndLeases(path)));
  useNameServers(settings.nameServers);
  const file = join(workFolder, "present.db");
  await takeSnapshot({ ...input, identity: present.member }, file, () => undefined);
  return readUsersAndLeases(file);
}

function summarize(names: readonly string[]): LeaseSummary["leasedKeys"] {
  const shown = names.filter((name) => !name.startsWith(INTERNAL_PREFIX)).toSorted();
  const examples = shown.slice(0, EXAMPLES_MAX).map((name) => toExample(encodeLatin1(name)));
  return { count: shown.length, examples };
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
  return withSnapshot(input, (file) => {
    rmSync(input.tableFile, { force: true });
    using table = new KeyTable(input.tableFile);
    // The bucket has each key's revisions in order, so its last one remains in the table.
    const fill = (snapshot: BboltDatabase): void => {
      for (const item of snapshot.items("key")) {
        const { key, value, lease } = decodeMessage(KeyValueSchema, item.value);
        const name = decodeLatin1(key);
        if (!name.startsWith(prefix)) continue;
        if (name.startsWith(KUBERNETES_PREFIX)) throw createKubernetesError(input.prefix);
        if (decodeRevisionKey(item.key).isTombstone) table.delete(key);
        else table.put({ key, value, state: chooseFirstState(name, lease), seenRevision: 0 });
      }
    };
    table.inTransaction(() => readBbolt(file, fill));
    return table.summarize();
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
  read: (file: string, guessedLeases: number) => T,
): Promise<T> {
  const file = join(input.workFolder, "backup.db");
  const { guessedLeases } = await fetchBackup({ ...input, file, keepsHistory: false });
  try {
    return read(file, guessedLeases);
  } finally {
    rmSync(file);
  }
}
