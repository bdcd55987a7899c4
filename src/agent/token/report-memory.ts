/** Keeps a token's newest report on a member's disk, so that the service cannot take the member back to an older one. */

import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { chooseTrustedReport } from "#discovery-api/client/signed/next-report.ts";
import { type Verified, verifyAs } from "#discovery-api/client/signed/verify-state.ts";
import type { Report } from "#discovery-api/signed/messages.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { replaceFile } from "#lib/files/write-file.ts";
import { parseJsonObject } from "#lib/json-object.ts";

export interface ReportMemory {
  readonly report: Verified<Report> | undefined;
  /**
   * Whether the token was deleted when it was last seen. The service eventually forgets a deletion, and the members
   * must not create the token again when it does.
   */
  readonly isDeleted: boolean;
  /**
   * Keeps what the service has shown, unless the kept report is newer. The change takes effect at once.
   * @returns a promise that resolves when the write has ended, and never rejects. An agent does not wait for it, so that
   * it goes on answering while its disk hangs.
   */
  keep(shown: Verified<Report> | "deleted" | undefined): Promise<void>;
}

/** The file's name in the agent's folder. */
export const REPORT_FILE = "quorate-report.json";
const PREVIOUS_REPORT_FILE = "previous-report.json";

/**
 * Loads the stored report. It ignores a file that is damaged or belongs to another token.
 * @param directory The agent's folder, which is created when needed. If it is omitted, nothing is stored.
 * @param options A read-only memory loads the file but never writes it, as a dry run requires. The previous token,
 * whose secret is being replaced, has a file of its own.
 * @returns a memory that keeps a report only in this process if it cannot write it, because a machine with a full disk
 * must still be able to report.
 */
export function openReportMemory(
  token: string,
  directory?: string,
  { isReadOnly = false, isPrevious = false } = {},
): ReportMemory {
  const names = [REPORT_FILE, PREVIOUS_REPORT_FILE];
  const files = directory === undefined ? [] : names.map((name) => join(directory, name));
  const file = files[isPrevious ? 1 : 0];
  // Read both files, because the current token may have been the previous one at the last start, or the other way
  // round.
  const stored = (isPrevious ? files.toReversed() : files).flatMap((each) => load(token, each) ?? []);
  const newest = chooseTrustedReport(stored[0]?.report, stored[1]?.report);
  let kept = stored.find(({ report }) => report === newest) ?? { report: undefined, isDeleted: false };
  let saving: Promise<void> | undefined;
  const saveNewest = async (path: string): Promise<void> => {
    for (let saved: typeof kept | undefined; saved !== kept;) {
      saved = kept;
      await save(path, { ...saved.report?.envelope, isDeleted: saved.isDeleted }).catch(() => undefined);
    }
    saving = undefined;
  };
  return {
    get report() {
      return kept.report;
    },
    get isDeleted() {
      return kept.isDeleted;
    },
    keep(shown) {
      const isDeleted = shown === "deleted";
      const report = isDeleted ? kept.report : chooseTrustedReport(kept.report, shown);
      if (report !== kept.report || isDeleted !== kept.isDeleted) {
        kept = { report, isDeleted };
        if (!isReadOnly && file !== undefined && report !== undefined) saving ??= saveNewest(file);
      }
      return saving ?? Promise.resolve();
    },
  };
}

function load(token: string, file: string): Omit<ReportMemory, "keep"> | undefined {
  try {
    const json = parseJsonObject(readFileSync(file, "utf8"));
    return { report: verifyAs("report", token, json), isDeleted: json?.["isDeleted"] === true };
  } catch {
    return undefined;
  }
}

async function save(file: string, content: object): Promise<void> {
  // Look first, because even creating a folder that exists waits for a frozen file system.
  if (!existsSync(dirname(file))) makeDirectory(dirname(file));
  await replaceFile(file, (handle) => handle.writeFile(JSON.stringify(content)), { mode: 0o600 });
}
