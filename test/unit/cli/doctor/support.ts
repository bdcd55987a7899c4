/** Runs doctor inside the test's process. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { onTestFinished } from "vitest";
import { diagnose } from "#cli/doctor/diagnose.ts";
import type { DiagnoseOptions } from "#cli/doctor/diagnose-cluster.ts";
import type { Finding } from "#cli/doctor/finding.ts";
import { readSubject } from "#cli/doctor/subject.ts";
import { NO_TLS } from "#net/pki/tls.ts";
import { getFreePort } from "#test/support/ports.ts";

/** Writes files into a temporary folder, and returns the folder. `@DIR@` in a text becomes its path. */
export function createFolderWith(files: Readonly<Record<string, string>> = {}): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-doctor-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text.replaceAll("@DIR@", folder));
  }
  return folder;
}

/** Returns the findings in the order of the report. */
export async function examine(
  things: readonly string[],
  command?: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<readonly Finding[]> {
  const options: DiagnoseOptions = {
    tls: NO_TLS,
    serviceTls: NO_TLS,
    peerTls: NO_TLS,
    timeoutMs: 60_000,
  };
  const sections = await diagnose(await readSubject(things, command, environment), options);
  // These two measure the machine, which other tests keep busy.
  return sections
    .flatMap(({ findings }) => findings)
    .filter(({ code }) => code !== "disk_slow" && code !== "election_timeout_short");
}

export const listCodes = (findings: readonly Finding[]): string[] => findings.map(({ code }) => code);

export const getFreeUrl = async (): Promise<string> => `http://127.0.0.1:${await getFreePort()}`;

export function buildMemberCommand(
  member: Readonly<Record<"name" | "dataDir" | "peerUrl" | "clientUrl", string>>,
  ...flags: readonly string[]
): string[] {
  const { name, dataDir, peerUrl, clientUrl } = member;
  return [
    "etcd",
    `--name=${name}`,
    `--data-dir=${dataDir}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    ...flags,
  ];
}
