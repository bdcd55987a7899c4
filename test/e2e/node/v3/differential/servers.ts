/** Starts two new single-member clusters to compare. */

import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { READY, startMember, waitForClusterVersion } from "#test/support/lab/etcd.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { drawBatchFlags } from "./batch-flags.ts";
import type { Pair } from "./run.ts";
import { Server } from "./server.ts";

/** Passwords are hashed often here, and need not be safe. */
const FLAGS = ["--bcrypt-cost", "4"];

/**
 * Starts both servers.
 * @param seed Chooses the batch sizes.
 */
export async function openPair(
  lab: Lab,
  kinds: readonly [EtcdBinaries, EtcdBinaries],
  seed: number,
): Promise<Pair> {
  const members = await Promise.all(
    kinds.map(async (kind) => {
      const peerPort = await getFreePort();
      const flags = [
        "--initial-cluster",
        `m=http://127.0.0.1:${peerPort}`,
        ...FLAGS,
        ...drawBatchFlags(kind, seed, "20ms"),
      ];
      // Ports are reused, so they cannot name the directory.
      const dataDir = mkdtempSync(join(lab.dir, "m-"));
      const member = await startMember(lab, kind, { name: "m", peerPort, dataDir, flags });
      await member.program.waitForOutput(READY);
      await waitForClusterVersion(member.clientUrl);
      return { ...member, flags };
    }),
  );
  const [reference, subject] = members;
  if (reference === undefined || subject === undefined) throw new Error("there are two servers");
  const left = new Server(new URL(reference.clientUrl).host);
  const right = new Server(new URL(subject.clientUrl).host);
  let { program } = subject;
  return {
    servers: [left, right],
    restartSubject: async (signal) => {
      await program.stop(signal);
      ({ program } = await startMember(lab, kinds[1], subject));
      await program.waitForOutput(READY);
      await right.waitForConnection();
    },
    close: async () => {
      left.close();
      right.close();
      await Promise.all([reference.program.stop("SIGKILL"), program.stop("SIGKILL")]);
    },
  };
}
