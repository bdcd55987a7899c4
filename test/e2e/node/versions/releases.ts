/** The programs for the tests in this folder. */
import type { TestContext } from "vitest";
import type { MinorVersion } from "#etcd-api/proto/etcd-version.ts";
import {
  type EtcdBinaries,
  etcd34,
  etcd35,
  etcd36,
  etcd37,
  nothing,
  previousNode,
  quorateNode,
  requireFound,
} from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";

const RELEASES = {
  "3.4": etcd34,
  "3.5": etcd35,
  "3.6": etcd36,
  "3.7": etcd37,
  quorate: quorateNode,
  previous: previousNode,
};

type Name = MinorVersion | "quorate" | "previous";

/** Returns a lab and the named programs, or skips the test. */
export function openReleases<const T extends readonly Name[]>(
  context: TestContext,
  ...names: T
): readonly [Lab, ...{ [K in keyof T]: EtcdBinaries }] {
  const [lab] = openLab(context, nothing);
  const programs = names.map((name) => requireFound(context, RELEASES[name]));
  return [lab, ...(programs as { [K in keyof T]: EtcdBinaries })];
}

export function withClusterVersion(quorate: EtcdBinaries, minor: MinorVersion): EtcdBinaries {
  return { ...quorate, command: ["node", `--cluster-version=${minor}`] };
}
