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
  ownerKey: "owner.team.etcd",
  hasOwner: true,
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
  readonly revisionPort?: string;
  readonly isSafeToStop?: boolean;
  /** The Services for clients, as SERVICE:PORT. */
  readonly services?: readonly string[];
}

/** @param states The state of each pod, in the order of their numbers. */
function pretend(states: string, installed: Installed) {
  const { size = 3, revisionPort = "revision-old", isSafeToStop = true, services = [] } = installed;
  const pods = (states.match(/\w+/g) ?? []).map((state, ordinal) => ({
    pod: `etcd-${ordinal}`,
    ...STATES[state as keyof typeof STATES],
  }));
  const ready = pods.filter(({ isListed }) => isListed).map(({ pod }) => pod);
  const ports =
    ready.length === 0 ? services : [...services, "etcd-ready:status", `etcd-ready:${revisionPort}`];
  return {
    hasPort: (service: string, port: string) => ports.includes(`${service}:${port}`),
    listMembers: () => pods.map(({ pod }) => pod),
    listReady: () => ready,
    ask(name: string, path: string) {
      const pod = pods.find((each) => each.pod === name);
      if (path === "/readyz" || !pod?.answered) return { ...pod, text: "no leader" };
      if (path === "/metrics") return { ...pod, text: `quorate_agent_wanted_voters ${size}\n` };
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
  ["a cluster of one", "ready", { replicas: 1 }, { size: 1, isSafeToStop: false }],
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
  ["electing electing electing", "no leader", {}, {}],
  ["ready ready ready", "a member lags", {}, { isSafeToStop: false }],
  ["ready ready ready", "quorate resize 5", { replicas: 5 }, { revisionPort: "revision-new" }],
  ["ready ready ready", "members etcd-1, etcd-2", { replicas: 1 }, { revisionPort: "revision-new" }],
  ["hidden hidden hidden", "members etcd-1, etcd-2", { replicas: 1 }, {}],
])("with pods that are %s, the hook objects: %s", async ([states, reason, upgrade, installed]) => {
  expect(await findObstacle({ ...UPGRADE, ...upgrade }, pretend(states, installed))).toContain(reason);
});

test.for<[string, string | undefined, string, object, readonly string[]]>([
  ["another mode", "the mode of etcd is not cluster", "", {}, ["etcd:http"]],
  [
    "a subchart with its former name",
    "fullnameOverride to shop,",
    "",
    { formerName: "shop" },
    ["shop:client"],
  ],
  ["a subchart with its new name", undefined, "", { formerName: "shop" }, ["shop:client", "etcd:client"]],
  ["a subchart whose parent has a web Service", undefined, "", { formerName: "shop" }, ["shop:http"]],
  ["running pods without an owner key", "-n team patch secret join", "unready", { hasOwner: false }, []],
  ["hidden pods without an owner key", "{owner.team.etcd: ", "hidden", { hasOwner: false }, []],
  ["a copied Secret, whose pods have never started", undefined, "stopped", { hasOwner: false }, []],
])("for %s, the hook names this mistake: %s", async ([, reason, states, upgrade, services]) => {
  const mistake = await findMistake({ ...UPGRADE, ...upgrade }, pretend(states, { services }));
  expect(mistake ?? "none").toContain(reason ?? "none");
});
