/** `cluster-health`. Source: etcd `etcdctl/ctlv2/command/cluster_health.go@v3.4.23`. */
import { setTimeout as sleep } from "node:timers/promises";
import { boolean, withShort } from "#lib/flags/flags.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import { Failure, failingWith } from "#tools/ctl/exit.ts";
import { onInterrupt } from "#tools/ctl/interruption.ts";
import { write } from "#tools/ctl/output.ts";
import type { V2Client } from "../client.ts";
import { parseBody, RequestError, SERVER_ERROR, V2ExitCode } from "../failures.ts";
import { listMembers, type V2Member } from "../members.ts";
import type { V2Session } from "../session.ts";

const EVERY_SECONDS = 10;

export const clusterHealth: Command<V2Session> = command({
  usage: "cluster-health [options]",
  flags: { forever: withShort("f", boolean("repeat the check every 10 seconds")) },
  async run(session, _args, { forever }) {
    const client = await session.connectWithoutSync();
    const members = await failingWith(SERVER_ERROR, membersOf(client, session));
    const { signal } = onInterrupt();
    for (;;) {
      let healthy = 0;
      for (const member of members) if (await isHealthy(client, session, member)) healthy += 1;
      if (healthy === members.length) write("cluster is healthy\n");
      else write(healthy === 0 ? "cluster is unavailable\n" : "cluster is degraded\n");
      if (!forever && healthy === members.length) return;
      if (!forever) throw new Failure(V2ExitCode.unhealthy, "");
      write(`\nnext check after ${EVERY_SECONDS} second...\n\n`);
      await sleep(EVERY_SECONDS * 1000, undefined, { signal }).catch(() => undefined);
      if (signal.aborted) return;
    }
  },
});

async function membersOf(client: V2Client, session: V2Session): Promise<readonly V2Member[]> {
  try {
    return await listMembers(client, session.limits());
  } catch (error) {
    write("cluster may be unhealthy: failed to list members\n");
    throw error;
  }
}

async function isHealthy(
  client: V2Client,
  session: V2Session,
  { id, clientURLs }: V2Member,
): Promise<boolean> {
  if (clientURLs.length === 0) {
    write(`member ${id} is unreachable: no available published client urls\n`);
    return false;
  }
  for (const url of clientURLs) {
    try {
      const { body } = await client.sendTo(url, { method: "GET", path: "/health" }, session.limits());
      const { health } = parseBody(body) as { readonly health?: unknown };
      const isOk = String(health) === "true";
      const state = isOk ? "healthy" : "unhealthy";
      write(`member ${id} is ${state}: got ${state} result from ${url}\n`);
      return isOk;
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      write(`failed to check the health of member ${id} on ${url}: Get "${url}/health": ${error.message}\n`);
    }
  }
  write(`member ${id} is unreachable: [${clientURLs.join(" ")}] are all unreachable\n`);
  return false;
}
