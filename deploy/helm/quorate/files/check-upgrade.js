/**
 * Fails an upgrade that could cost the cluster its quorum. The disruption budget cannot do that: a StatefulSet's
 * rollout ignores it, and stops a healthy pod even while another one is down.
 */
import { resolveSrv } from "node:dns/promises";
import { setTimeout as sleep } from "node:timers/promises";

/** Long enough for an election, for a cached DNS answer to expire, and for the agents to learn of a new size. */
const PATIENCE_MS = 45_000;
const REQUEST_TIMEOUT_MS = 10_000;
const { MODE, NAME, DOMAIN, REPLICAS } = process.env;
const replicas = Number(REPLICAS);

/** Returns the hosts behind a Service's named port, or none if there is no such port. */
async function listHosts(service, port) {
  try {
    const records = await resolveSrv(`_${port}._tcp.${service}.${DOMAIN}`);
    return records.map(({ name }) => name).toSorted();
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
const readGauge = (metrics, name) => Number(new RegExp(`^${name} (\\d+)$`, "m").exec(metrics)?.[1]);

/** Returns why the upgrade is unsafe, or undefined. */
async function findObstacle() {
  const hosts = await listHosts(`${NAME}-members`, "status");
  const pods = await Promise.all(hosts.map((host) => ask(host, "/readyz")));
  const ready = pods.filter(({ ok }) => ok).map(({ host }) => host);
  const surplus = ready.filter((host) => getOrdinal(host) >= replicas).map(getPodName);
  const resize = `first run \`quorate resize ${replicas}\``;
  if (surplus.length > 0) return `it would delete the pods of the members ${surplus.join(", ")}; ${resize}`;
  // Argo CD also runs this hook before an installation, and a single member has no quorum to protect.
  if (pods.length === 0 || replicas === 1) return undefined;
  if (ready.length === 0) return pods.map(({ text }) => text).join("; ");

  const { text: metrics } = await ask(ready[0], "/metrics");
  const size = readGauge(metrics, "quorate_agent_wanted_voters");
  if (size < replicas)
    return `the cluster's size is ${size}, so more pods would never become ready; ${resize}`;
  // After `quorate resize`, the cluster lacks the pods that this upgrade adds. An even number means a replacement instead.
  const voters = readGauge(metrics, "quorate_agent_voters");
  const isGrowing = voters < replicas && voters % 2 === 1 && ready.length === voters;
  const verdict = await ask(ready[0], "/safe-to-stop");
  if (!verdict.ok && !isGrowing) return verdict.text;

  // The agent of a terminating pod looks healthy until its preStop hook ends.
  const staying = await listHosts(`${NAME}-ready`, "status");
  return staying.length < ready.length ? "a member's pod is terminating or has only just started" : undefined;
}

function reject(reason) {
  console.log(`The upgrade is unsafe, so nothing has changed: ${reason}.`);
  console.log("If this upgrade is meant to repair a pod, see `quorate docs cluster/helm change-a-setting`.");
  process.exit(1);
}

// Helm would rewrite the clients' Service before Kubernetes rejects the rest.
const ofOtherMode = await listHosts(NAME, MODE === "cluster" ? "http" : "client");
if (ofOtherMode.length > 0)
  reject(`the mode of ${NAME} is not ${MODE}; check the release's name and your values`);

const deadline = Date.now() + PATIENCE_MS;
let reported;
for (let obstacle = await findObstacle(); obstacle !== undefined; obstacle = await findObstacle()) {
  if (Date.now() >= deadline) reject(obstacle);
  // Helm's own timeout may come first, and the log must not be empty then.
  if (obstacle !== reported) console.log(`Waiting: ${obstacle}.`);
  reported = obstacle;
  await sleep(2000);
}
