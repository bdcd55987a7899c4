/** Two new clusters of one, to be compared. */

import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { agreedVersion, READY, startMember } from "#test/support/lab/etcd.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { freePort } from "#test/support/ports.ts";
import type { Pair } from "./run.ts";
import { Server } from "./server.ts";

/** Passwords are hashed often here, and need not be safe. */
const FLAGS = ["--bcrypt-cost", "4"];

export async function openPair(lab: Lab, kinds: readonly [EtcdBinaries, EtcdBinaries]): Promise<Pair> {
  const members = await Promise.all(
    kinds.map(async (kind) => {
      const peerPort = await freePort();
      const flags = ["--initial-cluster", `m=http://127.0.0.1:${peerPort}`, ...FLAGS];
      // Ports are reused, so they cannot name the directory.
      const dataDir = mkdtempSync(join(lab.dir, "m-"));
      const member = await startMember(lab, kind, { name: "m", peerPort, dataDir, flags });
      await member.program.says(READY);
      await agreedVersion(member.clientUrl);
      return member;
    }),
  );
  const [left, right] = members.map(({ clientUrl }) => new Server(new URL(clientUrl).host));
  if (left === undefined || right === undefined) throw new Error("there are two servers");
  return {
    servers: [left, right],
    close: async () => {
      left.close();
      right.close();
      await Promise.all(members.map(async ({ program }) => program.stop("SIGKILL")));
    },
  };
}
