/**
 * A marker file that distinguishes a node that was stopped while waiting for its peers from a member that lost its
 * data. Both find their ID already registered, but only the first may continue, because it has never voted. The marker
 * is written before registering, and removed when the WAL is created. etcd has no such file, and fails in both cases.
 */

import { randomBytes } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { RegistrationMark } from "#discovery-api/client/registration/token-protocol.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { readOrEmpty } from "#lib/files/read-or-empty.ts";
import { syncPath } from "#lib/files/sync-directory.ts";

const FILE = "discovery-registration";

/** Gives access to the marker for an open token. Its `put` throws EnvironmentError data_dir. */
export function openRegistrationMark(dataDir: string, tokenUrl: string, memberId: bigint): RegistrationMark {
  const text = `${formatId(memberId)} ${tokenUrl}\n`;
  return { exists: () => readOrEmpty(join(dataDir, FILE)) === text, put: () => write(dataDir, text) };
}

/**
 * Gives access to the marker for a signed token. It holds the nonce of the machine's registration, so it stays valid if
 * the machine's name or address changes.
 */
export function openNonceMark(
  dataDir: string,
  token: string,
): { read(): string | undefined; create(): string; remove(): void } {
  const head = `${token}\n`;
  return {
    read: () => new RegExp(`^${head}([0-9a-f]{32})\n$`).exec(readOrEmpty(join(dataDir, FILE)))?.[1],
    create() {
      const nonce = randomBytes(16).toString("hex");
      write(dataDir, `${head}${nonce}\n`);
      return nonce;
    },
    remove: () => removeRegistrationMark(dataDir),
  };
}

function write(dataDir: string, text: string): void {
  try {
    makeDirectory(dataDir);
    writeFileSync(join(dataDir, FILE), text, { mode: 0o600, flush: true });
    syncPath(dataDir);
  } catch (cause) {
    const message = `cannot write to data directory: ${getErrorMessage(cause)} (--data-dir)`;
    throw new EnvironmentError("data_dir", message, { cause });
  }
}

/** Called once the WAL exists, or when the node becomes a proxy. */
export function removeRegistrationMark(dataDir: string): void {
  rmSync(join(dataDir, FILE), { force: true });
}
