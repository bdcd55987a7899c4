/** Starts machines with a join URL, with real etcd or `quorate node` under `quorate join`. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { isJoinUrl, isSigned, toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import type { Report, SignedState } from "#discovery-api/signed/messages.ts";
import { read } from "#test/support/hostile/hostile-service.ts";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Lab } from "#test/support/lab/lab.ts";

/** The first line of a script that stands in for etcd, and that must not act when `quorate join` only tries its settings. */
export const PASS_TRIAL = "case $ETCD_DATA_DIR in */trial/data|*/quorate-trial-*/data) exit 0;; esac";

/** Returns a member program that passes its trial, and otherwise runs the shell commands in `body`. */
export function writeStandIn(lab: Lab, etcd: EtcdBinaries, name: string, body: string): EtcdBinaries {
  const file = join(lab.dir, name);
  writeFileSync(file, `#!/bin/sh\n${PASS_TRIAL}\n${body}\n`, { mode: 0o755 });
  return { ...etcd, etcd: file };
}

/** Returns the words after `quorate join --`, as a user types them. */
export function toMemberCommand({ etcd, command = [] }: EtcdBinaries): readonly string[] {
  return [etcd === QUORATE ? "quorate" : etcd, ...command];
}

/** Returns the flag of `quorate join` for a URL, which depends on the kind of its token. */
export function chooseUrlFlag(url: string): string {
  return isSigned(url) ? "--join-url" : "--discovery";
}

export function withAgent(etcd: EtcdBinaries, joinUrl: string, replaceAfter = "1s"): EtcdBinaries {
  const command = [
    "join",
    chooseUrlFlag(joinUrl),
    joinUrl,
    `--replace-after=${replaceAfter}`,
    "--",
    ...toMemberCommand(etcd),
  ];
  return { ...etcd, etcd: QUORATE, command, hasAgent: isJoinUrl(joinUrl) };
}

export function withAgentAndNode(etcd: EtcdBinaries, joinUrl: string): EtcdBinaries {
  return withAgent({ ...etcd, etcd: QUORATE, command: ["node"] }, joinUrl);
}

/** Waits until the token's report lists exactly these members, started and voting. */
export function waitForReport(joinUrl: string, ...names: string[]): Promise<Report> {
  return eventually(`the token lists ${names.join(", ")}`, async () => {
    const state = observe(await (await fetch(`${toPageUrl(joinUrl)}?signed`)).json()) as SignedState;
    const report = state.report && read<"report">(state.report);
    return report && hasVoters(report, names) ? report : undefined;
  });
}

/** Whether the report lists exactly these members, started and voting. */
export function hasVoters({ members }: Report, names: readonly string[]): boolean {
  const listed = members.map((it) => (it.isLearner || it.clientUrls.length === 0 ? "" : it.name));
  return listed.toSorted().join() === names.toSorted().join();
}

/** Returns the join URL that a command has printed. */
export function findJoinUrl(output: string): string {
  const url = /^quorate\+http:\S+$/m.exec(output)?.[0];
  if (url === undefined) throw new Error(`the command printed no join URL\n${output}`);
  return url;
}
