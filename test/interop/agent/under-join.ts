/** Starts machines with a join URL, as real etcd under `quorate join` or as `quorate node`. */

import { read } from "#test/support/hostile/hostile-service.ts";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import type { Report, SignedState } from "#wire/signed/messages.ts";

/** The first line of a script that stands in for etcd, and that must not act when `quorate join` only tries its settings. */
export const PASS_TRIAL = "case $ETCD_DATA_DIR in */trial/data) exit 0;; esac";

export function underJoin(etcd: EtcdBinaries, joinUrl: string): EtcdBinaries {
  const command = ["join", "--discovery", joinUrl, "--replace-after=1s", "--", etcd.etcd];
  return { ...etcd, etcd: QUORATE, command };
}

export function asNode(etcd: EtcdBinaries, joinUrl: string): EtcdBinaries {
  return { ...etcd, etcd: QUORATE, command: ["node", "--discovery", joinUrl, "--replace-after=1s"] };
}

/** Waits until the token's report lists exactly these members, started and voting. */
export function reported(joinUrl: string, ...names: string[]): Promise<Report> {
  return eventually(`the token lists ${names.join(", ")}`, async () => {
    const state = (await (await fetch(joinUrl.replace(/#.*/, "?signed"))).json()) as SignedState;
    const report = state.report && read<"report">(state.report);
    const listed = report?.members.map((it) => (it.isLearner || it.clientUrls.length === 0 ? "" : it.name));
    return listed?.toSorted().join() === names.toSorted().join() ? report : undefined;
  });
}
