import * as fc from "fast-check";
import { expect, test } from "vitest";
import { BackupResults } from "#agent/backup/backup-results.ts";
import { codePoint } from "#test/support/code-point.ts";
import { parseMessage } from "#wire/signed/parse-message.ts";

const DAY_MS = 86_400_000;

test("a failed backup keeps the time of the last good one, until a later backup of any member succeeds", () => {
  const results = new BackupResults();
  results.failed(20, "disk full");
  const failed = { lastBackup: 10, backupFailure: { time: 20, reason: "disk full" } };
  expect(results.mergedWith({ lastBackup: 10 }, 30)).toEqual(failed);
  expect(results.mergedWith({ lastBackup: 25 }, 30)).toEqual({ lastBackup: 25 });
  expect(new BackupResults().mergedWith(failed, 30)).toEqual(failed);
  results.succeeded(28);
  expect(results.mergedWith(failed, 30)).toEqual({ lastBackup: 28 });
});

test("a backup failure that has not recurred for two days is no longer reported", () => {
  const backupFailure = { time: DAY_MS, reason: "disk full" };
  expect(new BackupResults().mergedWith({ backupFailure }, 4 * DAY_MS)).toEqual({});
});

test("no text of a backup failure makes its report invalid", () => {
  const members = [{ id: "a", name: "a", peerUrls: ["http://a:1"], clientUrls: [], isLearner: false }];
  const report = {
    purpose: "report",
    token: "0".repeat(48),
    time: 1,
    size: 1,
    clusterId: "c",
    generation: 1,
    sequence: 1,
    members,
  };
  fc.assert(
    fc.property(fc.string({ unit: codePoint, maxLength: 400, size: "max" }), (text) => {
      const results = new BackupResults();
      results.failed(1.5, text);
      expect(parseMessage(JSON.stringify({ ...report, ...results.mergedWith({}, 2) }))).toHaveProperty(
        "backupFailure",
      );
    }),
  );
});
