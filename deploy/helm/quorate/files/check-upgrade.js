/**
 * Fails an upgrade that would rename the release's objects, keep its pods from starting, or cost the cluster its quorum.
 * The disruption budget cannot protect the quorum: a StatefulSet's rollout ignores it, and stops a healthy pod even while
 * another one is down. Every other upgrade must pass, because a GitOps tool can only repair a release by upgrading it.
 *
 * The hook has no API rights, so it learns everything from DNS and from the agents. check-upgrade.yaml has its settings.
 */
import { lookup, resolveSrv } from "node:dns/promises";
import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

/** Long enough for an election, for a cached DNS answer to expire, and for the agents to learn of a new size. */
const PATIENCE_MS = 45_000;
const REQUEST_TIMEOUT_MS = 10_000;
const SECRET_FOLDER = "/etc/quorate/join";

/**
 * Returns why the values do not fit the installed release, or undefined. Waiting would not change that.
 * @param upgrade The hook's settings, and `secretKeys`, which are the keys of the join URL's Secret.
 * @param network As `openNetwork` returns it.
 */
export async function findMistake(upgrade, network) {
  const { mode, name, releaseName, namespace, secretKeys } = upgrade;
  const { findPort } = network;
  // Helm would rewrite the clients' Service before Kubernetes rejects the rest.
  if (await findPort(name, mode === "cluster" ? "http" : "client"))
    return `the mode of ${name} is not ${mode}; check the release's name and your values`;

  // Other charts have Services with the same names and ports called "client" or "http", so look for what only ours has.
  const isInstalled = async (each) =>
    mode === "cluster" ? findPort(`${each}-members`, "agent") : (await findPort(each, "http")) === 8087;
  const prefix = `owner.${namespace}.`;
  const owners = secretKeys.filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length));
  const formerNames = (await isInstalled(name)) ? [] : [...owners, releaseName].filter(Boolean);
  for (const former of formerNames)
    if (await isInstalled(former))
      return (
        `it would rename ${former} to ${name}, which would start without its data; set fullnameOverride to ${former}. ` +
        `If you are adding a subchart beside ${former}, set it to ${name} instead, and do not share a Secret`
      );
  if (mode !== "cluster" || owners.includes(name)) return undefined;

  // The pods of a release with a copied Secret have never started. Never advise to let them.
  const answers = await askMembers(network);
  const isRunning = answers.some(({ answered }) => answered) || (await findPort(`${name}-ready`, "status"));
  return isRunning ? `the new pods would not start, because ${explainSecret(upgrade)}` : undefined;
}

/** Says what to do about a Secret that lacks this release's owner key. */
function explainSecret({ name, namespace, secret, secretKeys }) {
  if (!secretKeys.includes("QUORATE_JOIN_URL"))
    return `the Secret ${secret} is missing, or has no QUORATE_JOIN_URL; create it first, or correct cluster.existingSecret`;
  const ownerKey = `owner.${namespace}.${name}`;
  const otherKey = secretKeys.find((key) => key.startsWith("owner."));
  if (otherKey !== undefined)
    return (
      `the Secret ${secret} has the key ${otherKey} instead of ${ownerKey}. Unless that is a typo, it belongs to another release, ` +
      "so set cluster.existingSecret to this release's own Secret"
    );
  return `the Secret ${secret} lacks the key ${ownerKey}; add it with any value, unless the Secret belongs to another release`;
}

/** Returns why the upgrade could cost a cluster its quorum right now, or undefined. It takes what `findMistake` takes. */
export async function findObstacle({ name, replicas, revisionPort }, network) {
  const answers = await askMembers(network);
  const { listReady } = network;
  // If another network policy keeps the hook from all pods, only the kubelet's verdict is left.
  const isCutOff = !answers.some(({ answered }) => answered);
  const serving = isCutOff ? await listReady() : answers.filter(({ ok }) => ok).map(({ pod }) => pod);
  if (serving.length === 0) {
    // There is no quorum to protect, unless this is only an election. Argo CD also runs the hook before an installation.
    const isDown = isCutOff || (await listReady()).length === 0;
    return isDown ? undefined : answers.map(({ text }) => text).join("; ");
  }

  const surplus = serving.filter((pod) => getOrdinal(pod) >= replicas);
  const resize = `first run \`quorate resize ${replicas}\``;
  if (surplus.length > 0) return `it would delete the pods of the members ${surplus.join(", ")}; ${resize}`;
  // A gauge that is missing is NaN, which passes both comparisons.
  const metrics = isCutOff ? "" : (await network.ask(serving[0], "/metrics")).text;
  const voters = readGauge(metrics, "quorate_agent_voters");
  const size = readGauge(metrics, "quorate_agent_wanted_voters");
  if (Math.min(voters, size) > replicas)
    return `the cluster has ${voters} voters, which all need a pod; ${resize}`;
  if (size < replicas)
    return `the cluster's size is ${size}, so more pods would never become ready; ${resize}`;
  const restartsNothing = await network.findPort(`${name}-ready`, revisionPort);
  if (restartsNothing || replicas === 1) return undefined;

  // The agent of a terminating pod looks healthy until its preStop hook ends, but the Service no longer lists it.
  const ready = (await listReady()).filter((pod) => serving.includes(pod));
  const pods = Array.from({ length: replicas }, (_, ordinal) => `${name}-${ordinal}`);
  const down = pods.filter((pod) => !ready.includes(pod));
  if (down.length === 0) {
    const verdict = isCutOff ? undefined : await network.ask(ready[0], "/safe-to-stop");
    return verdict?.ok === false ? verdict.text : undefined;
  }
  // A rollout goes from the highest number to the lowest, and waits for each pod. So if only the highest pods are down,
  // as after a wrong setting or before the cluster grows, they are back before a healthy one stops.
  const goesFirst = ready.length > 0 && getOrdinal(down[0]) === ready.length;
  return goesFirst ? undefined : `${down[0]} is not ready, and the rollout would stop another pod first`;
}

async function askMembers(network) {
  const pods = await network.listMembers();
  return Promise.all(pods.map((pod) => network.ask(pod, "/readyz")));
}

const readGauge = (metrics, name) => Number(new RegExp(`^${name} (\\d+)$`, "m").exec(metrics)?.[1]);
const getOrdinal = (pod) => Number(pod.split("-").at(-1));

/** Waits for a DNS query, and returns no records if the name does not exist. */
async function orNone(query) {
  try {
    return await query;
  } catch (error) {
    if (error.code === "ENOTFOUND" || error.code === "ENODATA") return [];
    throw error;
  }
}

function openNetwork({ name, domain }) {
  const findRecords = (service, port) => orNone(resolveSrv(`_${port}._tcp.${service}.${domain}`));
  const findAddresses = async (host) =>
    (await orNone(lookup(`${host}.${domain}.`, { all: true }))).map(({ address }) => address);
  const listMembers = async () =>
    (await findRecords(`${name}-members`, "status")).map((record) => record.name.split(".")[0]).toSorted();

  return {
    /** Returns the number of a Service's named port, or undefined. A headless Service also needs a pod with that port. */
    findPort: async (service, port) => (await findRecords(service, port))[0]?.port,

    /** Returns the names of all pods that have an address. */
    listMembers,

    /** Returns the pods that are ready and not terminating. Their Service only knows their addresses, and not their names. */
    async listReady() {
      const readyAddresses = await findAddresses(`${name}-ready`);
      const ready = [];
      for (const pod of await listMembers()) {
        const addresses = await findAddresses(`${pod}.${name}-members`);
        if (addresses.some((address) => readyAddresses.includes(address))) ready.push(pod);
      }
      return ready;
    },

    /** Sends a request to a member's status port. */
    async ask(pod, path) {
      try {
        const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
        const response = await fetch(`http://${pod}.${name}-members.${domain}:2385${path}`, { signal });
        return { pod, answered: true, ok: response.ok, text: (await response.text()).trim() };
      } catch {
        return { pod, answered: false, ok: false, text: `${pod} does not answer` };
      }
    },
  };
}

function reject(reason) {
  console.log(`The upgrade is unsafe, so nothing has changed: ${reason}.`);
  console.log("See `quorate docs cluster/helm-operations if-the-check-rejects-an-upgrade`.");
  process.exit(1);
}

async function main() {
  const upgrade = JSON.parse(process.env.UPGRADE);
  upgrade.secretKeys = upgrade.mode === "cluster" ? readdirSync(SECRET_FOLDER) : [];
  const network = openNetwork(upgrade);
  const mistake = await findMistake(upgrade, network);
  if (mistake !== undefined) reject(mistake);
  if (upgrade.mode !== "cluster") return;

  const deadline = Date.now() + PATIENCE_MS;
  let reported;
  for (;;) {
    const obstacle = await findObstacle(upgrade, network);
    if (obstacle === undefined) return;
    if (Date.now() >= deadline) reject(obstacle);
    // Helm's own timeout may come first, and the log must not be empty then.
    if (obstacle !== reported) console.log(`Waiting: ${obstacle}.`);
    reported = obstacle;
    await sleep(2000);
  }
}

// A test imports the rules without these settings.
if ("UPGRADE" in process.env) await main();
