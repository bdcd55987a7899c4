/** The flags for backups, which are the same in every command. Pure. */
import { duration, type Flag, text, withoutVariable } from "./flags.ts";
import { retentionFlag } from "./retention-flag.ts";

const WEEK_MS = 7 * 86_400_000;

/** The value of `--backup-to` that switches backups off on purpose. */
export const NO_BACKUPS = "none";

/** A directory or `s3://BUCKET/PREFIX`. The default is empty. */
export function destinationFlag(help: string): Flag<string> {
  const parse = (given: string): string => {
    // Some servers resolve "." and ".." when they store an object, but not when they list objects.
    if (/^s3:.*\/\.\.?(?:\/|$)/.test(given))
      throw new Error('expected a prefix without "." or ".." as a folder');
    if (!/^s3:|:\/\//i.test(given) || /^s3:\/\/[\w.-]{3,255}(?:\/|$)/.test(given)) return given;
    throw new Error("expected a directory or s3://BUCKET/PREFIX; a server's URL goes in AWS_ENDPOINT_URL");
  };
  return { ...text(help, "", "DIR|S3URL"), parse };
}

/** `--backup-from`, for a command that reads a cluster's backups itself. It is empty if backups are switched off. */
export function sourceFlag(help: string): Flag<string> {
  const flag = destinationFlag(`${help}; defaults to QUORATE_BACKUP_TO`);
  const parse = (given: string): string => (given === NO_BACKUPS ? "" : flag.parse(given));
  return withoutVariable({ ...flag, parse, fallbackVariable: "QUORATE_BACKUP_TO" });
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
    "directory or s3://BUCKET/PREFIX for encrypted backups, or none to turn backups off; needs a join URL",
  ),
  "backup-interval": duration("time between full backups", "1h", 1000, WEEK_MS),
  "backup-piece-interval": pieceIntervalFlag(),
  "backup-keep": retentionFlag("last=6,hourly=24,daily=14,weekly=9"),
};
