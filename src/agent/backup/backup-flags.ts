/** The flags for backups, which are the same in every command. Pure. */
import { UsageError } from "#lib/errors.ts";
import { duration, type Flag, text, withoutVariable } from "#lib/flags/flags.ts";
import { retentionFlag } from "../rules/backups/retention-flag.ts";

const WEEK_MS = 7 * 86_400_000;

/** The value of `--backup-to` that switches backups off on purpose. */
export const NO_BACKUPS = "none";

/** Whether a location is a bucket or a remote of rclone, and not a directory of this machine. */
export function isRemote(location: string): boolean {
  return location.startsWith("s3://") || isRclone(location);
}

/** Whether a location is meant for rclone. It may still be invalid. */
export function isRclone(location: string): boolean {
  return /^rclone:/i.test(location);
}

/**
 * Splits `rclone:REMOTE:PATH`. It only accepts a named remote, because a connection string can make rclone run any
 * command, and because a location shows up in logs and in `ps`.
 * @throws UsageError, which does not repeat the location.
 */
export function parseRcloneLocation(location: string): { readonly remote: string; readonly path: string } {
  const [, remote, path = ""] = /^rclone:(\w[\w.-]*):(\P{Cc}*)$/u.exec(location) ?? [];
  if (remote === undefined)
    throw new UsageError("expected rclone:REMOTE:PATH, where REMOTE is a name from rclone's configuration", {
      advice: "put the remote's options in that configuration, or in RCLONE_CONFIG_ variables",
    });
  if (/(?:^|\/)\.\.?(?:\/|$)/.test(path))
    throw new UsageError('expected a path without "." or ".." as a folder');
  return { remote, path };
}

/** A directory, `s3://BUCKET/PREFIX` or `rclone:REMOTE:PATH`. The default is empty. */
export function destinationFlag(help: string): Flag<string> {
  const parse = (given: string): string => {
    if (isRclone(given)) {
      parseRcloneLocation(given);
      return given;
    }
    // Some servers resolve "." and ".." when they store an object, but not when they list objects.
    if (/^s3:.*\/\.\.?(?:\/|$)/.test(given))
      throw new Error('expected a prefix without "." or ".." as a folder');
    if (!/^s3:|:\/\//i.test(given) || /^s3:\/\/[\w.-]{3,255}(?:\/|$)/.test(given)) return given;
    throw new Error(
      "expected a directory, s3://BUCKET/PREFIX or rclone:REMOTE:PATH; a server's URL goes in AWS_ENDPOINT_URL",
    );
  };
  return { ...text(help, "", "DIR|URL"), parse };
}

/** `--backup-from`, for a command that reads a cluster's backups itself. It is empty if backups are switched off. */
export function sourceFlag(help: string): Flag<string> {
  const flag = destinationFlag(`${help}; defaults to QUORATE_BACKUP_TO`);
  const parse = (given: string): string => (given === NO_BACKUPS ? "" : flag.parse(given));
  return withoutVariable({ ...flag, parse, acceptsEmpty: true, fallbackVariable: "QUORATE_BACKUP_TO" });
}

/** A duration, or "off", which gives 0. */
function pieceIntervalFlag(): Flag<number> {
  const help =
    "time between the pieces of continuous backup, which hold the writes since the last backup, or off";
  const flag = duration(help, "10s", 1000, 600_000);
  const parse = (given: string): number => {
    try {
      return given === "off" ? 0 : flag.parse(given);
    } catch (cause) {
      throw new Error("expected a duration from 1s to 10m, or off", { cause });
    }
  };
  return { ...flag, placeholder: "DURATION|off", parse };
}

export const BACKUP_FLAGS = {
  "backup-to": destinationFlag(
    "directory, s3://BUCKET/PREFIX or rclone:REMOTE:PATH for encrypted backups, or none to turn backups off; needs a join URL",
  ),
  "backup-interval": duration("time between full backups", "1h", 1000, WEEK_MS),
  "backup-piece-interval": pieceIntervalFlag(),
  "backup-keep": retentionFlag("last=24,hourly=24,daily=14,weekly=9"),
};
