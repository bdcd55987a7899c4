/** The flags of `quorate join` that say where and when it takes backups. Pure. */
import { explainLookalike, locationFlag, NO_BACKUPS, parseLocation } from "#backup/backup-flags.ts";
import { retentionFlag } from "#backup/retention-flag.ts";
import { duration, type Flag } from "#lib/flags/flags.ts";

const WEEK_MS = 7 * 86_400_000;

export interface BackupDestination {
  readonly location: string;
  /** From `explainLookalike`. The flag does not throw it, because a member with data has to start anyway. */
  readonly mistake?: string | undefined;
}

function backupToFlag(help: string): Flag<BackupDestination> {
  const parse = (location: string): BackupDestination =>
    location === NO_BACKUPS ? { location } : { location, mistake: explainLookalike(parseLocation(location)) };
  return { ...locationFlag(help), fallback: { location: "" }, parse };
}

export function describeMistake({ location, mistake }: BackupDestination): string | undefined {
  return mistake && `--backup-to (QUORATE_BACKUP_TO) is ${JSON.stringify(location)}, but ${mistake}`;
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
  "backup-to": backupToFlag(
    "directory, s3://BUCKET/PREFIX or rclone:REMOTE:PATH for encrypted backups, or none to turn backups off; needs a join URL",
  ),
  "backup-interval": duration("time between full backups", "1h", 1000, WEEK_MS),
  "backup-piece-interval": pieceIntervalFlag(),
  "backup-keep": retentionFlag("last=24,hourly=24,daily=14,weekly=9"),
};
