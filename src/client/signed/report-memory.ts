/** Keeps a token's newest report on a member's disk, so that the service cannot take the member back to an older one. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EnvironmentError, messageOf } from "#lib/errors.ts";
import type { Report } from "#wire/signed/messages.ts";
import { trustedReport } from "./next-report.ts";
import { type Verified, verifyAs } from "./verify-state.ts";

export interface ReportMemory {
  readonly report: Verified<Report> | undefined;
  /** Keeps a report, unless the kept one is newer. */
  keep(report: Verified<Report> | undefined): void;
}

export const REPORT_FILE = "quorate-report.json";

/**
 * Ignores a file that is damaged or belongs to another token.
 * @param directory The member's data directory. Without one, nothing is stored.
 * @returns a memory whose `keep` throws EnvironmentError disk_error, but still keeps the report while the process lives.
 */
export function reportMemory(token: string, directory?: string): ReportMemory {
  const file = directory === undefined ? undefined : join(directory, REPORT_FILE);
  let kept = file === undefined ? undefined : load(token, file);
  return {
    get report() {
      return kept;
    },
    keep(report) {
      if (report === undefined || trustedReport(kept, report) === kept) return;
      kept = report;
      if (file !== undefined) save(file, report);
    },
  };
}

function load(token: string, file: string): Verified<Report> | undefined {
  try {
    return verifyAs("report", token, JSON.parse(readFileSync(file, "utf8")));
  } catch {
    return undefined;
  }
}

function save(file: string, { envelope }: Verified<Report>): void {
  try {
    writeFileSync(`${file}.tmp`, JSON.stringify(envelope), { mode: 0o600, flush: true });
    renameSync(`${file}.tmp`, file);
  } catch (cause) {
    throw new EnvironmentError("disk_error", `cannot keep the token's report: ${messageOf(cause)}`, {
      cause,
    });
  }
}
