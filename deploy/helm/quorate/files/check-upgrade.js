/**
 * Fails an upgrade that could cost the cluster its quorum. The disruption budget cannot do that: a StatefulSet's
 * rollout ignores it, and stops a healthy pod even while another one is down.
 */
import { resolveSrv } from "node:dns/promises";
import { setTimeout as sleep } from "node:timers/promises";

/** An election or a defragmentation should only delay an upgrade. */
const PATIENCE_MS = 20_000;
const REQUEST_TIMEOUT_MS = 10_000;
const replicas = Number(process.env.REPLICAS);

/** Returns the pods that have an address. There are none when Argo CD runs this hook before an installation. */
async function listPods() {
  try {
    const records = await resolveSrv(`_status._tcp.${process.env.DOMAIN}`);
    // A pod with an IPv4 and an IPv6 address can have two records.
    return [...new Set(records.map(({ name }) => name))].toSorted();
  } catch (error) {
    if (error.code === "ENOTFOUND" || error.code === "ENODATA") return [];
    throw error;
  }
}

/** Sends a request to a pod's status port. */
async function ask(host, path) {
  try {
    const response = await fetch(`http://${host}:2385${path}`, {
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    });
    return { host, ok: response.ok, text: (await response.text()).trim() };
  } catch {
    return { host, ok: false, text: `${getPodName(host)} does not answer` };
  }
}

const getPodName = (host) => host.split(".")[0];
const getOrdinal = (host) => Number(getPodName(host).split("-").at(-1));

/** Returns why the upgrade is unsafe, or undefined. */
async function findObstacle() {
  const pods = await Promise.all((await listPods()).map((host) => ask(host, "/readyz")));
  const ready = pods.filter(({ ok }) => ok).map(({ host }) => host);
  const surplus = ready.filter((host) => getOrdinal(host) >= replicas).map(getPodName);
  if (surplus.length > 0)
    return `it would delete the pods of the members ${surplus.join(", ")}; first run \`quorate resize ${replicas}\``;
  // A single member has no quorum to protect.
  if (pods.length === 0 || replicas === 1) return undefined;
  if (ready.length === 0) return pods.map(({ text }) => text).join("; ");

  const verdict = await ask(ready[0], "/safe-to-stop");
  return verdict.ok || (await isGrowing(ready)) ? undefined : verdict.text;
}

/** Whether the cluster only lacks the pods that this upgrade adds, as it does after `quorate resize`. */
async function isGrowing(ready) {
  const { text } = await ask(ready[0], "/metrics");
  const voters = Number(/^quorate_agent_voters (\d+)$/m.exec(text)?.[1]);
  // An even number means that a member is being replaced.
  return voters < replicas && voters % 2 === 1 && ready.length === voters;
}

const deadline = Date.now() + PATIENCE_MS;
for (;;) {
  const obstacle = await findObstacle().catch((error) => `cannot list the pods: ${error.message}`);
  if (obstacle === undefined) break;
  if (Date.now() >= deadline) {
    console.log(`The upgrade is unsafe, so nothing has changed: ${obstacle}.`);
    console.log("Run `quorate status` in a pod for details. If this upgrade is the repair, add --no-hooks.");
    process.exit(1);
  }
  await sleep(2000);
}
