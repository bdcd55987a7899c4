/** A stand-in for deploy/systemd/quorate-member.service, for when doctor has only the unit's environment file. */
import { MEMBER_ENV_FILE } from "#lib/flags/secret-flags.ts";

export const PACKAGED_UNIT_NAME = "quorate-member.service";

const UNIT = `[Service]
Environment=ETCD_DATA_DIR=/var/lib/quorate-member QUORATE_DISCOVERY_FALLBACK=wait MEMBER_COMMAND=etcd
EnvironmentFile=${MEMBER_ENV_FILE}
ExecStart=quorate join -- $MEMBER_COMMAND`;

/** Adds the unit if its environment file is among the files. @param files The text of each file, by path. */
export function addPackagedUnit(files: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  if (!files.has(MEMBER_ENV_FILE)) return files;
  return new Map([[`/usr/lib/systemd/system/${PACKAGED_UNIT_NAME}`, UNIT], ...files]);
}
