/** Renders the chart with Helm, without a cluster. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { DEPLOY } from "../deploy/files.ts";

const CHART = join(DEPLOY, "helm/quorate");
const CLUSTER = "mode=cluster,cluster.existingSecret=join";
const helm = findProgram("helm");

test.for([
  ["env.ETCD_LOG_LEVEL=warn", "mode"],
  ["mode=cluster", "set cluster.existingSecret"],
  [`${CLUSTER},replicas=5`, "replicas"],
  [`${CLUSTER},cluster.replicas=2`, "1, 3, 5, 7"],
  [`${CLUSTER},cluster.backup.to=backups`, "does not match"],
  [`${CLUSTER},cluster.backup.to=/tmp/backups`, "is on no volume"],
  [`${CLUSTER},cluster.persistence.size=8GB`, "does not match"],
  [`${CLUSTER},env.ETCD_DATA_DIR=/tmp`, "the chart sets ETCD_DATA_DIR itself"],
  [`${CLUSTER},fullnameOverride=etcd.example`, "cannot name a Service"],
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
