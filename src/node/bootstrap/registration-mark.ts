/**
 * Tells a member that was stopped while it waited for the others apart from one that lost its data. Both find their own
 * id under the token; only the first may go on, and it has this file, written before it registered and removed when its log
 * is made: until then it has promised nothing to anybody. etcd has none, and refuses both.
 */
import { closeSync, fsyncSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";
import { EnvironmentError, messageOf } from "../../lib/errors.ts";
import { makeDirectory } from "../../lib/make-directory.ts";
import { formatId } from "../../wire/proto/member-id.ts";

const FILE = "discovery-registration";

export interface RegistrationMark {
  /** True when this data directory's node has registered with this token, under this id, and never was a member since. */
  isThere(): boolean;
  /** Durable when it returns. @throws EnvironmentError data_dir. */
  put(): void;
}

export function registrationMark(dataDir: string, tokenUrl: string, memberId: bigint): RegistrationMark {
  const file = join(dataDir, FILE);
  const text = `${formatId(memberId)} ${tokenUrl}\n`;
  return {
    isThere() {
      try {
        return readFileSync(file, "utf8") === text;
      } catch {
        return false;
      }
    },
    put() {
      try {
        makeDirectory(dataDir);
        writeDurably(file, text);
      } catch (error) {
        const why = messageOf(error);
        throw new EnvironmentError("data_dir", `cannot write to data directory: ${why} (--data-dir)`, {
          cause: error,
        });
      }
    },
  };
}

/** Where there is a log, that says who the member is; where the token has no place for it, it is none. */
export function removeRegistrationMark(dataDir: string): void {
  rmSync(join(dataDir, FILE), { force: true });
}

function writeDurably(file: string, text: string): void {
  for (const [path, flags] of [
    [file, "w"],
    [dirname(file), "r"],
  ] as const) {
    const descriptor = openSync(path, flags, 0o600);
    try {
      if (flags === "w") writeSync(descriptor, text);
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  }
}
