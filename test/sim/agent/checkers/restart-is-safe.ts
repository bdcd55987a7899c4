/**
 * Without `--force`, `quorate restart` never stops a member that the quorum needs, or a healthy voter while another one
 * is down or stopping.
 */
import type { AgentApi, RestartOrder, RestartResult } from "#agent/rules/agent-api.ts";
import type { EtcdMember } from "../etcd/etcd-member.ts";
import { listVoters } from "../etcd/log.ts";
import type { Host } from "../host.ts";

const NAME = "restart-is-safe";
/** An agent waits this long for the others' answers, and a member notices the loss of its leader about as late again. */
const UNNOTICED_MS = 5000;

/** The members that an order has stopped. */
const ordered = new WeakSet<EtcdMember>();

/** Passes an order to a machine's agent, and checks what the agent does with it. */
export async function watchRestart(host: Host, order: RestartOrder, api: AgentApi): Promise<RestartResult> {
  const { world, member, name } = host;
  const isCurrent = (await api.status()).run === order.run;
  const wasStopping = member?.isShuttingDown;
  const sinceMs = world.time.now;
  const served = member?.serves === true;
  const result = await api.restart(order);
  if (result.waitingFor !== undefined) world.reach("restart held back");
  if (member === undefined || wasStopping || result.waitingFor !== undefined) return result;
  // The supervisor stops the member within the same moment.
  await world.time.sleep(0);
  if (!member.isShuttingDown || host.agent?.stop.signal.aborted || ordered.has(member)) return result;
  if (!isCurrent) return result;
  ordered.add(member);
  const { cluster } = member.data;
  // Two copies of a disk answer for the same member, and a paused agent acts on old answers.
  if (order.force || cluster.hasRunCopy || host.pausedUntilMs > sinceMs) return result;

  const others = listVoters(cluster.committed).filter(({ id }) => id !== member.id);
  const isVoter = others.length < listVoters(cluster.committed).length;
  const rivals = world.hosts.flatMap(({ member: other }) =>
    other !== member && other?.data.cluster === cluster ? other : [],
  );
  const kept = others.filter(
    ({ id }) =>
      (cluster.heardAtMs.get(id) ?? 0) >= sinceMs - UNNOTICED_MS &&
      !rivals.some((rival) => rival.id === id && ordered.has(rival)),
  );
  const wasHealthy = served && (cluster.servedAtMs.get(member.id) ?? 0) >= world.time.now - 500;
  if (!isVoter || !member.isReady) return result;
  world.reach(wasHealthy ? "restarted a healthy voter" : "restarted a sick member");
  world.check(
    kept.length > (others.length + 1) / 2,
    NAME,
    `${name} restarts, and ${kept.length} voters remain`,
  );
  world.check(
    !wasHealthy || kept.length === others.length,
    NAME,
    `${name} restarts while another voter is down`,
  );
  return result;
}
