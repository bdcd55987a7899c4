/** test/e2e/agent/recovery has the other member programs, and the situations off the normal path. */
import { expect, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { recoverAndRestore } from "./recover-and-restore.ts";

test("etcd and a node with TLS and users keep their keys, leases and users across a recovery and a restore", async (context) => {
  const [lab, kinds] = openLab(context, requireBoth(etcd35, quorateNode));
  await expect(recoverAndRestore(lab, kinds, { hasTls: true, hasUsers: true })).resolves.toBeUndefined();
});
