/** Prometheus scrapes a cluster and the service with deploy/prometheus, and has data for every dashboard panel. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, findProgram, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { STEADY } from "#test/support/lab/cluster.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { copyDeployFile, DEPLOY, MEMBERS, startMembers } from "./files.ts";

interface Panel {
  readonly title: string;
  readonly targets?: readonly { readonly expr: string }[];
}

interface Dashboard {
  readonly panels: readonly Panel[];
  readonly templating: { readonly list: readonly { name: string; current?: { value: string } }[] };
}

interface QueryResponse {
  readonly status: string;
  readonly data: { readonly result: readonly unknown[] };
}

/** Returns the panels' expressions with Grafana's variables filled in. */
function listExpressions(): readonly string[] {
  const { panels, templating } = JSON.parse(
    readFileSync(join(DEPLOY, "grafana/quorate.json"), "utf8"),
  ) as Dashboard;
  const variables = templating.list.map(({ name, current }) => [`$${name}`, current?.value ?? ""] as const);
  return panels
    .flatMap(({ targets = [] }) => targets.map(({ expr }) => expr))
    .map((expr) =>
      [["$__rate_interval", "1m"] as const, ...variables].reduce(
        (all, [name, value]) => all.replaceAll(name, value),
        expr,
      ),
    );
}

const API = "http://127.0.0.1:9090/api/v1";
const AGENT_PREFIX = "quorate_agent_";

/** These expressions have no data, because no call fails in this test. */
const QUIET = /grpc_code!="OK"/;

test("every dashboard panel has data, and every alert rule evaluates without an error", async (context) => {
  const needed = requireBoth(requireBoth(findProgram("prometheus"), findProgram("promtool")), quorateNode);
  const [lab, [[prometheus], node]] = openLab(context, namespaces.type === "missing" ? namespaces : needed);
  copyDeployFile(lab, "prometheus/alerts.yml");
  // The interval is also the timeout of a scrape, so a shorter one fails on a busy machine.
  const config = copyDeployFile(lab, "prometheus/prometheus.yml", { "15s": "2s", ":2381": ":2379" });

  const host = "192.0.2.53";
  const place = await openNamespace(lab, { addresses: [...MEMBERS, host], nameserver: host });
  // Prometheus waits 5 s before its first scrape, which gives the targets time to start.
  const listen = "--web.listen-address=127.0.0.1:9090";
  const storage = `--storage.tsdb.path=${join(lab.dir, "prometheus")}`;
  lab.start("prometheus", prometheus, [`--config.file=${config}`, listen, storage], { place });
  const service = await Quorate.start(lab, { place, host, port: 8087, dns: `${host}:53` });
  // An alert counts the responses to an uptime check.
  await service.curl("/health");
  await startMembers(lab, node, place, [...STEADY, "--discovery", await service.newToken()]);

  const curl = (...args: readonly string[]): Promise<string> => lab.ok("curl", ["-sS", ...args], { place });
  // These members have no agents.
  let silent = listExpressions().filter((expr) => !expr.includes(AGENT_PREFIX));
  expect(silent.length).toBeGreaterThan(20);
  const write = ["--endpoints", `${MEMBERS[0]}:2379`, "--command-timeout=60s", "put", "greeting", "hello"];
  await eventually(
    "every panel has an answer",
    async () => {
      // Rates need two scrapes with activity between them.
      await lab.ok(node.etcdctl, write, { place, env: { ETCDCTL_API: "3" } });
      const queryFlags = ["--next", "-w", "\n", `${API}/query`, "--data-urlencode"];
      const questions = silent.flatMap((expr) => [...queryFlags, `query=${expr}`]);
      const answers = (await curl(...questions.slice(1))).split("\n");
      silent = silent.filter((expr, i) => {
        const { status, data } = JSON.parse(answers[i] ?? "") as QueryResponse;
        if (status !== "success") throw new Error(`${expr}: ${answers[i]}`);
        return data.result.length === 0 && !QUIET.test(expr);
      });
      if (silent.length > 0) throw new Error(`nothing for ${silent.join("\n")}`);
      return true;
    },
    SLOW_POLL_MS,
  );
  const rules = await eventually("all rules were judged", async () => {
    const text = await curl(`${API}/rules`);
    return text.includes('"health":"unknown"') ? undefined : text;
  });
  expect(rules).toContain('"health":"ok"');
  expect(rules).not.toContain('"health":"err"');
  // A rule on a metric that does not exist would also evaluate without an error.
  const counted = await curl(`${API}/label/__name__/values`);
  const usedMetrics = [...rules.matchAll(/\b(?:etcd|os|endpoint)_\w+/g)].map(([name]) => name);
  expect(usedMetrics.length).toBeGreaterThan(5);
  expect(usedMetrics.filter((name) => !counted.includes(`"${name}"`))).toEqual([]);
});

test("Prometheus scrapes a cluster with a join URL without a certificate", async (context) => {
  const [lab, [[prometheus, etcd]]] = openLab(
    context,
    requireBoth(requireBoth(findProgram("prometheus"), etcd35), fleetsNeed),
  );
  const fleet = await Fleet.open(lab, etcd, 1, { hasNamespaces: true });
  const place = fleet.hub;
  fleet.image = { env: { ETCD_LISTEN_METRICS_URLS: "http://0.0.0.0:2381" } };
  await fleet.boot();
  const config = copyDeployFile(lab, "prometheus/prometheus.yml", {
    "15s": "2s",
    "10.0.1.10": "10.0.1.1",
  });
  lab.start("prometheus", prometheus, [`--config.file=${config}`, "--storage.tsdb.path=prometheus"], {
    place,
  });
  const query = ["-sS", `${API}/query?query=etcd_server_has_leader`];
  await expect
    .poll(() => lab.ok("curl", query, { place }), { interval: SLOW_POLL_MS })
    .toContain("10.0.1.1:2381");
});

test("Prometheus scrapes an agent without a certificate, and alerts once its backups fail and stop", async (context) => {
  const programs = requireBoth(findProgram("prometheus"), findProgram("promtool"));
  const [lab, [[[prometheus, promtool], etcd]]] = openLab(
    context,
    requireBoth(requireBoth(programs, etcd35), fleetsNeed),
  );
  const fleet = await Fleet.open(lab, etcd, 1, { hasNamespaces: true });
  const place = fleet.hub;
  const machine = await fleet.provision({ flags: ["--listen-status=0.0.0.0:2385"] });
  machine.start({ flags: ["--backup-to=backups", "--backup-interval=2s", "--backup-piece-interval=1s"] });
  const rules = copyDeployFile(lab, "prometheus/alerts.yml", { "for: 15m": "for: 0s", "for: 5m": "for: 0s" });
  const config = copyDeployFile(lab, "prometheus/prometheus.yml", { "15s": "3s", "10.0.1.10": "10.0.1.1" });
  lab.start("prometheus", prometheus, [`--config.file=${config}`, "--storage.tsdb.path=prometheus"], {
    place,
  });
  const awaitData = (expr: string): Promise<unknown> =>
    eventually(
      `${expr} has data`,
      async () => {
        const text = await lab.ok("curl", ["-sS", `${API}/query`, "--data-urlencode", `query=${expr}`], {
          place,
        });
        return (JSON.parse(text) as QueryResponse).data.result[0];
      },
      SLOW_POLL_MS,
    );
  const awaitAlert = (name: string): Promise<unknown> =>
    awaitData(`ALERTS{alertname="${name}", alertstate="firing"}`);

  const panels = listExpressions().filter((expr) => expr.includes(AGENT_PREFIX));
  expect(panels.length).toBeGreaterThan(5);
  for (const expr of [...panels, "quorate_agent_backup_overdue == 0"]) await awaitData(expr);
  await lab.ok("curl", ["-sS", "-o", "page", "http://10.0.1.1:2385/metrics"], { place });
  await lab.ok("sh", ["-c", `${promtool} check metrics < page`], { place });
  const page = readFileSync(join(lab.dir, "page"), "utf8");
  // A rule on a metric that does not exist would never fire.
  const usedMetrics = readFileSync(rules, "utf8").match(/quorate_agent_\w+/g) ?? [];
  expect(usedMetrics.filter((name) => !page.includes(`# TYPE ${name} `))).toEqual([]);

  renameSync(join(lab.dir, "backups"), join(lab.dir, "old-backups"));
  writeFileSync(join(lab.dir, "backups"), "");
  await awaitAlert("ClusterBackupFailing");

  await machine.restart();
  await awaitAlert("ClusterBackupOverdue");
});

test("the alerts fire in their test cases, and match the list in docs/reference/metrics.md", async (context) => {
  const [lab, promtool] = openLab(context, findProgram("promtool"));
  const rules = copyDeployFile(lab, "prometheus/alerts.yml");
  const cases = copyDeployFile(lab, "../test/release/deploy/alert-cases.yml", { RULES: rules });
  const report = await lab.ok(promtool, ["test", "rules", cases], { patienceMs: LONG_WAIT_TIMEOUT_MS });
  expect(report).toContain("SUCCESS");

  const text = readFileSync(rules, "utf8");
  const guide = readFileSync(join(DEPLOY, "../docs/reference/metrics.md"), "utf8");
  const [, table = ""] = /^### Alerts$([^]*)/m.exec(guide) ?? [];
  const told = [...table.matchAll(/^\| `([^`]+)`/gm)].map(([, name]) => name);
  expect(told.length).toBeGreaterThan(5);
  expect(told).toEqual([...text.matchAll(/- alert: (\w+)/g)].map(([, name]) => name));
});
