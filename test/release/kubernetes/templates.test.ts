/** Renders the chart with Helm, without a cluster. */
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { VERSION } from "#lib/version.ts";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { DEPLOY } from "../deploy/files.ts";

const CHART = join(DEPLOY, "helm/quorate");
const CLUSTER = "mode=cluster,cluster.existingSecret=join";
const helm = findProgram("helm");

interface Pod {
  readonly metadata: { readonly labels: object; readonly annotations?: object };
  readonly spec: { readonly containers: readonly { readonly name: string; readonly image: string }[] };
}

interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels: object };
  readonly spec: { readonly template?: Pod };
}

/** Renders the release `shop`. With aliases, it has a parent chart that includes ours under each of them. */
async function render(context: TestContext, values: object, aliases: string[] = []): Promise<Manifest[]> {
  const [lab, program] = openLab(context, helm);
  const dependencies = aliases.map((alias) => ({ name: "quorate", alias, version: "*" }));
  const parent = { apiVersion: "v2", name: "parent", version: "1.0.0", dependencies };
  cpSync(CHART, join(lab.dir, "parent/charts/quorate"), { recursive: true, dereference: true });
  writeFileSync(join(lab.dir, "parent/Chart.yaml"), JSON.stringify(parent));
  writeFileSync(join(lab.dir, "given.json"), JSON.stringify(values));
  const chart = aliases.length > 0 ? "./parent" : "./parent/charts/quorate";
  const output = await lab.ok(program, ["template", "shop", chart, "--values=given.json"]);
  return parseAllDocuments(output).map((document) => document.toJS() as Manifest);
}

const CLUSTER_VALUES = { mode: "cluster", cluster: { existingSecret: "join" } };
const toTitle = ({ kind, metadata }: Manifest): string => `${kind} ${metadata.name}`;
const find = (manifests: Manifest[], title: string) => manifests.find((each) => toTitle(each) === title);
const listPods = (manifests: Manifest[]): Pod[] =>
  manifests.flatMap((each) => (each.kind === "Pod" ? (each as unknown as Pod) : (each.spec.template ?? [])));

test("a parent can include the chart several times, and each subchart follows its global values", async (context) => {
  const values = {
    global: {
      imageRegistry: "mirror.example.com",
      imagePullSecrets: ["a", { name: "b" }],
      storageClass: "fast",
    },
    discovery: { mode: "discovery", image: { registry: "registry.example.com" } },
    store: CLUSTER_VALUES,
    kept: {
      mode: "cluster",
      fullnameOverride: "shop",
      cluster: { existingSecret: "other", persistence: { storageClass: "slow" } },
    },
  };
  const manifests = await render(context, values, ["discovery", "store", "kept"]);
  const titles = manifests.map(toTitle);
  expect(titles).toEqual([...new Set(titles)]);
  const classes = { "shop-discovery": "fast", "shop-store": "fast", shop: "slow" };
  for (const [name, storageClassName] of Object.entries(classes))
    expect(find(manifests, `StatefulSet ${name}`)?.spec).toMatchObject({
      volumeClaimTemplates: [{ spec: { storageClassName } }],
    });
  const pods = listPods(manifests);
  expect(pods).toHaveLength(9);
  for (const { spec } of pods)
    expect(spec).toMatchObject({
      imagePullSecrets: [{ name: "a" }, { name: "b" }],
      containers: [{ image: `mirror.example.com/quorate-etcd:${VERSION}` }],
    });
});

test.for([CLUSTER_VALUES, { mode: "discovery" }])(
  "in the mode $mode, hooks get the common labels and the annotations, but nothing that could keep them from running",
  async (mode, context) => {
    const extra = {
      commonLabels: { team: "shop", "app.kubernetes.io/instance": "other" },
      podLabels: { spread: "yes" },
      podAnnotations: { mesh: "off" },
      serviceAccountName: "bucket",
      image: { repository: "team/etcd" },
      sidecars: [{ name: "beside", image: "a" }],
      initContainers: [{ name: "before", image: "b" }],
    };
    const manifests = await render(context, { ...mode, ...extra });
    for (const { metadata } of manifests) expect(metadata.labels).toMatchObject({ team: "shop" });
    expect(find(manifests, "StatefulSet shop")?.spec.template).toMatchObject({
      metadata: { labels: { team: "shop", spread: "yes", "app.kubernetes.io/instance": "shop" } },
      spec: {
        serviceAccountName: "bucket",
        initContainers: extra.initContainers,
        containers: [{ image: `team/etcd:${VERSION}` }, ...extra.sidecars],
      },
    });
    const hooks = listPods(manifests.filter(({ kind }) => kind !== "StatefulSet"));
    expect(hooks).toHaveLength(2);
    const hookLabels = { "quorate/hook-of": "shop" };
    for (const { metadata, spec } of hooks) {
      expect(metadata.labels).toEqual({ ...hookLabels, team: "shop" });
      expect(metadata.annotations).toMatchObject(extra.podAnnotations);
      expect(JSON.stringify(spec)).not.toMatch(/"(?:bucket|beside|before)"/);
    }
    expect(JSON.stringify(find(manifests, "NetworkPolicy shop"))).toContain(JSON.stringify(hookLabels));
  },
);

test("the labels by which Prometheus selects its objects win over the common labels", async (context) => {
  const podMonitor = { enabled: true, labels: { release: "prometheus" } };
  const commonLabels = { release: "shop", team: "shop" };
  const manifests = await render(context, { ...CLUSTER_VALUES, podMonitor, commonLabels });
  for (const title of ["PodMonitor shop", "PrometheusRule shop"])
    expect(find(manifests, title)?.metadata.labels).toMatchObject({ release: "prometheus", team: "shop" });
});

test.for([{ mode: "discovery" }, CLUSTER_VALUES])(
  "every metric in the alerts of mode $mode is limited to the release",
  async (values, context) => {
    const manifests = await render(context, { ...values, podMonitor: { enabled: true } });
    const { groups } = (find(manifests, "PrometheusRule shop")?.spec ?? {}) as {
      groups: { rules: { expr: string }[] }[];
    };
    const expressions = groups.flatMap(({ rules }) => rules.map(({ expr }) => expr)).join("\n");
    const own = /\w+\{namespace="default",service="shop",[^}]*\}/g;
    expect(expressions).toMatch(own);
    // Once the lists of labels are gone, any other word with an underscore is a function or a metric.
    const rest = expressions
      .replaceAll(own, "")
      .replaceAll(/\b(?:by|without|on|ignoring|group_left) ?\([^)]*\)|"[^"]*"/g, "");
    expect(rest.match(/\b(?:up|(?!group_left)\w+_\w+)\b(?! ?\()/g)).toBeNull();
  },
);

test("the guide's values for the internet keep the zone and the URL, and give Prometheus the admin key", async (context) => {
  const guide = readFileSync(join(DEPLOY, "../docs/host/containers.md"), "utf8");
  const values = parse(/^# public\.yaml\n([^`]+)/m.exec(guide)?.[1] ?? "") as { podMonitor: object };
  const podMonitor = { ...values.podMonitor, enabled: true };
  const manifests = await render(context, { ...values, mode: "discovery", podMonitor });
  const env = [
    { name: "QUORATE_PUBLIC", value: "discovery.example.com" },
    { name: "QUORATE_DNS_ZONE", value: "discovery.internal" },
    { name: "QUORATE_PUBLIC_URL", value: "http://shop.default.svc.cluster.local:8087" },
  ];
  expect(find(manifests, "StatefulSet shop")?.spec.template?.spec.containers).toMatchObject([
    { env: expect.arrayContaining(env) },
  ]);
  expect(find(manifests, "PodMonitor shop")?.spec).toMatchObject({
    podMetricsEndpoints: [{ authorization: { credentials: { name: "discovery-admin", key: "ops.key" } } }],
  });
});

test("a zero in env replaces the chart's default, and empty keys in a values file mean no values", async (context) => {
  const zero = await render(context, { ...CLUSTER_VALUES, env: { QUORATE_WATCHDOG: 0 } });
  expect(JSON.stringify(zero)).toContain('{"name":"QUORATE_WATCHDOG","value":"0"}');
  const empty = { env: null, podLabels: null, commonLabels: null, imagePullSecrets: null, sidecars: null };
  for (const mode of [CLUSTER_VALUES, { mode: "discovery" }])
    expect(await render(context, { ...mode, ...empty })).toEqual(await render(context, mode));
});

test("the plain port is closed by default, and never leaves Kubernetes", async (context) => {
  expect(JSON.stringify(await render(context, CLUSTER_VALUES))).not.toContain("2378");
  const cluster = { existingSecret: "join", plainPort: { enabled: true } };
  const manifests = await render(context, { mode: "cluster", cluster, service: { type: "LoadBalancer" } });
  expect(find(manifests, "Service shop")?.spec).toMatchObject({ ports: [{ targetPort: "client" }] });
  expect(find(manifests, "Service shop-plain")?.spec).not.toHaveProperty("type");
  expect(JSON.stringify(find(manifests, "NetworkPolicy shop"))).toContain('[{"port":2379},{"port":2378}]');
});

test("a value turns the check before an upgrade off, without a change to any other manifest", async (context) => {
  const checked = await render(context, CLUSTER_VALUES);
  const unchecked = await render(context, { ...CLUSTER_VALUES, upgradeCheck: { enabled: false } });
  expect(checked.map(toTitle)).toContain("Job shop-check-upgrade");
  expect(unchecked).toEqual(checked.filter(({ kind }) => kind !== "Job"));
});

test.for([
  ["env.ETCD_LOG_LEVEL=warn", "mode"],
  ["mode=cluster", "set cluster.existingSecret"],
  [`${CLUSTER},replicas=5`, "replicas"],
  [`${CLUSTER},cluster.replicas=2`, "1, 3, 5, 7"],
  [`${CLUSTER},cluster.backup.to=backups`, "does not match"],
  [`${CLUSTER},cluster.backup.to=/tmp/backups`, "is on no volume"],
  [`${CLUSTER},cluster.backup.to=/mnt/../tmp,extraVolumeMounts[0].mountPath=/mnt`, "is on no volume"],
  [`${CLUSTER},networkPolicy.metricsFrom=null`, "metricsFrom"],
  [`${CLUSTER},cluster.persistence.size=8GB`, "does not match"],
  [`${CLUSTER},env.ETCD_DATA_DIR=/tmp`, "the chart sets ETCD_DATA_DIR itself"],
  [`${CLUSTER},podSecurityContext.enabled=true`, "podSecurityContext/enabled"],
  [`${CLUSTER},clusterDomain=null`, "clusterDomain"],
  [`${CLUSTER},fullnameOverride=etcd.example`, "cannot name a Service"],
  [
    `${CLUSTER},upgradeCheck=null,image.repository=null,cluster.plainPort=null`,
    "use --reset-then-reuse-values",
  ],
  [
    "mode=discovery,upgradeCheck=null,image.repository=null,cluster.plainPort=null",
    "use --reset-then-reuse-values",
  ],
  ["mode=discovery,discovery.replicas=2", "set discovery.store.endpoints"],
  ["mode=discovery,discovery.ingress.enabled=true", "needs discovery.ingress.host"],
] as const)("the chart rejects the values %s", async ([values, message], context) => {
  const [lab, program] = openLab(context, helm);
  const { code, output } = await lab.run(program, ["template", CHART, "--set", values]);
  expect(output).toContain(message);
  expect(code).toBe(1);
});

test.for([
  [CLUSTER, "agents", "AgentDown"],
  ["mode=discovery", "quorate", "DiscoveryDown"],
] as const)(
  "with %s, the alerts only fire for the release's own pods",
  async ([values, job, alert], context) => {
    const [lab, [program, promtool]] = openLab(context, requireBoth(helm, findProgram("promtool")));
    const flags = ["--namespace=team", "--set", `${values},podMonitor.enabled=true`];
    await lab.ok(program, ["lint", "--strict", CHART, ...flags]);
    await lab.ok(program, ["template", "ours", CHART, ...flags, "--output-dir=."]);
    const rendered = readFileSync(join(lab.dir, "quorate/templates/monitoring.yaml"), "utf8");
    const [monitor, rules] = parseAllDocuments(rendered).map((each) => JSON.stringify(each.get("spec")));
    expect(monitor).toContain(`"targetLabel":"job","replacement":"${job}"`);
    expect(monitor).toContain('"targetLabel":"service","replacement":"ours"');
    expect(rules?.match(/"expr":"[^{"]*"/g), "rules without a selector").toBeNull();

    const downTargets = ["ours", "theirs"].map((service) => ({
      series: `up{job="${job}",namespace="team",service="${service}",instance="${service}-0"}`,
      values: "0x20",
    }));
    const firing = {
      expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})',
      eval_time: "20m",
      exp_samples: [{ labels: `{alertname="${alert}",instance="ours-0"}`, value: 1 }],
    };
    const tests = [{ interval: "1m", input_series: downTargets, promql_expr_test: [firing] }];
    writeFileSync(join(lab.dir, "rules.json"), rules ?? "");
    writeFileSync(join(lab.dir, "test.json"), JSON.stringify({ rule_files: ["rules.json"], tests }));
    await lab.ok(promtool, ["test", "rules", "test.json"]);
  },
);
