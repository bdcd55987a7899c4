/** Finds the version of the wrapped program in what it has printed, which also works through a script or `docker run`. */
import type { ProgramVersion } from "#agent/rules/membership/check-version.ts";
import { getVersionRange } from "#etcd/cluster/presented-version.ts";
import { ETCD_RELEASES, type MinorVersion } from "#wire/proto/etcd-version.ts";
import type { EtcdCommand } from "../settings/etcd-command.ts";

/** The output of `--version` and the log of etcd 3.4 have the first form, and the log of later releases has the second. */
const ETCD_VERSION = /(?:etcd Version: |"etcd-version": ?")(3\.\d{1,3}\.[\w.+-]{1,26})/;
const NODE_VERSION = /^quorate Version: |quorate-version/m;
const MINORS = Object.keys(ETCD_RELEASES) as readonly MinorVersion[];

/** Parses the output of `--version`, or the log of a start. */
export function parseProgramVersion(
  output: string,
  etcd: Pick<EtcdCommand, "readSetting">,
): ProgramVersion | undefined {
  if (NODE_VERSION.test(output)) return getNodeVersion(etcd);
  const [, own] = ETCD_VERSION.exec(output) ?? [];
  if (own === undefined) return undefined;
  // Late releases of 3.4 have this flag for a downgrade. With any other release, the trial start would have failed on
  // it.
  const followsNext = /^(?:1|t|true)$/i.test(etcd.readSetting("next-cluster-version-compatible"));
  return { own, newest: followsNext ? ETCD_RELEASES["3.5"] : undefined };
}

/** Returns the versions of etcd that `quorate node` can act as. */
export function getNodeVersion(etcd: Pick<EtcdCommand, "readSetting">): ProgramVersion {
  const pinned = MINORS.find((minor) => minor === etcd.readSetting("cluster-version"));
  const { version, newestVersion } = getVersionRange(pinned);
  return { own: version, newest: newestVersion, isNode: true };
}
