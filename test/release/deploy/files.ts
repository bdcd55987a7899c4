/** Prepares the files in deploy/ for tests, and starts the cluster that they describe. */
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { type Member, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";

export const DEPLOY = join(import.meta.dirname, "../../../deploy");

/** Copies a file with this test's paths and addresses. @throws Error if a text to replace is not in the file. */
export function copyDeployFile(
  lab: Lab,
  file: string,
  replaced: Readonly<Record<string, string>> = {},
): string {
  let text = readFileSync(join(DEPLOY, file), "utf8");
  for (const [from, to] of Object.entries(replaced)) {
    if (!text.includes(from)) throw new Error(`${file} has no ${JSON.stringify(from)}`);
    text = text.replaceAll(from, to);
  }
  const copy = join(lab.dir, basename(file));
  writeFileSync(copy, text);
  return copy;
}

export const MEMBERS: readonly string[] = ["10.0.1.10", "10.0.1.11", "10.0.1.12"];

/** Three members, in a namespace that has their addresses. */
export async function startMembers(
  lab: Lab,
  kind: EtcdBinaries,
  place: Place,
  flags: readonly string[],
): Promise<readonly Member[]> {
  const ports = { clientPort: 2379, peerPort: 2380 };
  const members = await Promise.all(
    MEMBERS.map(async (host, i) =>
      startMember(lab, kind, { name: `infra${i}`, host, place, flags, ...ports }),
    ),
  );
  await waitUntilReady(members);
  return members;
}
