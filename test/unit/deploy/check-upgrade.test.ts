/** The rules of the chart's hook, with a pretended DNS and pretended agents. test/release/kubernetes runs the hook itself. */
import { join } from "node:path";
import { expect, test } from "vitest";

type Rule = (upgrade: object, network: object) => Promise<string | undefined>;
const HOOK = join(import.meta.dirname, "../../../deploy/helm/quorate/files/check-upgrade.js");
const { findMistake, findObstacle } = (await import(HOOK)) as Record<"findMistake" | "findObstacle", Rule>;

const UPGRADE = {
  mode: "cluster",
  name: "etcd",
  namespace: "team",
  replicas: 3,
  revisionPort: "revision-new",
  secret: "join",
  secretKeys: ["QUORATE_JOIN_URL", "owner.team.etcd"],
};

/** `isListed` says whether the Service of the ready pods has the pod. */
const STATES = {
  ready: { isListed: true, answered: true, ok: true },
  unready: { isListed: false, answered: true, ok: false },
  stopped: { isListed: false, answered: false, ok: false },
  terminating: { isListed: false, answered: true, ok: true },
  electing: { isListed: true, answered: true, ok: false },
  hidden: { isListed: true, answered: false, ok: false },
};

interface Installed {
  readonly size?: number;
  readonly voters?: number;
  readonly revisionPort?: string;
  readonly isSafeToStop?: boolean;
  /** The numbers of further ports, by SERVICE:PORT. */
  readonly services?: Readonly<Record<string, number>>;
}

/** @param states The state of each pod, in the order of their numbers. */
function pretend(states: string, installed: Installed) {
  const {
    size = 3,
    voters = 3,
    revisionPort = "revision-old",
    isSafeToStop = true,
    services = {},
  } = installed;
  const pods = (states.match(/\w+/g) ?? []).map((state, ordinal) => ({
    pod: `etcd-${ordinal}`,
    ...STATES[state as keyof typeof STATES],
  }));
  const ready = pods.filter(({ isListed }) => isListed).map(({ pod }) => pod);
  const ports: Record<string, number> = {
    ...services,
    ...(pods.length > 0 && { "etcd-members:agent": 2384 }),
    ...(ready.length > 0 && { "etcd-ready:status": 2385, [`etcd-ready:${revisionPort}`]: 9 }),
  };
  return {
    findPort: (service: string, port: string) => ports[`${service}:${port}`],
    listMembers: () => pods.map(({ pod }) => pod),
    listReady: () => ready,
    ask(name: string, path: string) {
      const pod = pods.find((each) => each.pod === name);
      if (path === "/readyz" || !pod?.answered) return { ...pod, text: "no leader" };
      if (path === "/metrics")
        return { ...pod, text: `quorate_agent_voters ${voters}\nquorate_agent_wanted_voters ${size}\n` };
      return { ...pod, ok: isSafeToStop, text: "a member lags" };
    },
  };
}

test.for<[string, string, object, Installed]>([
  ["a healthy cluster", "ready ready ready", {}, {}],
  ["the first installation", "", {}, {}],
  ["the revert of a setting that broke the highest pod", "ready ready unready", {}, { isSafeToStop: false }],
  ["a repair of the two highest pods", "ready ready ready stopped unready", { replicas: 5 }, { size: 5 }],
  ["more pods for a cluster that has never formed", "unready", {}, {}],
  ["a repair of a cluster that is down", "stopped unready stopped", {}, {}],
  ["an upgrade that restarts no pod", "stopped ready ready", {}, { revisionPort: "revision-new" }],
  ["more pods after a resize", "ready ready ready", { replicas: 5 }, { size: 5, isSafeToStop: false }],
  ["fewer pods after a resize", "ready ready ready stopped stopped", {}, {}],
  ["a cluster of one", "ready", { replicas: 1 }, { size: 1, voters: 1, isSafeToStop: false }],
  ["ready pods that a network policy hides", "hidden hidden hidden", {}, {}],
])("the hook accepts %s", async ([, states, upgrade, installed]) => {
  expect(await findObstacle({ ...UPGRADE, ...upgrade }, pretend(states, installed))).toBeUndefined();
});

test.for<[string, string, object, Installed]>([
  ["ready stopped ready", "etcd-1 is not ready", {}, {}],
  ["terminating ready ready", "etcd-0 is not ready", {}, {}],
  ["terminating terminating terminating", "etcd-0 is not ready", {}, {}],
  ["hidden ready ready", "etcd-0 is not ready", {}, {}],
  ["hidden stopped hidden", "etcd-1 is not ready", {}, {}],
  ["ready stopped ready ready stopped", "etcd-1 is not ready", { replicas: 5 }, { size: 5 }],
  ["ready ready ready stopped stopped", "has 5 voters", {}, { size: 5, voters: 5 }],
  ["electing electing electing", "no leader", {}, {}],
  ["ready ready ready", "a member lags", {}, { isSafeToStop: false }],
  ["ready ready ready", "quorate resize 5", { replicas: 5 }, { revisionPort: "revision-new" }],
  ["ready ready ready", "members etcd-1, etcd-2", { replicas: 1 }, { revisionPort: "revision-new" }],
  ["hidden hidden hidden", "members etcd-1, etcd-2", { replicas: 1 }, {}],
])("with pods that are %s, the hook objects: %s", async ([states, reason, upgrade, installed]) => {
  expect(await findObstacle({ ...UPGRADE, ...upgrade }, pretend(states, installed))).toContain(reason);
});

const SHOP = { "shop-members:agent": 2384 };
const SUBCHART = { releaseName: "shop" };
const DISCOVERY = { mode: "discovery", releaseName: "shop", secretKeys: [] };
const NO_OWNER = { secretKeys: ["QUORATE_JOIN_URL"] };
const COPIED = { secretKeys: ["QUORATE_JOIN_URL", "owner.production.etcd"] };

test.for<[string, string | undefined, string, object, Record<string, number>]>([
  ["another mode", "the mode of etcd is not cluster", "", {}, { "etcd:http": 8087 }],
  ["a subchart that has lost its fullnameOverride", "fullnameOverride to shop.", "", SUBCHART, SHOP],
  ["a subchart with its default name", undefined, "ready", SUBCHART, SHOP],
  ["a new name for the Secret's owner", "rename shop to etcd", "", { secretKeys: ["owner.team.shop"] }, SHOP],
  ["a discovery service with its former name", "rename shop to etcd", "", DISCOVERY, { "shop:http": 8087 }],
  ["a parent with a web Service", undefined, "", DISCOVERY, { "shop:http": 80 }],
  ["a parent with another etcd", undefined, "", SUBCHART, { "shop:client": 2379 }],
  ["a Secret that does not exist yet", undefined, "", { secretKeys: [] }, {}],
  ["running pods without an owner key", "owner.team.etcd; add it", "unready", NO_OWNER, {}],
  ["hidden pods without an owner key", "lacks the key owner.team.etcd", "hidden", NO_OWNER, {}],
  ["a copied Secret, whose pods have never started", undefined, "stopped", COPIED, {}],
])("for %s, the hook names this mistake: %s", async ([, reason, states, upgrade, services]) => {
  const mistake = await findMistake({ ...UPGRADE, ...upgrade }, pretend(states, { services }));
  expect(mistake ?? "none").toContain(reason ?? "none");
});

test.for([
  ["has the key owner.production.etcd", COPIED],
  ["is missing", { secretKeys: [] }],
] as const)("the hook never advises to add the key to a Secret that %s", async ([reason, upgrade]) => {
  const mistake = await findMistake({ ...UPGRADE, ...upgrade }, pretend("ready", {}));
  expect(mistake).toContain(reason);
  expect(mistake).toContain("cluster.existingSecret");
  expect(mistake).not.toContain("put it back");
});
