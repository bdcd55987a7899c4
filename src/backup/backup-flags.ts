/** The flags for backups, which are the same in every command. Pure. */

import { UsageError } from "#lib/errors.ts";
import { UNEXPANDED } from "#lib/flags/check-text.ts";
import { type Flag, integer, text, withoutVariable } from "#lib/flags/flags.ts";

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

/** @throws Error unless the location is a directory, `s3://BUCKET/PREFIX` or `rclone:REMOTE:PATH`. */
export function parseLocation(given: string): string {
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
}

const AS_FOLDER = "for a folder of that name, begin with ./";

/** Each of these is a valid name, but would put the backups somewhere else than the operator thinks. */
const LOOKALIKES: readonly (readonly [RegExp, string])[] = [
  [/\s#|^#/, "the comment would be part of the name; put it on a line of its own"],
  [/\r$/, "it ends with a carriage return; save the file that sets it with Unix line endings"],
  [/^\s|\s$|\p{Cc}/u, "it has outer white space or a control character; remove that"],
  ...UNEXPANDED,
  [
    /^(?:none|off|no|false|disabled?|null|0|on|yes|true|enabled?|1|-)$/i,
    `it would be a folder on this machine; only \`quorate join --backup-to ${NO_BACKUPS}\` turns backups off, and ${AS_FOLDER}`,
  ],
  // A colon in a time of day does not name a host. But `s3//bucket` lacks its colon, and `nas.example.com/etcd` is no folder.
  [
    /^(?!s3:\/\/|rclone:|[^/:]*\d\d:\d\d)[^/]*:|^\\|^\/\/[^/]|^(?:s3|gs|https?|rclone)\/\/|^(?:[\w-]+\.){2,}[a-z]{2,}\/|^\d+(?:\.\d+){3}\//i,
    `it would be a folder on this machine; for another machine or a cloud, write rclone:REMOTE:PATH or s3://BUCKET/PREFIX, and ${AS_FOLDER}`,
  ],
];

/** Says what is wrong with a name that only looks like a place for backups, and what to write instead. */
export function explainLookalike(location: string): string | undefined {
  return LOOKALIKES.find(([pattern]) => pattern.test(location))?.[1];
}

/** Returns the advice for a location in which no backup was found. */
export function adviseOnLocation(location: string, otherwise: string): string {
  const mistake = explainLookalike(location);
  return mistake === undefined ? otherwise : `check ${JSON.stringify(location)}, because ${mistake}`;
}

/** A location to read. It takes any name as it is, so that it finds backups that were stored under a mistaken one. */
export function locationFlag(help: string): Flag<string> {
  return { ...text(help, "", "DIR|URL"), isVerbatim: true, parse: parseLocation };
}

/** A location to write to. */
export function destinationFlag(help: string): Flag<string> {
  const parse = (given: string): string => {
    const mistake = explainLookalike(parseLocation(given));
    if (mistake !== undefined) throw new Error(mistake);
    return given;
  };
  return { ...locationFlag(help), parse };
}

/** `--backup-from`, for a command that reads a cluster's backups itself. It is empty if backups are switched off. */
export function sourceFlag(help: string): Flag<string> {
  const flag = locationFlag(`${help}; defaults to QUORATE_BACKUP_TO`);
  const parse = (given: string): string => (given === NO_BACKUPS ? "" : flag.parse(given));
  return withoutVariable({ ...flag, acceptsEmpty: true, parse, fallbackVariable: "QUORATE_BACKUP_TO" });
}

export const REVISION_FLAG = withoutVariable({
  ...integer("go back to exactly this revision, instead of to a time", 0, 1, Number.MAX_SAFE_INTEGER),
  shown: "",
});
