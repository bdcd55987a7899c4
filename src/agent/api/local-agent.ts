/** Finds the agent on the machine where an operator's command runs. */
import { accessSync, constants, statSync } from "node:fs";
import { findJoinUrl, findPreviousJoinUrl } from "#discovery-api/client/signed/find-join-url.ts";
import { readJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import {
  EnvironmentError,
  getErrorCode,
  getErrorMessage,
  isExpectedError,
  RefusedError,
} from "#lib/errors.ts";
import { checkLinks, type Owner, pinFileAsUser } from "#lib/files/foreign-files.ts";
import { getSocketPath, type PortRecord, readOwnedPortRecord } from "./port-record.ts";

/** Far more than a CA bundle or a revocation list needs. */
const TLS_FILE_BYTES_MAX = 64 * 1024 * 1024;

export interface LocalAgent {
  readonly dataDir: string;
  /** Undefined if the agent has stopped. */
  readonly socketPath: string | undefined;
  readonly record: PortRecord | undefined;
  /** The user who wrote the record. */
  readonly owner: Owner | undefined;
}

/** The data directory in deploy/systemd/quorate-member.service. */
const PACKAGED_DATA_DIR = "/var/lib/quorate-member";

/**
 * Finds the local agent that belongs to this join URL.
 * @param dataDir The value of `--data-dir`, in which an agent must be running. If it is empty, `ETCD_DATA_DIR` or the
 * packaged unit's directory is tried.
 * @param mayBeStopped Also accepts a `dataDir` whose agent has stopped.
 * @throws EnvironmentError agent_unreachable or RefusedError other_cluster, but only if `dataDir` is set.
 */
export function findLocalAgent(key: TokenKey, dataDir = "", mayBeStopped = false): LocalAgent | undefined {
  const directory = dataDir || process.env["ETCD_DATA_DIR"] || findPackagedDirectory(key);
  if (directory === undefined) return undefined;
  const { record, owner } = readOwnedPortRecord(directory) ?? {};
  const socketError = checkSocket(directory);
  const isOther = record !== undefined && !key.matchesAny([record.token, record.previousToken]);
  const isStopped = record !== undefined && getErrorCode(socketError?.cause) === "ENOENT";
  if (dataDir !== "" && socketError !== undefined && !(mayBeStopped && isStopped)) throw socketError;
  if (dataDir !== "" && isOther)
    throw new RefusedError("other_cluster", `the agent in ${dataDir} has another join URL`, {
      advice: "use the join URL that it was started with, or leave out --data-dir",
    });
  const socketPath = socketError === undefined ? getSocketPath(directory) : undefined;
  if (isOther || (socketPath === undefined && record === undefined)) return undefined;
  return { dataDir: directory, socketPath, record, owner };
}

/**
 * Returns the path from which to load a TLS file that the local agent's record names. The member's user writes that
 * record, and must not make root log in somewhere with a key that only root can read, or wait for a pipe.
 * @param flags The flags with which the operator can name the files instead.
 * @throws EnvironmentError key_unreadable
 */
export function openRecordedFile(local: LocalAgent | undefined, path: string, flags: string): string {
  if (local?.owner === undefined || path === "") return path;
  try {
    const pinned = pinFileAsUser(path, local.owner);
    const stats = statSync(pinned);
    if (stats.isFile() && stats.size <= TLS_FILE_BYTES_MAX) return pinned;
    throw new Error(`${path} is not a regular file of at most ${TLS_FILE_BYTES_MAX} bytes`);
  } catch (cause) {
    throw new EnvironmentError(
      "key_unreadable",
      `the agent in ${local.dataDir} names a TLS file that its user cannot read: ${getErrorMessage(cause)}`,
      { advice: `set ${flags} to the files that this command should use`, cause },
    );
  }
}

/**
 * Returns the packaged unit's data directory if the unit's join URL matches the key. The member's user owns that
 * directory, and could write files there that claim any cluster. So we only trust the unit's settings, which belong to
 * root.
 */
function findPackagedDirectory(key: TokenKey): string | undefined {
  try {
    const joinUrl = findJoinUrl({}, {});
    if (joinUrl === undefined) return undefined;
    const unitKey = readJoinUrl(joinUrl, findPreviousJoinUrl({})).key;
    return unitKey && key.matchesAny([unitKey.token, unitKey.previous?.token])
      ? PACKAGED_DATA_DIR
      : undefined;
  } catch (error) {
    if (!isExpectedError(error)) throw error;
    return undefined;
  }
}

function checkSocket(dataDir: string): EnvironmentError | RefusedError | undefined {
  const path = getSocketPath(dataDir);
  try {
    // An agent obeys whoever reaches its socket, so a link must not lead root to another cluster's agent.
    checkLinks(path);
    accessSync(path, constants.W_OK);
    return undefined;
  } catch (cause) {
    if (cause instanceof RefusedError) return cause;
    if (getErrorCode(cause) === "EACCES")
      return new EnvironmentError("agent_unreachable", `cannot open ${path}: permission denied`, {
        advice: "run the command as root, or as the member's user",
        cause,
      });
    const advice = "check --data-dir, and start `quorate join` on this machine";
    return new EnvironmentError("agent_unreachable", `no agent runs in ${dataDir}`, { advice, cause });
  }
}
