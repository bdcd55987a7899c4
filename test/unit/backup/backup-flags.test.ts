import { expect, test } from "vitest";
import { BACKUP_FLAGS } from "#agent/backup/schedule-flags.ts";
import { destinationFlag, sourceFlag } from "#backup/backup-flags.ts";
import { parseFlags } from "#lib/flags/parse.ts";

const FLAGS = { Backups: { ...BACKUP_FLAGS, to: destinationFlag(""), "backup-from": sourceFlag("") } };
const read = (environment: Record<string, string>) => parseFlags(FLAGS, [], environment).values;

test.for([
  ["azure:backups/x", "rclone:REMOTE:PATH"],
  ["backup@nas:/srv", "rclone:REMOTE:PATH"],
  ["10.0.1.10:/srv", "rclone:REMOTE:PATH"],
  ["s3//bucket/prod", "s3://BUCKET/PREFIX"],
  ["nas.example.com/backups", "begin with ./"],
  ["//nas/share", "rclone:REMOTE:PATH"],
  [String.raw`\\nas\share`, "rclone:REMOTE:PATH"],
  ["off", "turns backups off"],
  ["None", "turns backups off"],
  ["false", "turns backups off"],
  ["~/backups", "nothing has expanded"],
  ["s3://backups/$HOSTNAME", "nothing has expanded"],
  ['"/backups"', "quotes"],
  ["s3://backups/p  # hourly", "comment"],
  ["rclone:nas:etcd # hourly", "comment"],
  ["s3://backups/p\r", "carriage return"],
  ["none\r", "carriage return"],
  [" /backups", "white space"],
] as const)("%j is no destination for backups, but can still be read", ([location, cause]) => {
  expect(() => read({ QUORATE_TO: location })).toThrow(cause);
  const { backupTo, backupFrom } = read({ QUORATE_BACKUP_TO: location });
  expect(backupTo.mistake).toContain(cause);
  expect(backupFrom).toBe(location);
});

test.for([
  "backups",
  "my backups/etcd",
  "./off",
  "./azure:backups",
  "/mnt/nas:1/a#b",
  "2026-01-31T08:00",
  "s3://backups/a b",
  "rclone:nas:/srv/etcd",
])("%j is a destination for backups", (location) => {
  const values = read({ QUORATE_TO: location, QUORATE_BACKUP_TO: location });
  expect(values).toMatchObject({ to: location, backupTo: { location, mistake: undefined } });
});

test("none turns a cluster's backups off", () => {
  const { backupTo, backupFrom } = read({ QUORATE_BACKUP_TO: "none" });
  expect([backupTo, backupFrom]).toEqual([{ location: "none" }, ""]);
});
