/**
 * Distinguishes a node that was stopped while waiting for its peers from a member that lost its data. Both find their
 * ID registered, but only the first may continue, because it has never voted. This file is written before registering
 * and removed when the WAL is created. etcd has no such file, and refuses both.
 */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { RegistrationMark } from "#client/registration/token-protocol.ts";
import { EnvironmentError, messageOf } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { syncPath } from "#lib/files/sync-directory.ts";
import { formatId } from "#wire/proto/member-id.ts";

const FILE = "discovery-registration";

export function registrationMark(dataDir: string, tokenUrl: string, memberId: bigint): RegistrationMark {
  const file = join(dataDir, FILE);
  const text = `${formatId(memberId)} ${tokenUrl}\n`;
  return {
    exists() {
      try {
        return readFileSync(file, "utf8") === text;
      } catch {
        return false;
      }
    },
    put() {
      try {
        makeDirectory(dataDir);
        writeFileSync(file, text, { mode: 0o600, flush: true });
        syncPath(dataDir);
      } catch (error) {
        const why = messageOf(error);
        throw new EnvironmentError("data_dir", `cannot write to data directory: ${why} (--data-dir)`, {
          cause: error,
        });
      }
    },
  };
}

/** Called once the WAL exists, or when the node becomes a proxy. */
export function removeRegistrationMark(dataDir: string): void {
  rmSync(join(dataDir, FILE), { force: true });
}
