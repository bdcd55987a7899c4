/** Every error of a single member has the code and text of etcd 3.5, and the surrounding responses also match. */
import { expect, test } from "vitest";
import { type EtcdBinaries, etcd35, hasPatch, quorateNode } from "#test/support/lab/binaries.ts";
import { startLoner } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { RawClient } from "./client.ts";
import * as script from "./script.ts";

const PARTS: readonly ((session: script.Session) => Promise<void>)[] = [
  script.keys,
  script.transactions,
  script.leases,
  script.watches,
  script.members,
  script.maintenance,
  script.alarms,
  script.concurrency,
  script.users,
  script.strangers,
  script.callers,
];

async function play(
  lab: Lab,
  server: EtcdBinaries,
  name: string,
  parts: typeof PARTS,
): Promise<readonly string[]> {
  const { clientPort } = await startLoner(lab, server, name);
  const client = new RawClient(`127.0.0.1:${clientPort}`);
  lab.onClose(() => client.close());
  const session = new script.Session(client);
  for (const part of parts) await part(session);
  return session.lines;
}

test("etcd 3.5 and quorate return the same error codes and messages", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const [, quorate] = openLab(context, quorateNode);
  const parts = PARTS.filter((part) => part !== script.strangers || hasPatch(etcd, 30));
  const [theirs, ours] = await Promise.all([
    play(lab, etcd, "etcd", parts),
    play(lab, quorate, "quorate", parts),
  ]);
  expect(ours).toEqual(theirs);
  const refusals = new Set(ours.flatMap((asked) => asked.match(/^ {2}\d+ .*/gm) ?? []));
  // This guards against one mistake in the test causing all the errors.
  expect(refusals.size).toBeGreaterThan(50);
});
