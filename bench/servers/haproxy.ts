/** HAProxy with health checks, which is the usual way to keep clients away from a member that has stopped. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { findFreePort, type Running } from "../processes.ts";
import { createServerFolder, type Run } from "../run.ts";
import type { FakeCluster } from "./fake-members.ts";

/** Starts an HAProxy that checks the peer URL of each member every `intervalMs`. */
export async function startHaproxy(
  run: Run,
  name: string,
  clusters: readonly FakeCluster[],
  intervalMs: number,
): Promise<Running> {
  const address = `127.0.0.1:${await findFreePort()}`;
  const backends = clusters.flatMap(({ members }, at) => [
    `backend cluster${at}`,
    "  option httpchk GET /members",
    ...members.map(
      (it) => `  server ${it.name} ${new URL(it.peerUrls.join()).host} check inter ${intervalMs}`,
    ),
  ]);
  const path = join(createServerFolder(run, name), "haproxy.cfg");
  writeFileSync(
    path,
    `global
  maxconn 1000
defaults
  mode http
  timeout connect 5s
  timeout client 5s
  timeout server 5s
frontend health
  bind ${address}
  monitor-uri /health
${backends.join("\n")}
`,
  );
  const isReady = async (): Promise<boolean> => (await fetch(`http://${address}/health`)).ok;
  return run.processes.start("server", "haproxy", ["-db", "-f", path], isReady);
}
