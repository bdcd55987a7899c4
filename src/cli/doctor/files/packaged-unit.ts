/** A stand-in for deploy/systemd/quorate-member.service, for when doctor has only the unit's environment file. */
import { MEMBER_ENV_FILE } from "#discovery-api/signed/secret-flags.ts";
import { createFileTree, type FileTree } from "./file-tree.ts";

export const PACKAGED_UNIT_NAME = "quorate-member.service";

const UNIT = `[Service]
Environment=ETCD_DATA_DIR=/var/lib/quorate-member QUORATE_DISCOVERY_FALLBACK=wait MEMBER_COMMAND=etcd
EnvironmentFile=${MEMBER_ENV_FILE}
ExecStart=quorate join -- $MEMBER_COMMAND`;

/** Returns the unit and its environment file. @param settings The text of that file. */
export function createPackagedFiles(settings: string): FileTree {
  return createFileTree(
    new Map([
      [`/usr/lib/systemd/system/${PACKAGED_UNIT_NAME}`, UNIT],
      [MEMBER_ENV_FILE, settings],
    ]),
  );
}
